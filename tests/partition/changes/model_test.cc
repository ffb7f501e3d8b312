// Random logs with every kind of write, expiry, trims, late receipts and crashes. The stream must
// replay to exactly the stored items. A consumer of owed rows must end with every value that a
// client wrote last. Where chunks end must not matter.
#include <map>
#include <random>

#include "partition/changes/stream_row.h"
#include "tests/partition/changes/fixture.h"
#include "tests/support/effort.h"

namespace fastpath::partition::testing {
namespace {

using Events = std::map<std::string, size_t>;

class ChangesRun {
 public:
  ChangesRun(uint64_t seed, std::unique_ptr<Host> host, Events& seen)
      : random_(seed),
        replica_(Replica::Bootstrapped(DescriptorOf(1), std::move(host))),
        seen_(seen) {
    api::Table table = WatchedTable();
    if (seed % 3 == 0) table.mutable_write_behind()->set_limit_bytes(effort::Amount(30, 150));
    log_.SetTable(table);
  }

  void Round() {
    for (size_t i = Below(12); i > 0; --i) Change();
    for (command::Command& late : std::exchange(receipts_, {})) log_.Append(std::move(late));
    if (Below(10) == 0) replica_->Flush();
    if (Below(10) == 0) replica_->Crash();
    replica_->Apply(log_);
    Follow();
    CheckTallies();
    if (Below(4) == 0) Consume(/*may_refuse=*/true);
    // The model cannot tell what a transaction removes from an item that has expired meanwhile.
    if (!pending_ && Below(3) == 0) log_.stamp += kMicrosPerSecond;
    CheckAndPurgeItems();
  }

  void Finish() {
    Consume(/*may_refuse=*/false);
    for (command::Command& receipt : receipts_) log_.Append(std::move(receipt));
    replica_->Apply(log_);
    EXPECT_EQ(consumed_, written_);
    EXPECT_EQ(OwedOf(*replica_).bytes(), 0u);
    for (const bool at_once : {false, true}) {
      const auto other = Replica::Bootstrapped(DescriptorOf(1));
      for (const raft::Entry& entry : at_once ? std::vector<raft::Entry>() : log_.entries) {
        ASSERT_TRUE(other->Apply(std::vector{entry}).ok());
      }
      other->Apply(log_);
      EXPECT_EQ(other->Digest(), replica_->Digest());
    }
    for (const auto& [index, outcome] : replica_->outcomes) ++seen_[api::Code_Name(outcome.code())];
  }

 private:
  using Values = std::map<std::pair<std::string, std::string>, std::string>;  // By key and name.

  size_t Below(size_t limit) { return random_() % limit; }

  command::Write AnyWrite() {
    const std::string key(1, static_cast<char>('a' + Below(8)));
    const model::Value text = S(std::string(Below(4), 'x'));
    const std::string name = Below(2) == 0 ? "draft" : "note";
    const auto soon = static_cast<int64_t>(log_.stamp / kMicrosPerSecond + Below(3));
    switch (Below(8)) {
      case 0:
        return PutOf(I({{"pk", S(key)}, {name, text}}));
      case 1:
        return PutOf(I({{"pk", S(key)}, {name, text}, {"ttl", N(soon)}}));
      case 2:
        return DeleteOf(S(key));
      case 3:
        return UpdateOf(S(key), Without(name));
      case 4:
        return If(Exists(name), UpdateOf(S(key), Add("n", 1)));
      case 5:
        return Row{.position = log_.last() + Below(30), .gone = Below(3) == 0, .key = key}.Write();
      default:
        return UpdateOf(S(key), Set(name, text));
    }
  }

  void Change() {
    const size_t kind = Below(6);
    if (kind > 1) {
      log_.Append(AnyWrite());
    } else if (kind == 1) {
      log_.Append(Transaction{.session = log_.NextSession(2)}.Begin({AnyWrite(), AnyWrite()}));
    } else if (pending_) {
      log_.Append(std::exchange(pending_, std::nullopt)->Decide(Below(4) != 0));
    } else {
      pending_ = Transaction{.session = log_.NextSession(3)};
      log_.Append(pending_->Begin({AnyWrite(), AnyWrite()}, /*elsewhere=*/{1}));
    }
  }

  void Follow() {
    const api::ReadStreamResult page = StreamAfter(*replica_, after_).result;
    for (const api::StreamRecord& record : page.records()) {
      EXPECT_EQ(record.sequence(), ++after_);
      const std::string& key = record.key().partition();
      EXPECT_EQ(record.old_item(), mirror_[key]);
      EXPECT_NE(record.old_item(), record.new_item());
      mirror_[key] = record.new_item();
      if (record.kind() == api::StreamRecord::REMOVE) mirror_.erase(key);
      ++seen_[api::StreamRecord::Cause_Name(record.cause())];
      if (record.cause() == api::StreamRecord::CLIENT) NoteWritten(record);
    }
  }

  void NoteWritten(const api::StreamRecord& record) {
    const auto had = [&](const char* name) {
      return !model::FindEncoded(record.old_item(), name).empty();
    };
    const bool draft_deleted = record.new_item().empty() && (had("draft") || had("note"));
    for (const char* name : {"draft", "note"}) {
      const std::string_view value = model::FindEncoded(record.new_item(), name);
      if (had(name) || draft_deleted) written_.erase({record.key().partition(), name});
      if (!value.empty()) written_[{record.key().partition(), name}] = value;
    }
  }

  void CheckTallies() {
    const StateMachine& machine = replica_->machine();
    const auto records = replica_->Rows(machine.DataRange(kStreamSpace));
    size_t bytes = 0;
    for (const auto& [key, value] : records) bytes += key.size() + value.size();
    const Tally tally = TallyOf(machine.tallies(), kStreamSpace);
    EXPECT_EQ(tally.rows, records.size());
    EXPECT_EQ(tally.bytes, bytes);
    if (!records.empty() && Below(5) == 0) {
      const size_t kept = Below(records.size());
      log_.Append(TrimOf(tally.trimmed + kept, DecodeStreamRow(records[kept].second)->offset));
    }
    const api::ReadOwedResult aside = OwedOf(*replica_, api::ReadOwedRequest::ASIDE);
    EXPECT_EQ(aside.aside(), static_cast<size_t>(aside.rows_size()));
    EXPECT_EQ(aside.waiting() + aside.aside(),
              replica_->Rows(machine.DataRange(kOwedSpace)).size());
    seen_["aside"] += aside.aside();
  }

  void CheckAndPurgeItems() {
    std::map<std::string, std::string> stored;
    for (const auto& [key, row] : replica_->Rows(replica_->machine().DataRange(kSpace))) {
      std::string_view item = row;
      const uint64_t expiry = TakeValueHeader(item)->expiry_seconds;
      stored[std::string(model::FindEncoded(item, "pk"))] = item;
      if (expiry != 0 && Below(2) == 0) log_.Purge({{key, expiry}});
    }
    EXPECT_EQ(mirror_, stored);
  }

  // The receipts arrive after the writes of the next round.
  void Consume(bool may_refuse) {
    const api::ReadOwedResult owed = OwedOf(*replica_);
    for (const api::Owed& row : owed.rows()) {
      const bool refused = may_refuse && Below(4) == 0;
      receipts_.push_back(ReceiptOf(row.key(), row.version(), refused ? "no" : ""));
      if (refused) continue;
      for (const char* name : {"draft", "note"}) {
        const std::string_view value = model::FindEncoded(row.values(), name);
        if (!value.empty()) consumed_[{row.key().partition(), name}] = value;
      }
      for (const std::string& name : row.removed()) consumed_.erase({row.key().partition(), name});
    }
  }

  std::mt19937_64 random_;
  std::unique_ptr<Replica> replica_;
  Events& seen_;
  Log log_;
  std::optional<Transaction> pending_;
  std::vector<command::Command> receipts_;
  uint64_t after_ = 0;
  std::map<std::string, std::string> mirror_;  // The items, by the stream.
  Values written_;
  Values consumed_;
};

template <class EngineHost>
void RunChangesModel(uint64_t seeds) {
  Events seen;
  for (uint64_t seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ChangesRun run(seed, std::make_unique<EngineHost>(), seen);
    for (int round = 0; round < 40 && !::testing::Test::HasFailure(); ++round) run.Round();
    run.Finish();
  }
  for (const char* event :
       {"CLIENT", "EXPIRY", "PROJECTION", "BACKLOG_FULL", "CONFLICT", "aside"}) {
    EXPECT_GT(seen[event], 0u) << event;
  }
}

TEST(ChangesModel, OnTheSimulatedEngine) { RunChangesModel<SimHost>(effort::Amount(30, 150)); }
TEST(ChangesModel, OnRocksDb) { RunChangesModel<RocksHost>(4); }

}  // namespace
}  // namespace fastpath::partition::testing
