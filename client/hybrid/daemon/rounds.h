// The daemon's part of fresh reads (client/hybrid/DESIGN.md "Fresh reads"). It polls each table's
// relay for barriers. One statement, a round, then reads the end of PostgreSQL's log for all
// barriers that came before it began. Each is answered once its table has the commits up to there.
// The same round trip runs the watches of the asked mappings (catalogue_watch.h).
// A barrier with keys also joins a later round, once its keys are filled. A barrier with `reads`
// or `by_key` needs only the commits of its own items. One with `needs_rows` then goes to
// missing_rows.h.
//
// Threads: any; rounds and reads of indexes each have one of their own. Ownership: Stop comes
// first, then the client ends, then this. The other references outlive it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <tuple>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/daemon/asked_keys.h"
#include "client/hybrid/daemon/catalogue_watch.h"
#include "client/hybrid/daemon/missing_rows.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class Rounds {
 public:
  Rounds(const PostgresOptions& postgres, std::string slot, client::Client& client, WaitRoom& room,
         AskedKeys& keys, Projector& projector, Counters& counters);

  // Null when the stream ends. Afterwards the former one is no longer used.
  void UseMissingRows(MissingRows* rows);
  // Serves the tables of those that have barriers. Call it while no stream is open.
  void Use(const std::vector<Mapping>& mappings);
  // Polls the relays now, if the daemon is active. The rounds' thread does so too, a little later.
  void BeginPolls();
  void Stop();

 private:
  using Clock = std::chrono::steady_clock;
  using MappingNames = std::shared_ptr<const std::vector<std::string>>;
  enum class AskForm : uint8_t { kPlain, kRange, kIndex, kReads, kRows };
  // A table's barriers up to this number.
  struct Ask {
    api::RelayResult barrier;
    Clock::time_point came;
    std::vector<uint64_t> only = {};                // Not empty: just these barriers.
    std::vector<uint64_t> filled = {};              // As in WaitRoom::Barrier.
    std::vector<std::vector<ReadReach>> keys = {};  // For each of `only`, except with kReads.
    AskForm form = AskForm::kPlain;                 // Each of `only` has it.
    Clock::time_point round = {};                   // Its last round began then.
    std::vector<uint64_t> reads = {};               // As in WaitRoom::Barrier.
    std::vector<std::vector<api::Key>> rows = {};   // With kRows: for each of `only`.
  };
  // Asks can share an answer if they agree in the table, in having keys, in `form` and in `filled`.
  // Those that wait for their `reads` must also agree in these, so that they wait for no others.
  using Asks =
      std::map<std::tuple<std::string, bool, AskForm, std::vector<uint64_t>, std::set<uint64_t>>,
               Ask>;
  // A barrier that names a read of an index or a part of a scan, and has its commits.
  struct IndexAsk {
    std::string table;
    MappingNames mappings;
    Ask ask;
    uint32_t space = 0;
    bool copying = false;
  };
  struct Table {
    MappingNames mappings;  // Null: it has left the file, but its last poll is under way.
    bool polling = false;
    api::RelayResult seen;
  };
  struct LogEnd {
    Lsn inserted = 0;
    Lsn flushed = 0;
    Sender sender;  // Its pid is empty if nobody reads the slot.
  };

  void Run(const std::stop_token& stop);
  void Poll(const std::string& table, const api::RelayResult& seen);
  void OnPoll(const std::string& table, const client::Result<api::RelayResult>& polled);
  static Ask AskWithReads(Ask ask, const api::RelayResult& polled);
  void Fill(const std::string& table, Ask ask, const api::RelayResult::Keyed& keyed);
  bool MayPollLocked() const;
  // Returns the reason if a round is unlikely to succeed in time, or "".
  std::string WhyHopeless();
  void AddAskLocked(const std::string& table, const Ask& ask);

  // False: the asks need another round.
  bool Round(const Asks& asks);
  WaitRoom::OpenStream BeginRound();
  absl::StatusOr<Postgres> Connect();
  std::set<std::string> MappingsOf(const Asks& asks);
  absl::StatusOr<LogEnd> ReadLogEnd(const std::set<std::string>& mappings);
  void NoteTrouble(std::string why);
  // Fails the asks that cannot wait for another round, and keeps the others.
  void Postpone(const Asks& asks);
  void OnVerdict(const std::string& table, const MappingNames& mappings, const Ask& ask,
                 const WaitRoom::Verdict& verdict);
  void AnswerForRows(const std::string& table, const MappingNames& mappings, const Ask& ask,
                     uint32_t space);
  // For ranges, and for a table with more rows set aside than an answer can name.
  void AnswerByKeys(const std::string& table, const MappingNames& mappings, const Ask& ask,
                    api::RelayRequest pass);
  // These may have to read items first, which must not delay the rounds.
  void QueueIndexes(const std::string& table, const MappingNames& mappings, const Ask& ask,
                    const WaitRoom::Verdict& verdict);
  void JudgeIndexes(const std::stop_token& stop);
  void JudgeIndex(const IndexAsk& asked, const std::stop_token& stop);
  void Fail(const std::string& table, const Ask& ask, api::NotFresh::Reason reason,
            const std::string& why);
  void Answer(const std::string& table, const Ask& ask, api::RelayRequest answer);

  PostgresOptions options_;
  const std::string slot_;
  client::Client& client_;
  WaitRoom& room_;
  AskedKeys& keys_;
  Projector& projector_;
  Counters& counters_;
  std::optional<Postgres> postgres_;  // Only the rounds' thread uses these three.
  WatchStatements watches_;
  std::string settings_loaded_;  // When the connection was made. Empty: a reload does not matter.

  std::mutex mutex_;  // Taken after the room's.
  std::condition_variable_any asked_;
  std::map<std::string, Table> tables_;
  MissingRows* missing_rows_ = nullptr;
  Asks asks_;  // For the next round.
  std::condition_variable_any index_asked_;
  std::deque<IndexAsk> index_asks_;
  // Since then no round has ended well, and `trouble_` has the reason.
  std::optional<Clock::time_point> stuck_since_;
  std::string trouble_;
  uint64_t troubled_stream_ = 0;       // The serial of the stream that the last round had.
  Clock::time_point deposed_until_{};  // So long it leaves the barriers to another daemon.
  bool started_ = false;
  bool stopped_ = false;
  Worker worker_;
  Worker index_worker_;
};

}  // namespace fastpath::hybrid
