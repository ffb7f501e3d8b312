// Equal log, equal state: whatever the batches, the engine, stalls, late reads, crashes and
// snapshots (cases 13, 20, 29 and 33 of tests/DESIGN.md).
#include "partition/apply/shared_entry.h"
#include "tests/partition/project_fixture.h"
#include "tests/support/effort.h"
#include "tests/support/passing_engine.h"

namespace fastpath::partition::testing {
namespace {

constexpr uint32_t kNotOurs = 65535;  // The bucket that the group does not own.

// A log of everything that a data group's log can hold. Its items have expiries in "ttl".
class RandomLog {
 public:
  explicit RandomLog(uint64_t seed, const std::string& ttl_attribute = "ttl")
      : random_(seed), ttl_changes_(ttl_attribute == "ttl") {
    api::Table table = TableOf(kTable, kSpace);
    table.set_ttl_attribute(ttl_attribute);
    log.SetTable(table);
    api::Table projected = ProjectedTable({"led"}, ++attributes_[kSpace].revision);
    projected.set_ttl_attribute(ttl_attribute);
    log.SetTable(projected);
    for (int i = 0; i < 1500; ++i) {
      Step();
    }
    log.Digest();
  }

  Log log;
  std::vector<raft::Index> digests;

 private:
  void Step() {
    log.stamp += random_.Below(random_.OneIn(20) ? 60 * kMicrosPerSecond : kMicrosPerSecond);
    if (random_.OneIn(300)) log.stamp += 700 * kMicrosPerSecond;  // Tokens and sessions end.
    const uint64_t kind = random_.Below(100);
    if (kind < 62) {
      Write();
    } else if (kind < 65) {
      ChangeTtl();
    } else if (kind < 85) {
      Transact();
    } else if (kind < 90) {
      Purge();
    } else if (kind < 91) {
      Forget();
    } else if (kind < 92) {
      log.Time();
    } else if (kind < 94) {
      ++log.term;
      log.Noop();
    } else if (kind < 95) {
      raft::Configuration configuration{{{11, 1}, {12, 2}}, {}, {}};
      configuration.learners.push_back({20 + random_.Below(100), 3});
      log.Append(raft::EntryKind::kConfiguration, raft::EncodeConfiguration(configuration));
    } else if (kind < 97) {
      digests.push_back(log.Digest());
    } else if (kind < 99) {
      log.SetTable(TableOf("side" + std::to_string(side_), side_));
    } else {
      log.DropTable(side_++);
    }
  }

  void Write() {
    if (!sent_.empty() && random_.OneIn(8)) {
      log.Append(sent_[sent_.size() - 1 - random_.Below(std::min<size_t>(sent_.size(), 20))]);
      return;
    }
    command::Write write = NewWrite();
    write.set_space(random_.OneIn(4) ? side_ : kSpace);
    write.set_return_capacity(random_.OneIn(4));
    *write.mutable_session() = log.NextSession(static_cast<int>(random_.Below(5)));
    if (random_.OneIn(3)) {  // An SDK's call.
      write.mutable_session()->set_client(ClientOf(20 + static_cast<int>(random_.Below(20))));
      write.mutable_session()->set_sequence(1);
      write.mutable_session()->set_done_below(0);
    } else if (random_.OneIn(2)) {
      const uint64_t sequence = write.session().sequence();
      write.mutable_session()->set_done_below(sequence -
                                              random_.Below(std::min<uint64_t>(sequence, 9)));
    }
    sent_.push_back(write);
    log.Append(write);
  }

  // Appends a step of a new or recent transaction, regardless of its state.
  void Transact() {
    if (transactions_.empty() || random_.OneIn(4)) {
      Transaction transaction;
      transaction.session = log.NextSession(10 + static_cast<int>(random_.Below(3)));
      if (random_.OneIn(2)) transaction.session.set_done_below(0);
      transaction.place = static_cast<storage::Bucket>(random_.OneIn(2) ? 1 : kNotOurs);
      if (random_.OneIn(3)) transaction.token = "token" + std::to_string(random_.Below(5));
      transaction.fingerprint = random_.OneIn(4) ? 2 : 1;
      transactions_.push_back(transaction);
    }
    const Transaction& transaction =
        transactions_[transactions_.size() - 1 -
                      random_.Below(std::min<size_t>(transactions_.size(), 6))];
    std::vector<command::Write> writes;
    for (uint64_t i = random_.Below(3); i > 0; --i) {
      const model::Value key = S("key" + std::to_string(random_.Below(12)));
      writes.push_back(random_.OneIn(4)   ? CheckOf(key, Exists("pk"))
                       : random_.OneIn(4) ? NewWrite()
                                          : UpdateOf(key, Set("n", N(random_.Below(9)))));
      writes.back().set_space(random_.OneIn(10) ? side_ : kSpace);
      writes.back().set_return_capacity(random_.OneIn(3));
    }
    if (!transaction.token.empty() && random_.OneIn(3)) {
      return Claimed(transaction, std::move(writes));
    }
    const uint64_t step = random_.Below(5);
    if (transaction.place == kNotOurs) {
      log.Append(step < 2 ? transaction.Prepare(writes) : transaction.Resolve(!random_.OneIn(3)));
    } else if (step < 3) {
      log.Append(transaction.Begin(writes, step == 0 ? Buckets{} : Buckets{kNotOurs}));
    } else if (step == 3) {
      log.Append(transaction.Decide(!random_.OneIn(3)));
    } else {
      log.Append(transaction.Forget());
    }
  }
  using Buckets = std::vector<uint32_t>;

  // Appends a Claim on the token, or a step that uses a recent claim.
  void Claimed(const Transaction& transaction, std::vector<command::Write> writes) {
    const Stamp claim = random_.OneIn(4) ? 0 : last_claim_ - random_.Below(2);
    switch (random_.Below(3)) {
      case 0:
        log.Append(transaction.Claim(1, claim));
        last_claim_ = log.stamp;
        return;
      case 1:
        log.Append(transaction.BeginClaimed(1, claim, std::move(writes)));
        return;
      default:
        log.Append(transaction.Revoke(1, claim));
    }
  }

  // Purges items that may have expired recently, with every expiry that they may have.
  void Purge() {
    std::vector<std::pair<std::string, uint64_t>> items;
    const uint64_t now = log.stamp / kMicrosPerSecond;
    for (int key = 0; key < 12; ++key) {
      for (uint64_t expiry = now - 20; expiry < now + 20; ++expiry) {
        items.emplace_back(DataKeyOf(random_.OneIn(3) ? side_ - random_.Below(2) : kSpace,
                                     S("key" + std::to_string(key))),
                           expiry);
      }
    }
    log.Purge(items);
  }

  // Changes the TTL attribute, retimes some items, or retimes all and ends the change.
  void ChangeTtl() {
    if (!ttl_changes_) return;
    const storage::SpaceId space = random_.OneIn(3) ? side_ : kSpace;
    Attribute& ttl = attributes_[space];
    if (!ttl.changing) {
      api::Table table = TableOf(space == kSpace ? kTable : "side" + std::to_string(space), space);
      const std::string before = std::exchange(ttl.name, random_.OneIn(4)   ? ""
                                                         : random_.OneIn(2) ? "ttl"
                                                                            : "until");
      ttl.changing = ttl.name != before;
      table.set_ttl_attribute(ttl.name);
      table.set_revision(++ttl.revision);
      log.SetTable(table);
      return;
    }
    command::Command command;
    command::Retime& retime = *command.mutable_retime();
    retime.set_space(space);
    retime.set_revision(ttl.revision);
    retime.set_through(random_.OneIn(3));
    ttl.changing = !retime.through();
    for (int key = 0; key < 12; ++key) {
      if (!retime.through() && random_.OneIn(2)) continue;
      retime.add_keys(DataKeyOf(space, S("key" + std::to_string(key))));
    }
    log.Append(std::move(command));
  }

  // A row of one of two sources, older than the last one or newer.
  command::Write NewRow() {
    Row row{.position = position_ - random_.Below(6),
            .gone = random_.OneIn(4),
            .key = "key" + std::to_string(random_.Below(12)),
            .owned = {"led", "ttl"},
            .source = random_.OneIn(2) ? "first" : "second"};
    position_ += random_.Below(3);
    if (row.gone) return row.Write();
    if (random_.OneIn(2)) row.values.Set("ttl", Expiry());
    if (random_.OneIn(3)) {
      row.left_out = {"led"};
    } else {
      row.values.Set("led", N(static_cast<int64_t>(random_.Below(9))));
    }
    return row.Write();
  }

  // Raises a source's floor, or drops obsolete fences.
  void Forget() {
    command::Command command;
    const std::string source = random_.OneIn(2) ? "first" : "second";
    const std::string position = At(position_ - random_.Below(30));
    if (random_.OneIn(2)) {
      command.mutable_raise_floor()->set_space(kSpace);
      command.mutable_raise_floor()->set_source(source);
      command.mutable_raise_floor()->set_position(position);
    } else {
      command::DropFences& drop = *command.mutable_drop_fences();
      drop.set_space(kSpace);
      for (int key = 0; key < 12; ++key) {
        drop.add_keys(FenceKeyOf("key" + std::to_string(key), source));
      }
      if (random_.OneIn(3)) {
        drop.add_through()->set_source(source);
        drop.mutable_through(0)->set_position(position);
      }
    }
    log.Append(std::move(command));
  }

  command::Write NewWrite() {
    if (random_.OneIn(5)) return NewRow();
    const model::Value key = S("key" + std::to_string(random_.Below(12)));
    command::Write write;
    switch (random_.Below(4)) {
      case 0:
        write = PutOf(
            I({{"pk", key}, {"n", N(random_.Below(9))}, {"ttl", Expiry()}, {"until", Expiry()}}));
        Decorate(*write.mutable_put());
        break;
      case 1:
      case 2:
        write = UpdateOf(key, NewUpdate());
        Decorate(*write.mutable_update());
        write.mutable_update()->set_return_values(
            static_cast<api::ReturnValues>(random_.Below(api::ReturnValues_ARRAYSIZE)));
        break;
      default:
        write = DeleteOf(key);
        Decorate(*write.mutable_delete_());
    }
    return write;
  }

  api::UpdateTree NewUpdate() {
    const model::Value some = model::Value::StringSet(
        {std::to_string(random_.Below(5)), std::to_string(random_.Below(5))});
    api::UpdateTree update;
    switch (random_.Below(10)) {
      case 0:
        return Set("ttl", Expiry());
      case 1:
        return Set("until", Expiry());
      case 2:
        return Set("n", S("text"));
      case 3: {
        *update.add_add()->mutable_path() = P("some");
        update.mutable_add(0)->set_value(model::EncodeValue(some));
        return update;
      }
      case 4: {
        *update.add_delete_()->mutable_path() = P("some");
        update.mutable_delete_(0)->set_value(model::EncodeValue(some));
        return update;
      }
      case 5:
        *update.add_remove() = P(random_.OneIn(2) ? "n" : "ttl");
        return update;
      case 6: {  // A list that grows.
        api::SetAction* set = update.add_set();
        *set->mutable_path() = P("list");
        api::SetValue::Binary* append = set->mutable_value()->mutable_list_append();
        api::SetValue::IfNotExists* old = append->mutable_left()->mutable_if_not_exists();
        *old->mutable_path() = P("list");
        old->mutable_otherwise()->mutable_operand()->set_value(
            model::EncodeValue(model::Value::List({})));
        append->mutable_right()->mutable_operand()->set_value(
            model::EncodeValue(model::Value::List({N(random_.Below(9)), some})));
        return update;
      }
      case 7:
        return random_.OneIn(4) ? Set("large", S(std::string(random_.Below(420'000), 'l')))
                                : Set("large", N(1));
      default:
        return Add("n", 1);
    }
  }
  model::Value Expiry() { return N(log.stamp / kMicrosPerSecond + random_.Below(40)); }
  template <typename Op>
  void Decorate(Op& op) {
    if (random_.OneIn(3)) {
      *op.mutable_condition() = random_.OneIn(2) ? Exists("n") : Eq("n", N(random_.Below(9)));
    }
    op.set_return_values(random_.OneIn(2) ? api::ALL_OLD : api::NONE);
    op.set_return_item_on_failure(random_.OneIn(2));
  }

  SimRandom random_;
  const bool ttl_changes_;
  struct Attribute {
    std::string name = "ttl";
    uint64_t revision = 0;
    bool changing = false;
  };
  std::map<storage::SpaceId, Attribute> attributes_;
  uint32_t side_ = 100;
  std::vector<command::Write> sent_;
  std::vector<Transaction> transactions_;
  Stamp last_claim_ = kStart;
  uint64_t position_ = 100;
};

api::GroupDescriptor AllButOne() { return DescriptorOf(1, 0, kNotOurs - 1); }

// Applies everything after the replica's index, in batches of up to `limit`.
void ApplyInBatches(Replica& replica, const Log& log, SimRandom& random, size_t limit,
                    const std::function<void()>& between = {}) {
  while (replica.machine().applied().index < log.last()) {
    std::vector<raft::Entry> entries = log.After(replica.machine().applied().index);
    entries.resize(std::min<size_t>(entries.size(), 1 + random.Below(limit)));
    absl::Status applied = replica.Apply(std::move(entries));
    ASSERT_TRUE(applied.ok()) << applied;
    if (between) {
      between();
    }
  }
}

void ExpectSame(Replica& a, Replica& b, const RandomLog& random_log) {
  EXPECT_EQ(a.Digest(), b.Digest());
  EXPECT_EQ(a.Rows(), b.Rows());
  ASSERT_EQ(a.outcomes.size(), b.outcomes.size());
  for (const auto& [index, outcome] : a.outcomes) {
    ASSERT_EQ(outcome.SerializeAsString(), b.outcomes[index].SerializeAsString()) << index;
  }
  size_t compared = 0;  // A restart or a late read may have cost either replica some.
  for (raft::Index index : random_log.digests) {
    if (!a.digests->contains(index) || !b.digests->contains(index)) continue;
    EXPECT_EQ(a.digests->at(index), b.digests->at(index)) << index;
    ++compared;
  }
  EXPECT_GT(compared, 0u);
}

// Refuses every other read of many keys, as an engine with a full queue does.
class BusyEngine : public fastpath::testing::PassingEngine {
 public:
  using PassingEngine::PassingEngine;
  void MultiGet(std::vector<std::string> keys, GotMany done) override {
    if (++reads_ % 2 == 1) {
      return done(absl::ResourceExhaustedError("busy"));
    }
    PassingEngine::MultiGet(std::move(keys), std::move(done));
  }
  void Scan(storage::KeyRange range, storage::ScanOptions options,
            absl::AnyInvocable<void(absl::StatusOr<storage::ScanResult>)> done) override {
    if (++reads_ % 2 == 1) {
      return done(absl::ResourceExhaustedError("busy"));
    }
    PassingEngine::Scan(std::move(range), std::move(options), std::move(done));
  }

 private:
  uint64_t reads_ = 0;
};

TEST(StateOverload, AReadThatTheEngineRefusesIsAskedAgain) {
  SimLoop loop;
  SimExecutor executor(&loop);
  storage::SimStore store;
  auto engine = storage::OpenSimEngine(&store, {}, &executor);
  BusyEngine busy(engine.get());
  storage::WriteBatch batch;
  BootstrapGroup(DescriptorOf(1), kStart, batch);
  engine->Write(std::move(batch), [](absl::Status) {});
  std::unique_ptr<StateMachine> machine;
  StateMachine::Load(1, &busy, {}, [&](auto loaded) { machine = *std::move(loaded); });
  loop.RunUntilIdle();
  ASSERT_NE(machine, nullptr);
  Log log;
  log.SetTable(TableOf(kTable, kSpace));
  for (int i = 0; i < 10; ++i) {
    log.Append(UpdateOf(S("a"), Add("n", 1)));
    std::optional<absl::Status> applied;
    machine->Apply(log.After(machine->applied().index),
                   [&](absl::Status status) { applied = status; });
    loop.RunUntilIdle();
    ASSERT_TRUE(applied.has_value());
    ASSERT_TRUE(applied->ok()) << *applied;
  }
  EXPECT_EQ(machine->applied().index, log.last());
}

// Delays its Gets until the test releases them, like reads that miss the cache.
class LateEngine : public BusyEngine {
 public:
  using BusyEngine::BusyEngine;
  void Get(std::string key, Got done) override {
    BusyEngine::Get(std::move(key), [this, done = std::move(done)](auto row) mutable {
      held_.push_back([done = std::move(done), row = std::move(row)]() mutable {
        std::move(done)(std::move(row));
      });
    });
  }
  void Release() {
    for (Task& answer : std::exchange(held_, {})) std::move(answer)();
  }
  bool holds() const { return !held_.empty(); }

 private:
  std::vector<Task> held_;
};

// An item whose expiry is extended in time is always visible. This also holds for a read that
// fetched the old row and completes after the old expiry.
TEST(StateLateRead, AMovedExpiryHidesNothingFromAReadThatBeganBefore) {
  SimLoop loop;
  SimExecutor executor(&loop);
  storage::SimStore store;
  auto engine = storage::OpenSimEngine(&store, {}, &executor);
  LateEngine late(engine.get());
  storage::WriteBatch batch;
  BootstrapGroup(DescriptorOf(1), kStart, batch);
  engine->Write(std::move(batch), [](absl::Status) {});
  std::unique_ptr<StateMachine> machine;
  StateMachine::Load(1, &late, {}, [&](auto loaded) { machine = *std::move(loaded); });
  loop.RunUntil([&] { return late.holds() || machine != nullptr; });
  while (machine == nullptr) {
    late.Release();
    loop.RunUntil([&] { return late.holds() || machine != nullptr; });
  }
  Log log;
  const auto apply = [&] {
    machine->Apply(log.After(machine->applied().index), [](absl::Status) {});
    loop.RunUntilIdle();
    ASSERT_EQ(machine->applied().index, log.last());
  };
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}, {"ttl", N(kStartSeconds + 10)}})));
  apply();
  api::GetRequest request;
  request.set_table(kTable);
  *request.mutable_key() = K(S("a"));
  std::optional<GetAnswer> answer;
  machine->Get(request, {machine->applied().stamp}, [&](auto got) { answer = *std::move(got); });
  loop.RunUntilIdle();
  ASSERT_TRUE(late.holds());
  log.Append(PutOf(I({{"pk", S("a")}, {"ttl", N(kStartSeconds + 1000)}})));
  log.stamp = (kStartSeconds + 20) * kMicrosPerSecond;
  log.Append(UpdateOf(S("other"), Add("n", 1)));
  apply();
  late.Release();
  ASSERT_TRUE(answer.has_value());
  EXPECT_TRUE(answer->result.found());
}

class StateDeterminism : public ::testing::TestWithParam<uint64_t> {};

TEST_P(StateDeterminism, BatchingStallsAndLateReadsDoNotMatter) {
  RandomLog log(GetParam());
  SimRandom random(GetParam() + 1);
  auto one_by_one = Replica::Bootstrapped(AllButOne());
  ApplyInBatches(*one_by_one, log.log, random, 1);
  storage::SimEngineOptions trouble;
  trouble.random = &random;
  trouble.late_read_one_in = 3;
  trouble.stall_one_in = 3;
  auto troubled = Replica::Bootstrapped(AllButOne(), std::make_unique<SimHost>(trouble));
  ApplyInBatches(*troubled, log.log, random, 200);
  auto at_once = Replica::Bootstrapped(AllButOne());
  at_once->Apply(log.log);
  std::map<command::TransactState, int> states;
  int conflicts = 0;
  for (const auto& [index, outcome] : one_by_one->outcomes) {
    ++states[outcome.state()];
    conflicts += outcome.code() == api::CONFLICT ? 1 : 0;
  }
  EXPECT_GT(states[command::PENDING], 10);
  EXPECT_GT(states[command::COMMITTED], 3);
  EXPECT_GT(states[command::ABORTED], 1);
  EXPECT_GT(conflicts, 5);
  ExpectSame(*one_by_one, *troubled, log);
  ExpectSame(*one_by_one, *at_once, log);
}

// The same commands, but most writes that follow one another share an entry.
Log WithSharedEntries(const Log& log, SimRandom& random) {
  Log shared;
  bool open = false;
  for (const raft::Entry& entry : log.entries) {
    command::Command command;
    const bool shares = entry.kind == raft::EntryKind::kCommand &&
                        command.ParseFromString(*entry.payload) && MayShareEntry(command);
    std::string payload = *entry.payload;
    if (std::exchange(open, shares) && shares && !random.OneIn(8)) {
      payload = *shared.entries.back().payload + EncodeAsLater(command);
      shared.entries.pop_back();
    }
    shared.term = entry.term;
    shared.Append(entry.kind, std::move(payload));
  }
  return shared;
}

TEST_P(StateDeterminism, SharingEntriesDoesNotMatter) {
  const RandomLog log(GetParam());
  SimRandom random(GetParam() + 9);
  const Log shared = WithSharedEntries(log.log, random);
  ASSERT_LT(shared.last(), log.log.last() * 3 / 4);
  const auto results_of = [&](const Log& applied) {
    std::vector<std::string> outcomes;
    auto replica = Replica::Bootstrapped(AllButOne());
    replica->on_outcome = [&](const command::Outcome& outcome) {
      outcomes.push_back(outcome.SerializeAsString());
    };
    ApplyInBatches(*replica, applied, random, 100);
    auto rows = replica->Rows();
    std::erase_if(rows, [](const auto& row) { return row.first == storage::AppliedKey(1); });
    return std::pair(outcomes, rows);
  };
  EXPECT_EQ(results_of(shared), results_of(log.log));
}

// Plain puts do not read the old item in a table without a TTL attribute. They do in a table with
// one, even if no item has it. The resulting rows must be equal.
TEST_P(StateDeterminism, NothingComesOfWhatAPutDoesNotAsk) {
  const auto rows_of = [](Replica& replica) {
    return replica.Rows(replica.machine().DataRange(kSpace));
  };
  RandomLog not_asked(GetParam(), ""), asked(GetParam(), "never");
  SimRandom random(GetParam() + 5);
  auto one_by_one = Replica::Bootstrapped(AllButOne());
  ApplyInBatches(*one_by_one, not_asked.log, random, 1);
  auto batches = Replica::Bootstrapped(AllButOne());
  ApplyInBatches(*batches, not_asked.log, random, 30);
  ExpectSame(*one_by_one, *batches, not_asked);
  auto reference = Replica::Bootstrapped(AllButOne());
  ApplyInBatches(*reference, asked.log, random, 30);
  EXPECT_FALSE(rows_of(*reference).empty());
  EXPECT_EQ(rows_of(*one_by_one), rows_of(*reference));
  ASSERT_EQ(one_by_one->outcomes.size(), reference->outcomes.size());
  for (const auto& [index, outcome] : reference->outcomes) {
    ASSERT_EQ(outcome.SerializeAsString(), one_by_one->outcomes[index].SerializeAsString())
        << index;
  }
}

TEST_P(StateDeterminism, EnginesDoNotMatter) {
  RandomLog log(GetParam());
  SimRandom random(GetParam() + 2);
  auto sim = Replica::Bootstrapped(AllButOne());
  ApplyInBatches(*sim, log.log, random, 50);
  auto rocks = Replica::Bootstrapped(AllButOne(), std::make_unique<RocksHost>());
  ApplyInBatches(*rocks, log.log, random, 100);
  ExpectSame(*sim, *rocks, log);
}

TEST_P(StateDeterminism, CrashesAndReplaysDoNotMatter) {
  RandomLog log(GetParam());
  SimRandom random(GetParam() + 3);
  auto steady = Replica::Bootstrapped(AllButOne());
  steady->Apply(log.log);
  auto crashing = Replica::Bootstrapped(AllButOne());
  std::map<raft::Index, std::string> first;
  int crashes = 0;
  ApplyInBatches(*crashing, log.log, random, 30, [&] {
    if (random.OneIn(4)) {
      crashing->Flush();
    }
    if (crashes < 40 && random.OneIn(4)) {
      crashing->Crash();
      ++crashes;
    }
  });
  EXPECT_GT(crashes, 5);
  // A digest command that was applied before a crash is not applied again.
  EXPECT_EQ(steady->Digest(), crashing->Digest());
  EXPECT_EQ(steady->Rows(), crashing->Rows());
  for (const auto& [index, outcome] : steady->outcomes) {
    ASSERT_EQ(outcome.SerializeAsString(), crashing->outcomes[index].SerializeAsString()) << index;
  }
}

TEST_P(StateDeterminism, ASnapshotGoesOnLikeItsSender) {
  RandomLog log(GetParam());
  SimRandom random(GetParam() + 4);
  auto sender = Replica::Bootstrapped(AllButOne());
  const size_t cut = log.log.entries.size() / 2;
  ASSERT_TRUE(sender->Apply({log.log.entries.begin(), log.log.entries.begin() + cut}).ok());
  StateMachine::SnapshotPoint point = sender->machine().Pin();
  EXPECT_EQ(point.meta.index, sender->machine().applied().index);

  // The receiver has an older state, which the snapshot replaces.
  auto receiver = Replica::Bootstrapped(AllButOne());
  ASSERT_TRUE(receiver->Apply({log.log.entries.begin(), log.log.entries.begin() + cut / 3}).ok());
  std::set<storage::SpaceId> spaces;
  for (Replica* replica : {sender.get(), receiver.get()}) {
    for (const storage::SpaceId space : replica->machine().spaces()) {
      spaces.insert(space);
    }
  }
  std::unique_ptr<storage::Installer> installer = receiver->engine()->NewInstall(
      storage::Ranges(1, receiver->machine().buckets(), {spaces.begin(), spaces.end()}));
  storage::SnapshotReader reader(sender->engine(), point.view, point.ranges, 2000);
  for (bool more = true; more;) {
    std::optional<std::string> chunk;
    reader.Next([&](auto next) { chunk = *next; });
    sender->Wait([&] { return chunk.has_value(); });
    more = !chunk->empty();
    if (more) {
      std::optional<absl::Status> added;
      installer->Add(*storage::DecodeChunk(*chunk), [&](absl::Status status) { added = status; });
      receiver->Wait([&] { return added.has_value(); });
      ASSERT_TRUE(added->ok()) << *added;
    }
  }
  std::optional<absl::Status> committed;
  installer->Commit([&](absl::Status status) { committed = status; });
  receiver->Wait([&] { return committed.has_value(); });
  ASSERT_TRUE(committed->ok()) << *committed;
  receiver->Load();
  EXPECT_EQ(receiver->machine().applied().index, point.meta.index);
  EXPECT_EQ(receiver->machine().applied().configuration, point.meta.configuration);

  ApplyInBatches(*sender, log.log, random, 100);
  ApplyInBatches(*receiver, log.log, random, 100);
  EXPECT_EQ(sender->Digest(), receiver->Digest());
  EXPECT_EQ(sender->Rows(), receiver->Rows());
}

INSTANTIATE_TEST_SUITE_P(Seeds, StateDeterminism,
                         ::testing::Range<uint64_t>(1, effort::Amount(3, 9)));

TEST(StateDigest, IsOfExactlyItsIndexWhateverCameLater) {
  auto replica = Replica::Bootstrapped(DescriptorOf(1));
  Log log;
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}})));
  const raft::Index index = log.Digest();
  log.Append(PutOf(I({{"pk", S("a")}, {"later", N(1)}})));
  replica->Apply(log);
  replica->Wait([&] { return replica->digests->contains(index); });

  auto up_to_it = Replica::Bootstrapped(DescriptorOf(1));
  log.entries.pop_back();
  up_to_it->Apply(log);
  EXPECT_EQ(up_to_it->Digest(), replica->digests->at(index));
  EXPECT_NE(up_to_it->Digest(), replica->Digest());
}

// A group on an engine whose reads all come late.
class Late {
 public:
  explicit Late(uint32_t version = kCommandVersion) {
    storage::WriteBatch batch;
    BootstrapGroup(DescriptorOf(1), kStart, batch, version);
    engine_->Write(std::move(batch), [](absl::Status) {});
    loop.RunUntilIdle();
  }

  absl::StatusOr<std::unique_ptr<StateMachine>> Load(ApplyListeners listeners = {}) {
    absl::StatusOr<std::unique_ptr<StateMachine>> machine = absl::UnknownError("not loaded");
    StateMachine::Load(1, engine_.get(), std::move(listeners),
                       [&](auto loaded) { machine = std::move(loaded); });
    loop.RunUntilIdle();
    return machine;
  }

  SimLoop loop;

 private:
  SimRandom random_{1};
  SimExecutor executor_{&loop};
  storage::SimStore store_;
  std::unique_ptr<storage::Engine> engine_ =
      storage::OpenSimEngine(&store_, {.random = &random_, .late_read_one_in = 1}, &executor_);
};

TEST(StateLifetime, AMachineMayDieWhileItsApplyWaits) {
  Late group;
  auto machine = *group.Load();
  Log log;
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}})));
  log.Digest();
  bool done = false;
  machine->Apply(log.entries, [&](absl::Status) { done = true; });
  machine.reset();
  group.loop.RunUntilIdle();
  EXPECT_FALSE(done);
}

// A read in flight still gets an answer when a snapshot replaces the state machine.
TEST(StateLifetime, WhoReadsIsAnsweredThoughTheMachineIsReplaced) {
  Late group;
  auto machine = *group.Load();
  Log log;
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}})));
  machine->Apply(log.entries, [](absl::Status status) { EXPECT_TRUE(status.ok()) << status; });
  group.loop.RunUntilIdle();
  std::vector<absl::Status> told;
  const auto tell = [&](const auto& answer) { told.push_back(answer.status()); };
  api::GetRequest get;
  get.set_table(kTable);
  *get.mutable_key() = K(S("a"));
  machine->Get(get, {log.stamp}, tell);
  api::TransactGetRequest observe;
  observe.add_items()->set_table(kTable);
  *observe.mutable_items(0)->mutable_key() = K(S("a"));
  machine->Observe(observe, {log.stamp}, tell);
  api::TableSizeRequest size;
  size.set_table(kTable);
  machine->TableSize(size, {log.stamp}, tell);
  api::ScanRequest scan;
  scan.set_table(kTable);
  machine->Scan(scan, {log.stamp}, [&](auto page) {
    tell(page);
    EXPECT_EQ(page->result.count(), 1u);
  });
  api::ExportRequest all;
  all.set_table(kTable);
  machine->Export(all, {log.stamp}, [&](auto answer) {
    tell(answer);
    EXPECT_EQ(answer->result.items_size(), 1);
  });
  EXPECT_TRUE(told.empty());
  machine.reset();
  group.loop.RunUntilIdle();
  ASSERT_EQ(told.size(), 5u);
  const auto ok = [](const absl::Status& status) { return status.ok(); };
  EXPECT_EQ(std::count_if(told.begin(), told.end(), ok), 2);
  EXPECT_EQ(std::count_if(told.begin(), told.end(), absl::IsUnavailable), 3);
}

TEST(StateLifetime, AStoreOfANewerProgramIsNotLoaded) {
  EXPECT_TRUE(absl::IsUnimplemented(Late(kCommandVersion + 1).Load().status()));
}

}  // namespace
}  // namespace fastpath::partition::testing
