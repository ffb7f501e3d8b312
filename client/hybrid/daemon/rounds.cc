#include "client/hybrid/daemon/rounds.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/wait_watch.h"
#include "client/hybrid/postgres/hidden_read_only.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/workers/pace.h"
#include "partition/requests/barrier_index.h"
#include "partition/requests/barrier_range.h"
#include "partition/requests/fresh.h"
#include "partition/requests/read_hashes.h"

namespace fastpath::hybrid {
namespace {

// With WaitFlush's statements, PostgreSQL gets fewer than 1,000 a second.
constexpr std::chrono::microseconds kRoundEvery{1180};
constexpr int kRoundBurst = 8;
constexpr std::chrono::milliseconds kAfterFailedRound{25};
constexpr std::chrono::milliseconds kRetryUnaskedEvery{250};
constexpr std::chrono::milliseconds kBeginPollsEvery{100};
constexpr uint32_t kPollWait_ms = 1000;
// Until a poll of a frozen relay ends, its successor tells readers that there is no daemon.
constexpr std::chrono::milliseconds kRelayCallLimit{kPollWait_ms + 500};
constexpr std::chrono::seconds kRoundLimit{2};
// By then a deposed daemon has noticed that it lost the lease.
constexpr std::chrono::seconds kDeposedFor{3};
constexpr std::chrono::microseconds kAskPatience{requests::kDaemonWait_us};
constexpr size_t kWordsLimitBytes = requests::kNotFreshLimitBytes / 4;  // Escapes have four bytes.
constexpr size_t kIndexAsksLimit = 10'000;
constexpr char kMeetsRowSetAside[] =
    "the read might include a row that is set aside. `fastpath-pair set-aside` lists such rows";
constexpr char kReadingLogEnd[] = "read the end of the log, for fresh reads";
constexpr char kNoStream[] = "the daemon has no stream from PostgreSQL. See `fastpath-pair status`";

// The result is empty if a key is invalid.
std::vector<uint64_t> ReadHashesOfKeys(const std::vector<ReadReach>& keys) {
  std::vector<uint64_t> hashes;
  for (const ReadReach& key : keys) {
    if (!key.partition) return {};
    hashes.push_back(requests::ReadHash(*key.partition, key.sort));
  }
  return hashes;
}

}  // namespace

Rounds::Rounds(const PostgresOptions& postgres, std::string slot, client::Client& client,
               WaitRoom& room, AskedKeys& keys, Projector& projector, Counters& counters)
    : options_(postgres),
      slot_(std::move(slot)),
      client_(client),
      room_(room),
      keys_(keys),
      projector_(projector),
      counters_(counters) {
  options_.stop_token = worker_.token();
  options_.statement_limit = kRoundLimit;
}

void Rounds::Use(const std::vector<Mapping>& mappings) {
  std::map<std::string, std::vector<std::string>> names;
  for (const Mapping& mapping : mappings) {
    if (mapping.HasBarriers()) names[mapping.into].push_back(mapping.name);
  }
  std::lock_guard lock(mutex_);
  for (auto& [name, table] : tables_) table.mappings = nullptr;
  for (auto& [table, own] : names) {
    tables_[table].mappings = std::make_shared<std::vector<std::string>>(std::move(own));
  }
  if (names.empty() || std::exchange(started_, true)) return;
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
  index_worker_.Start([this](const std::stop_token& stop) { JudgeIndexes(stop); });
}

void Rounds::UseMissingRows(MissingRows* rows) {
  std::lock_guard lock(mutex_);
  missing_rows_ = rows;
}

void Rounds::Stop() {
  {
    std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  worker_.Stop();
  index_worker_.Stop();
  room_.DropBarriers();
}

void Rounds::Run(const std::stop_token& stop) {
  Pace pace(kRoundEvery, kRoundBurst);
  Clock::time_point polls_due{};
  Clock::time_point retry_due{};
  while (pace.Await(stop)) {
    if (Clock::now() >= polls_due) {
      BeginPolls();
      polls_due = Clock::now() + kBeginPollsEvery;
    }
    std::unique_lock lock(mutex_);
    asked_.wait_until(lock, stop, polls_due, [this] { return !asks_.empty(); });
    // After a failure, rounds go on without readers. So the next reader is not refused in vain.
    if (asks_.empty() && !(stuck_since_ && counters_.active && Clock::now() >= retry_due)) continue;
    // A barrier that comes from now on may follow a commit that this round does not see.
    const Asks asks = std::exchange(asks_, {});
    lock.unlock();
    pace.Step();
    if (Round(asks)) continue;
    retry_due = Clock::now() + kRetryUnaskedEvery;
    Postpone(asks);
    SleepFor(kAfterFailedRound, stop);
  }
}

// ------------------------------------------------------------------------- polls

bool Rounds::MayPollLocked() const {
  return !stopped_ && counters_.active && Clock::now() >= deposed_until_;
}

void Rounds::BeginPolls() {
  std::vector<std::string> idle;
  {
    std::lock_guard lock(mutex_);
    std::erase_if(tables_, [](const auto& each) {
      return each.second.mappings == nullptr && !each.second.polling;
    });
    if (!MayPollLocked()) return;
    for (auto& [name, table] : tables_) {
      if (std::exchange(table.polling, true)) continue;
      table.seen.Clear();  // Barriers that were dropped meanwhile may still wait.
      idle.push_back(name);
    }
  }
  for (const std::string& table : idle) Poll(table, {});
}

void Rounds::Poll(const std::string& table, const api::RelayResult& seen) {
  api::RelayRequest poll;
  poll.set_table(table);
  poll.set_pair(slot_);
  poll.set_epoch(seen.epoch());
  poll.set_number(seen.number());
  poll.set_wait_ms(kPollWait_ms);
  client_.Relay(std::move(poll), client::CallOptions(kRelayCallLimit))
      .Then(
          [this, table](const client::Result<api::RelayResult>& polled) { OnPoll(table, polled); });
}

void Rounds::OnPoll(const std::string& table, const client::Result<api::RelayResult>& polled) {
  if (polled.code() == api::ACCESS_DENIED) counters_.notices.Fail("", polled.message());
  const bool asked = polled.ok() && polled->number() != 0;
  const std::string hopeless = asked ? WhyHopeless() : "";
  std::unique_lock lock(mutex_);
  Table& entry = tables_.at(table);
  entry.polling = polled.ok() && entry.mappings != nullptr && MayPollLocked();
  if (!entry.polling) return;
  Ask ask{*polled, Clock::now()};
  ask.barrier.clear_keyed();
  ask.barrier.clear_with_reads();
  if (asked) entry.seen = ask.barrier;
  if (asked && hopeless.empty()) {
    if (!polled->all_by_key()) AddAskLocked(table, ask);
    if (!polled->with_reads().empty()) AddAskLocked(table, AskWithReads(ask, *polled));
  }
  const api::RelayResult seen = entry.seen;
  lock.unlock();
  if (!hopeless.empty()) Fail(table, ask, api::NotFresh::POSTGRES, hopeless);
  Poll(table, seen);
  if (!hopeless.empty()) return;
  for (const api::RelayResult::Keyed& keyed : polled->keyed()) Fill(table, ask, keyed);
}

Rounds::Ask Rounds::AskWithReads(Ask ask, const api::RelayResult& polled) {
  ask.form = AskForm::kReads;
  for (const api::RelayResult::Keyed& each : polled.with_reads()) {
    ask.only.push_back(each.number());
    ask.reads.insert(ask.reads.end(), each.request().reads().begin(), each.request().reads().end());
  }
  return ask;
}

void Rounds::Fill(const std::string& table, Ask ask, const api::RelayResult::Keyed& keyed) {
  ask.only = {keyed.number()};
  ask.keys = {ReachesOf(keyed.request())};
  if (requests::NamesRange(keyed.request())) ask.form = AskForm::kRange;
  if (requests::NamesTerms(keyed.request())) ask.form = AskForm::kIndex;
  if (keyed.request().needs_rows()) {
    ask.form = AskForm::kRows;
    ask.rows.emplace_back(keyed.request().keys().begin(), keyed.request().keys().end());
  }
  if (keyed.request().by_key() && ask.form != AskForm::kIndex)
    ask.reads = ReadHashesOfKeys(ask.keys.front());
  // Nothing is filled, so it does not pass during a copy.
  if (requests::NamesTermsOfWholeTable(keyed.request())) {
    std::lock_guard lock(mutex_);
    return AddAskLocked(table, ask);
  }
  keys_.Ask(table, keyed.request(),
            [this, table, ask](absl::StatusOr<std::vector<uint64_t>> filled) mutable {
              if (!filled.ok())
                return Fail(table, ask, api::NotFresh::COPY, Words(filled.status()));
              ask.filled = *std::move(filled);
              std::lock_guard lock(mutex_);
              AddAskLocked(table, ask);
            });
}

std::string Rounds::WhyHopeless() {
  std::unique_lock lock(mutex_);
  if (!stuck_since_ || Clock::now() - *stuck_since_ < kAskPatience) return "";
  const uint64_t stream = troubled_stream_;
  std::string why = trouble_;
  lock.unlock();
  return room_.stream().serial == stream ? why : "";
}

// An answer also ends the barriers with lower numbers, and another epoch's have asked again.
void Rounds::AddAskLocked(const std::string& table, const Ask& ask) {
  std::set<uint64_t> awaited;
  if (ask.form != AskForm::kReads) awaited.insert(ask.reads.begin(), ask.reads.end());
  const auto [place, added] =
      asks_.try_emplace({table, !ask.only.empty(), ask.form, ask.filled, std::move(awaited)}, ask);
  Ask& known = place->second;
  if (!added && ask.barrier.epoch() != known.barrier.epoch()) {
    if (ask.came > known.came) known = ask;
  } else if (!added) {
    known.barrier.set_number(std::max(known.barrier.number(), ask.barrier.number()));
    known.came = std::min(known.came, ask.came);
    known.only.insert(known.only.end(), ask.only.begin(), ask.only.end());
    known.keys.insert(known.keys.end(), ask.keys.begin(), ask.keys.end());
    known.rows.insert(known.rows.end(), ask.rows.begin(), ask.rows.end());
    if (ask.form == AskForm::kReads)
      known.reads.insert(known.reads.end(), ask.reads.begin(), ask.reads.end());
  }
  asked_.notify_one();
}

// ------------------------------------------------------------------------ rounds

WaitRoom::OpenStream Rounds::BeginRound() {
  WaitRoom::OpenStream stream = room_.stream();
  std::lock_guard lock(mutex_);
  if (std::exchange(troubled_stream_, stream.serial) != stream.serial || !stuck_since_) {
    stuck_since_ = Clock::now();
    trouble_ = "PostgreSQL does not answer the daemon";
  }
  return stream;
}

bool Rounds::Round(const Asks& asks) {
  const Clock::time_point began = Clock::now();
  const WaitRoom::OpenStream stream = BeginRound();
  if (stream.serial == 0) {
    NoteTrouble(kNoStream);
    return false;
  }
  const absl::StatusOr<LogEnd> end = ReadLogEnd(MappingsOf(asks));
  if (!end.ok() || end->sender != stream.sender) {
    postgres_.reset();  // It may lead to a former primary.
    NoteTrouble(end.ok() ? kNoStream : Words(end.status()));
    const bool deposed =
        end.ok() && !end->sender.pid.empty() && room_.stream().serial == stream.serial;
    std::lock_guard lock(mutex_);
    if (deposed) deposed_until_ = Clock::now() + kDeposedFor;
    return false;
  }
  std::vector<WaitRoom::Barrier> barriers;
  std::unique_lock lock(mutex_);
  stuck_since_.reset();
  deposed_until_ = {};
  for (const auto& [kind, ask] : asks) {
    const std::string& table = std::get<std::string>(kind);
    const auto found = tables_.find(table);
    if (found == tables_.end() || found->second.mappings == nullptr) continue;
    const MappingNames& mappings = found->second.mappings;
    Ask timed = ask;
    timed.round = began;
    barriers.push_back({stream.serial, end->inserted, mappings, ask.came,
                        [this, table, mappings, timed](const WaitRoom::Verdict& verdict) {
                          OnVerdict(table, mappings, timed, verdict);
                        }});
    barriers.back().filled = ask.filled;
    barriers.back().reads = ask.reads;
    barriers.back().reports = ask.form == AskForm::kReads;
    barriers.back().round = began;
  }
  lock.unlock();
  room_.Await(std::move(barriers), end->flushed);
  return true;
}

std::set<std::string> Rounds::MappingsOf(const Asks& asks) {
  std::set<std::string> names;
  std::lock_guard lock(mutex_);
  for (const auto& [kind, ask] : asks) {
    const auto found = tables_.find(std::get<std::string>(kind));
    if (found == tables_.end() || found->second.mappings == nullptr) continue;
    names.insert(found->second.mappings->begin(), found->second.mappings->end());
  }
  return names;
}

absl::StatusOr<Postgres> Rounds::Connect() {
  absl::StatusOr<Postgres> made = Postgres::Connect(options_);
  if (!made.ok()) return made;
  const absl::StatusOr<Rows> prepared = made->Query(
      absl::StrCat(WatchStatements::Settings(),
                   "; PREPARE fastpath_round AS SELECT pg_catalog.pg_current_wal_insert_lsn(), ",
                   "pg_catalog.pg_current_wal_flush_lsn(), (SELECT active_pid FROM ",
                   "pg_catalog.pg_get_replication_slots() WHERE slot_name = ", made->Quote(slot_),
                   "), ", kServerStartSql, ", ", kSettingsLoadedSql, "; SELECT ",
                   kSettingsLoadedSql),
      kReadingLogEnd);
  if (!prepared.ok()) return prepared.status();
  const absl::StatusOr<HiddenReadOnly> hidden = FindHiddenReadOnly(*made);
  if (!hidden.ok()) return hidden.status();
  settings_loaded_ = *hidden == HiddenReadOnly::kNotHidden ? "" : prepared->text(0, 0);
  counters_.notices.Warn("read-only", *hidden == HiddenReadOnly::kUnknown
                                          ? Names{HiddenReadOnlyWarning(*made)}
                                          : Names());
  return made;
}

// The flush position cannot serve as the end: it lacks asynchronous commits.
absl::StatusOr<Rounds::LogEnd> Rounds::ReadLogEnd(const std::set<std::string>& mappings) {
  if (!postgres_) {
    absl::StatusOr<Postgres> made = Connect();
    if (!made.ok()) return made.status();
    postgres_ = *std::move(made);
    watches_ = {};
  }
  ++counters_.rounds;
  const absl::StatusOr<Rows> rows =
      RunWatches(*postgres_, watches_, room_, mappings, "EXECUTE fastpath_round", kReadingLogEnd);
  if (!rows.ok()) return rows.status();
  if (!settings_loaded_.empty() && rows->text(0, 4) != settings_loaded_) {
    return absl::UnavailableError("PostgreSQL has reloaded its settings, and may be read-only now");
  }
  const absl::StatusOr<Lsn> inserted = ParseLsn(rows->text(0, 0));
  const absl::StatusOr<Lsn> flushed = ParseLsn(rows->text(0, 1));
  if (!inserted.ok() || !flushed.ok()) return inserted.ok() ? flushed.status() : inserted.status();
  return LogEnd{
      *inserted, *flushed, {std::string(rows->text(0, 2)), std::string(rows->text(0, 3))}};
}

void Rounds::NoteTrouble(std::string why) {
  std::lock_guard lock(mutex_);
  if (why != trouble_ && why != kNoStream && !stopped_) {
    spdlog::warn("round_failed reason=\"{}\"", why);
  }
  trouble_ = std::move(why);
}

void Rounds::Postpone(const Asks& asks) {
  for (const auto& [kind, ask] : asks) {
    const std::string& table = std::get<std::string>(kind);
    std::unique_lock lock(mutex_);
    if (!MayPollLocked()) return;  // A failure would take the barriers from the successor.
    if (Clock::now() - ask.came < kAskPatience - kAfterFailedRound) {
      AddAskLocked(table, ask);
      continue;
    }
    const std::string why = trouble_;
    lock.unlock();
    Fail(table, ask, api::NotFresh::POSTGRES, why);
  }
}

// ----------------------------------------------------------------------- answers

void Rounds::OnVerdict(const std::string& table, const MappingNames& mappings, const Ask& ask,
                       const WaitRoom::Verdict& verdict) {
  if (verdict.kind == WaitRoom::Verdict::Kind::kStreamEnded) {
    std::lock_guard lock(mutex_);
    return AddAskLocked(table, ask);
  }
  if (verdict.kind == WaitRoom::Verdict::Kind::kFailed) {
    return Fail(table, ask, verdict.reason, verdict.why);
  }
  if (ask.form == AskForm::kRows) return AnswerForRows(table, mappings, ask, verdict.space);
  api::RelayRequest answer;
  answer.mutable_pass()->set_space(verdict.space);
  const std::optional<std::vector<uint64_t>> aside = projector_.HashesSetAside(*mappings);
  if (ask.form == AskForm::kIndex && (!aside || !aside->empty()))
    return QueueIndexes(table, mappings, ask, verdict);
  if (!aside && ask.form == AskForm::kReads)
    return Fail(table, ask, api::NotFresh::SET_ASIDE, kMeetsRowSetAside);
  if (!aside || (ask.form == AskForm::kRange && !aside->empty()))
    return AnswerByKeys(table, mappings, ask, std::move(answer));
  // The relay then keeps the barriers with ranges for their own answers.
  answer.mutable_pass()->set_only_keys(!aside->empty() && ask.barrier.takes_keys());
  answer.mutable_pass()->mutable_aside()->Add(aside->begin(), aside->end());
  answer.mutable_pass()->set_only_reads(verdict.only_keys && ask.form == AskForm::kReads);
  answer.mutable_pass()->mutable_open()->Add(verdict.open.begin(), verdict.open.end());
  Answer(table, verdict.only_keys ? ask : Ask{ask.barrier, ask.came}, std::move(answer));
}

void Rounds::AnswerForRows(const std::string& table, const MappingNames& mappings, const Ask& ask,
                           uint32_t space) {
  const auto meets = [&](const ReadReach& key) { return projector_.MeetsSetAside(*mappings, key); };
  for (size_t i = 0; i < ask.only.size(); ++i) {
    const Ask one{ask.barrier, ask.came, {ask.only[i]}};
    if (std::ranges::any_of(ask.keys[i], meets)) {
      Fail(table, one, api::NotFresh::SET_ASIDE, kMeetsRowSetAside);
      continue;
    }
    const auto done = [this, table, one, space](const absl::Status& status) {
      if (!status.ok()) return Fail(table, one, api::NotFresh::LAG, Words(status));
      api::RelayRequest answer;
      answer.mutable_pass()->set_space(space);
      Answer(table, one, std::move(answer));
    };
    std::lock_guard lock(mutex_);
    if (missing_rows_ != nullptr) missing_rows_->Add({table, ask.rows[i], done});
  }
}

void Rounds::AnswerByKeys(const std::string& table, const MappingNames& mappings, const Ask& ask,
                          api::RelayRequest pass) {
  Ask passed{ask.barrier, ask.came};
  Ask failed = passed;
  const auto meets = [&](const ReadReach& key) { return projector_.MeetsSetAside(*mappings, key); };
  for (size_t i = 0; i < ask.only.size(); ++i)
    (std::ranges::any_of(ask.keys[i], meets) ? failed : passed).only.push_back(ask.only[i]);
  if (!passed.only.empty()) Answer(table, passed, std::move(pass));
  if (!ask.only.empty() && failed.only.empty()) return;
  Fail(table, failed, api::NotFresh::SET_ASIDE, kMeetsRowSetAside);
}

void Rounds::QueueIndexes(const std::string& table, const MappingNames& mappings, const Ask& ask,
                          const WaitRoom::Verdict& verdict) {
  std::unique_lock lock(mutex_);
  if (index_asks_.size() + ask.only.size() > kIndexAsksLimit) {
    lock.unlock();
    return Fail(
        table, ask, api::NotFresh::SET_ASIDE,
        absl::StrCat("rows are set aside, and over ", kIndexAsksLimit, " reads of indexes wait"));
  }
  for (size_t i = 0; i < ask.only.size(); ++i) {
    Ask one{.barrier = ask.barrier, .came = ask.came, .form = ask.form, .round = ask.round};
    one.filled = ask.filled;
    one.only.push_back(ask.only[i]);
    one.keys.push_back(ask.keys[i]);
    index_asks_.push_back({table, mappings, std::move(one), verdict.space, verdict.only_keys});
  }
  index_asked_.notify_one();
}

void Rounds::JudgeIndexes(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (WaitForWork(index_asked_, lock, stop, [this] { return !index_asks_.empty(); })) {
    const IndexAsk next = std::move(index_asks_.front());
    index_asks_.pop_front();
    lock.unlock();
    JudgeIndex(next, stop);
    lock.lock();
  }
}

void Rounds::JudgeIndex(const IndexAsk& asked, const std::stop_token& stop) {
  const auto& [table, mappings, ask, space, copying] = asked;
  const ReadReach& read = ask.keys.front().front();
  bool meets = projector_.MeetsSetAside(*mappings, read);
  absl::Status status;
  // A copy may still write an older version of the row, so its item tells nothing until then.
  if (meets && !read.terms.empty() && !copying) {
    for (const std::string& mapping : *mappings) {
      if (Clock::now() - ask.came >= kAskPatience) break;
      status.Update(projector_.ReadItemsSetAside(table, mapping, ask.round, stop));
    }
    meets = projector_.MeetsSetAside(*mappings, read);
  }
  if (!meets) {
    api::RelayRequest answer;
    answer.mutable_pass()->set_space(space);
    answer.mutable_pass()->add_aside(requests::kAsideOnlyIndex);
    answer.mutable_pass()->add_aside(read.clearance);
    return Answer(table, ask, std::move(answer));
  }
  if (absl::IsAborted(status)) {
    std::lock_guard lock(mutex_);
    return AddAskLocked(table, ask);
  }
  Fail(table, ask, api::NotFresh::SET_ASIDE,
       status.ok() ? std::string(kMeetsRowSetAside) : Words(status));
}

void Rounds::Fail(const std::string& table, const Ask& ask, api::NotFresh::Reason reason,
                  const std::string& why) {
  api::RelayRequest answer;
  answer.mutable_fail()->set_reason(reason);
  const bool keys_help = reason == api::NotFresh::COPY || reason == api::NotFresh::SET_ASIDE;
  answer.mutable_fail()->set_takes_keys(keys_help && ask.barrier.takes_keys());
  answer.mutable_fail()->set_message(AsUtf8(why.substr(0, kWordsLimitBytes)));
  Answer(table, ask, std::move(answer));
}

// If the answer is lost, the relay fails the barriers.
void Rounds::Answer(const std::string& table, const Ask& ask, api::RelayRequest answer) {
  answer.set_table(table);
  answer.set_pair(slot_);
  answer.set_epoch(ask.barrier.epoch());
  if (ask.only.empty()) answer.set_number(ask.barrier.number());
  answer.mutable_only()->Add(ask.only.begin(), ask.only.end());
  client_.Relay(std::move(answer), client::CallOptions(std::chrono::seconds(1)))
      .Then([](const client::Result<api::RelayResult>&) {});
}

}  // namespace fastpath::hybrid
