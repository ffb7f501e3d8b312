// The persistent state of a pair. It is stored in Fastpath, so any machine can take over. The table
// `fastpath_pair` has an item for the pair, one for each mapping, and one for each row that was set
// aside.
//
//   PAIR                   {system: S, timeline: N, generation: N, confirmed: S, owner: S,
//                           modes: N, witness: S, reach: N, ahead: N, except: L of S}
//   PAIR/lease             client/primitives/lease.h
//   PAIR/mapping/NAME      {run: S, state: S, generation: N, shape: S, shape_at: N, begun: N,
//                           last: L of S, rows: N, expected: N, sweep: B, partitions: L of S,
//                           space: N, labels: L of S, led: L of S, reason: S, whole: BOOL,
//                           verified: N, differences: N, drifted: BOOL, facts: L of S,
//                           tolerated: L of S, cause: S, repair: S, prefixes: L of S,
//                           retired: L of S, secrets: L of S, overwrote: N, drafts: L of S,
//                           added: L of S, adopts: BOOL, had_drafts: BOOL, doubted_us: N,
//                           may_be_parked: BOOL}
//   PAIR/aside/NAME/ROW    {mapping: S, row: S, position: B, reason: S, partition: N, sort: N,
//                           place: B, values: L of N, item: L, value_places: B}
//   PAIR/status            bulletin.h
//   PAIR/awaits            bulletin.h
//   PAIR/verify/NAME       verify/round.h
//   PAIR/definition        state/definition.h
//   PAIR/consent/NAME      state/consents.h
//   PAIR/clones            setup/clone_guard.h
//   PAIR/unborn/NAME       rows/births.h
//   PAIR/modes             state/mode.h
//   PAIR/compare...        state/compared.h
//
// PAIR is the replication slot's name, NAME the mapping's, ROW the row's as BoundMapping::RowNames
// gives it. A `witness` is "CONFIRMED COMMIT TIME". It counts only beside that `confirmed`, because
// a daemon that knows no witness may have gone on. A fact is "NAME=VALUE" (fingerprint.cc).
//
// Error messages are written for users. After Unavailable, a retry may succeed. Aborted means that
// another writer changed the record.
//
// Threads: any. Ownership: the client outlives it.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/postgres/position.h"
#include "partition/model/project.h"

namespace fastpath::hybrid {

inline constexpr const auto& kPairTable = model::kPairStateTable;
// The `reason` in the record of a mapping whose writes have moved to Fastpath. Never-change.
inline constexpr char kLedReason[] = "Fastpath leads it";

// Converts a failed client call to a status: "cannot TRYING (Fastpath): ...".
absl::Status ToStatus(const client::Failure& failure, const std::string& trying);

// The latest commit that the stream has brought (history.h).
struct Witness {
  Lsn commit = 0;
  int64_t committed = 0;  // As Begin's. 0: there was no commit after this position.
  bool operator==(const Witness&) const = default;
};

// While some mappings hold the confirmed position back, all others have everything up to here.
struct Ahead {
  static constexpr size_t kExceptLimit = 100;
  Lsn position = 0;
  std::vector<std::string> except;
  bool operator==(const Ahead&) const = default;
};

struct PairRecord {
  std::string system;  // With `timeline`, it identifies PostgreSQL's history.
  uint32_t timeline = 0;
  uint32_t generation = 0;  // The generation in current row positions.
  Lsn confirmed = 0;        // Nothing beyond was acknowledged to PostgreSQL.
  uint64_t modes = 0;       // The revision of the modes that the owner runs with.
  std::optional<Witness> witness;
  Lsn reach = 0;  // The position of the latest snapshot from which rows were written.
  Ahead ahead = {};

  Lsn ServedFor(const std::string& mapping) const;
};

// The state of the catalogue under which a mapping's items were made (fingerprint.h).
struct Fingerprint {
  std::string shape;                    // As Shape gives it.
  std::vector<std::string> partitions;  // "16412:16415": the OID and the file of each.
  std::vector<std::string> labels;      // The labels of enums: "16401:paid".
  // Empty in the record of a daemon that kept only the three above.
  std::map<std::string, std::string> facts;
  bool operator==(const Fingerprint&) const = default;
};

// The state of a mapping's drafts. All but `names` and `had_any` last until its copy ends.
struct DraftRecord {
  std::vector<std::string> names;  // Their attributes. Empty: its items get no row ids.
  std::vector<std::string> added;  // Those that the items did not have before.
  bool adopts = false;             // The drafts of an item without an id are its row's own.
  bool had_any = false;            // Its items may have drafts from an earlier time.
  // The stream may have missed new rows before this time, by PostgreSQL's clock (rows/births.h).
  int64_t doubted_us = 0;
  bool may_be_parked = false;  // Its items may be from before row ids (daemon/parked_drafts.h).

  bool operator==(const DraftRecord&) const = default;
};

// A mapping's progress in copying the rows that existed before the stream began.
struct MappingRecord {
  enum class State : uint8_t {
    kFilling,  // Rows are being copied.
    kLive,     // All rows are copied; the stream keeps them current.
    kStopped,  // Changes are skipped until an operator acts; then rows are copied again.
  };
  State state = State::kFilling;
  std::string run;  // Identifies one copy; Begin generates it.
  uint32_t generation = 0;
  Fingerprint fingerprint;
  Lsn shape_at = 0;               // The copy has every commit before this position.
  uint32_t space = 0;             // The id of Fastpath's table. A recreated table has another.
  Lsn begun = 0;                  // The first snapshot's position; 0: there was none yet.
  std::vector<std::string> last;  // The key after which the copy goes on; empty: at the start.
  uint64_t rows = 0;              // Rows copied so far.
  uint64_t expected = 0;          // Estimated total.
  // Items that the mapping last wrote before this position must be removed: after the copy, or at
  // once if the mapping is live.
  std::optional<Position> sweep;
  std::vector<std::string> led;      // Attributes that it may have written, also under older rules.
  std::vector<std::string> retired;  // It has removed these from all items. A backup may have them.
  // The parts of every key that it may have written begin with these texts. Empty: unknown.
  std::vector<std::string> prefixes;
  std::vector<std::string> tolerated;  // Hazard::doubt of those that it had from the beginning.
  std::string cause;                   // Why it is stopped: a name of postgres/hazards.h,
  std::string reason;                  // and in words.
  std::string repair;  // Why its items may be wrong until the copy has ended. Empty: they are not.
  DraftRecord drafts;
  std::vector<std::string> secrets;  // Columns that came to look like secrets, and need a warning.
  // Fastpath has every row up to the stream's position.
  bool whole = false;
  // The latest verification since the copy: its Unix time, and the differences that remained.
  uint64_t verified_s = 0;
  uint64_t differences = 0;
  bool drifted = false;  // Some of them are of shape: a missing, extra or mistyped attribute.
  // The space of the last table in which an operator let it overwrite values of programs.
  uint32_t overwrote = 0;
};

// The hashes of a key's values (partition/requests/aside_hashes.h). An absent one stands for all
// values: the table has no sort key, or a note is from a daemon that did not keep the hash.
struct KeyHashes {
  std::optional<uint64_t> partition = {};
  std::optional<uint64_t> sort = {};
  // The place among the sort keys (mapping/sort_place.h). Nothing: any range may have the row.
  std::optional<std::string> place = {};
  // The hashes of the row's attributes, for reads of indexes (partition/requests/barrier_index.h).
  std::vector<uint64_t> values = {};
  // The values of the key, if it is valid. The table may then have an older version of the row.
  std::vector<client::Value> item = {};
  // The places of the attributes' values, for ranges of indexes (projector/aside_keys.h).
  std::string value_places = {};
};

// A row that Fastpath does not take.
struct Aside {
  std::string mapping;
  std::string row;
  Position position;
  std::string reason;
  KeyHashes key = {};
};

// A mapping of any pair that has begun to write a table, and has not left its file.
struct TableWriter {
  std::string pair;
  std::string mapping;
  uint32_t space = 0;
  std::vector<std::string> prefixes;  // As MappingRecord's.
  bool stopped = false;
};

class Records {
 public:
  Records(client::Client& client, std::string pair) : client_(&client), pair_(std::move(pair)) {}

  // Makes the table.
  absl::Status Open();

  absl::StatusOr<std::optional<PairRecord>> ReadPair();
  // Describes the daemon that follows the pair now. Empty if there is none.
  absl::StatusOr<std::string> ReadActive();
  // Deletes all records of this pair.
  absl::Status Forget();
  // From now on only `owner` may save the confirmed position. Returns nothing for a new pair.
  absl::StatusOr<std::optional<PairRecord>> TakePair(const std::string& owner);
  absl::Status SavePair(const PairRecord& record, const std::string& owner);
  // Refused with CONDITION_FAILED: another daemon owns the pair, or the record has lost the
  // position `before`, which this stream has saved. With 0 it has saved none.
  client::Operation<client::WriteAnswer> SaveConfirmed(Lsn before, Lsn confirmed,
                                                       const Witness& witness, const Ahead& ahead,
                                                       const std::string& owner);
  // Call it before rows of a snapshot are written. After a failover it tells whether Fastpath may
  // have rows that the new primary lacks.
  absl::Status NoteSnapshot(const Position& position);
  // Aborted: another daemon owns the pair.
  absl::Status ConfirmModes(uint64_t revision, const std::string& owner);

  absl::StatusOr<std::optional<MappingRecord>> ReadMapping(const std::string& name);
  // Returns nothing unless both have a record.
  absl::StatusOr<std::optional<std::pair<PairRecord, MappingRecord>>> ReadPairAndMapping(
      const std::string& name, std::chrono::milliseconds limit);
  // Returns the record of each name, in order; nothing for a name without one.
  absl::StatusOr<std::vector<std::optional<MappingRecord>>> ReadMappings(
      const std::vector<std::string>& names);
  // Returns the names of the mappings that are not stopped.
  absl::StatusOr<std::vector<std::string>> ListFollowed();
  // Also those that have left the file.
  absl::StatusOr<std::vector<std::string>> ListMappings();
  absl::StatusOr<std::vector<TableWriter>> ListWriters();
  // Returns another pair with a running mapping into the table of this space, or "".
  absl::StatusOr<std::string> OtherPairOf(uint32_t space);
  // Begins a copy and replaces the old record.
  absl::Status Begin(const std::string& name, MappingRecord& record);
  // These three return Aborted if another copy has begun.
  absl::Status SaveFingerprint(const std::string& name, const MappingRecord& record);
  absl::Status SaveStep(const std::string& name, const MappingRecord& record);
  // Marks the mapping as copied, and swept as far as `record` says. Also returns Aborted if there
  // is more to sweep.
  absl::Status Finish(const std::string& name, const MappingRecord& record);
  // Saves the record's cause and reason.
  absl::Status Stop(const std::string& name, MappingRecord& record);
  // Aborted: the mapping was copied anew since `run` was read, or has no record.
  absl::Status SaveVerified(const std::string& name, const std::string& run, uint64_t verified_s,
                            uint64_t differences, bool drifted);
  // Requests the removal of items written before `position`. This covers earlier requests.
  absl::Status WantSweep(const std::string& name, const Position& position);

  // Refused with CONDITION_FAILED: a newer change of the row was set aside already.
  client::Operation<client::WriteAnswer> SetAside(const Aside& aside);
  // Applies to a row that was set aside before `position`. CONDITION_FAILED if there is none.
  client::Operation<client::WriteAnswer> Clear(const std::string& name, const Position& position);
  std::string AsideName(const std::string& mapping, const std::string& row) const;

  client::Client& client() const { return *client_; }
  const std::string& pair() const { return pair_; }
  std::string LeaseName() const { return pair_ + "/lease"; }

 private:
  absl::StatusOr<std::vector<std::string>> ListMappings(const client::Condition& filter);
  client::Key KeyOf(const std::string& name) const { return client::Key(kPairTable, name); }
  absl::StatusOr<std::vector<std::string>> List(const std::string& prefix,
                                                const client::Condition& filter);
  std::string MappingName(const std::string& name) const { return pair_ + "/mapping/" + name; }

  client::Client* client_;
  std::string pair_;
};

}  // namespace fastpath::hybrid
