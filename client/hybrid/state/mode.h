// Which store leads each entity, and whether the pair is read-only
// (cluster/manual/postgresql/MOVING.md). Commands write this record. The daemon and applications
// follow it. It is one item of the table `fastpath_pair`; applications read it, so its names can
// never change:
//
//   PAIR/modes   {revision: N, entities: M of entity, read_only: S, switched: L of S}
//   entity       {mode: S, next: S, shape: S, table: S}
//
// Value types. The functions block, and may run on any thread.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"

namespace fastpath::hybrid {

// In the order of a move.
enum class Mode : uint8_t {
  kPostgres,       // PostgreSQL leads and serves reads. They are compared with Fastpath.
  kFastpathReads,  // PostgreSQL leads, Fastpath serves reads.
  kFastpath,       // Fastpath leads, and write-behind feeds PostgreSQL.
  kFastpathOnly,   // PostgreSQL is not fed any more.
};
inline constexpr std::array<const char*, 4> kModeNames = {"postgres", "fastpath-reads", "fastpath",
                                                          "fastpath-only"};
inline const char* NameOf(Mode mode) { return kModeNames[static_cast<size_t>(mode)]; }
std::optional<Mode> ParseMode(std::string_view name);
inline bool FastpathLeads(Mode mode) { return mode >= Mode::kFastpath; }

struct EntityMode {
  Mode mode = Mode::kFastpathReads;
  bool chosen = false;  // A person has set the mode. Only then do the stores enforce it.
  // Set while the leader changes, and writes may be paused. Equal to `mode` once it has turned.
  std::optional<Mode> next;
  // The mapping whose items serve reads. If it is empty or not in the file: the entity's own.
  std::string shape;
  std::string table;  // The table of these items.

  bool operator==(const EntityMode&) const = default;
};

enum class ReadOnly : uint8_t { kOff, kStarting, kOn, kEnding };
const char* NameOf(ReadOnly state);

struct Modes {
  uint64_t revision = 0;                       // Grows with each change. 0: there is no record.
  std::map<std::string, EntityMode> entities;  // By the mapping's name.
  ReadOnly read_only = ReadOnly::kOff;
  std::vector<std::string> switched;  // The tables that become writable when read-only mode ends.

  EntityMode Of(const std::string& entity) const;
  bool HasLeft(const std::string& entity) const;  // Its move to kFastpathOnly is finished.
};

// `pair`: the name of the replication slot. FailedPrecondition: the record has an unknown mode.
absl::StatusOr<Modes> ReadModes(client::Client& client, const std::string& pair,
                                client::CallOptions options = {});
// An entity whose table has the mark `left_pair` is in the mode kFastpathOnly, whatever the record
// says. So that mode outlasts the record, and holds in every region.
void MarkLeft(const std::vector<api::Table>& tables, const PairConfig& config, Modes& modes);
absl::StatusOr<Modes> ReadModes(client::Client& client, const PairConfig& config,
                                client::CallOptions options = {});  // The record, and the marks.
// Raises the revision. Aborted: the record has changed since it was read.
absl::Status SaveModes(client::Client& client, const std::string& pair, Modes& modes);

// The names of a guard's triggers begin with this (modes/guards.h). `kind` is like "rows".
std::string GuardPrefix(const char* kind, const std::string& pair, const std::string& entity);

// The file with only the mappings that PostgreSQL leads. Those with a chosen mode are protected.
PairConfig ProjectedPart(PairConfig config, const Modes& modes);
// `b` is the later one, and needs no marks.
bool SameProjectedPart(const PairConfig& config, const Modes& a, const Modes& b);

}  // namespace fastpath::hybrid
