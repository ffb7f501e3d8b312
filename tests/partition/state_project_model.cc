// Random histories of rows arrive in any order and more than once, between other writes, restarts
// and purges. The items must end as if each change had arrived once and in order.
#include <numeric>

#include "tests/partition/project_fixture.h"

namespace fastpath::partition::testing {
namespace {

constexpr int kChanges = 12;  // Per source.
constexpr uint64_t kSeeds = 300;

// A source's changes of one row. Without large values, each change has the whole row. With them,
// the large value is sent only when it changes, and the row never expires.
class Source {
 public:
  Source(std::string name, std::string prefix, bool large, SimRandom& random)
      : name_(std::move(name)), prefix_(std::move(prefix)), large_(large) {
    for (uint64_t position = 1; position <= kChanges; ++position) {
      changes_.push_back(Change(position, random));
    }
  }

  const std::vector<Row>& changes() const { return changes_; }
  const model::Item& now() const { return now_; }  // Attributes of the row; empty: it is deleted.

 private:
  Row Change(uint64_t position, SimRandom& random) {
    const std::string small = prefix_ + "small", maybe = prefix_ + "maybe",
                      large = prefix_ + "large";
    Row row{.position = position, .owned = {large, maybe, small}, .source = name_};
    if (!now_.empty() && random.OneIn(4)) {
      row.gone = true;
      now_ = {};
      return row;
    }
    const model::Value* known = now_.Find(large);
    const std::optional<model::Value> before =
        known == nullptr ? std::nullopt : std::optional(*known);
    now_ = I({{small, N(static_cast<int64_t>(position))}});
    if (random.OneIn(2)) now_.Set(maybe, N(static_cast<int64_t>(random.Below(5))));
    row.values = now_;
    if (large_ && before.has_value() && random.OneIn(2)) {
      row.left_out = {large};
      now_.Set(large, *before);
    } else if (!random.OneIn(4)) {
      now_.Set(large, S("large" + std::to_string(position)));
      row.values = now_;
    }
    return row;
  }

  const std::string name_;
  const std::string prefix_;
  const bool large_;
  model::Item now_;
  std::vector<Row> changes_;
};

class Telling {
 public:
  explicit Telling(uint64_t seed)
      : random_(seed), replica_(Replica::Bootstrapped(DescriptorOf(1))) {
    log_.SetTable(TableOf(kTable, kSpace));
    log_.version = kCutVersion;
    log_.SetTable(ProjectedTable());
    sources_.emplace_back("first", "a", true, random_);
    if (random_.OneIn(2)) sources_.emplace_back("second", "b", true, random_);
  }

  void TellAll() {
    std::vector<const Row*> rows;
    for (const Source& source : sources_) {
      for (const Row& row : source.changes()) {
        for (uint64_t times = 1 + random_.Below(3); times > 0; --times) rows.push_back(&row);
      }
    }
    for (size_t i = rows.size(); i > 1; --i) std::swap(rows[i - 1], rows[random_.Below(i)]);
    for (const Row* row : rows) {
      if (random_.OneIn(3)) Disturb();
      log_.Append(row->Write());
      if (random_.OneIn(2)) Apply();
    }
    Apply();
  }

  void Expect() {
    model::Item expected;
    for (const Source& source : sources_) {
      for (const auto& [name, value] : source.now()) expected.Set(name, value);
    }
    if (mine_ > 0) expected.Set("mine", N(mine_));
    if (!expected.empty()) expected.Set("pk", S("a"));
    const api::GetResult got = replica_->Get(S("a"), log_.stamp).result;
    EXPECT_EQ(ItemOf(got.item()), expected);
    EXPECT_EQ(got.found(), !expected.empty());
  }
  size_t stale() const { return stale_; }
  size_t filled() const { return filled_; }

 private:
  // Writes attributes that no source owns, and restarts the replica.
  void Disturb() {
    if (random_.OneIn(3)) {
      Apply();
      if (random_.OneIn(2)) replica_->Flush();
      replica_->Crash();
      return;
    }
    log_.Append(UpdateOf(S("a"), Set("mine", N(++mine_))));
  }

  void Apply() {
    const raft::Index before = replica_->machine().applied().index;
    replica_->Apply(log_);
    for (raft::Index index = before + 1; index <= log_.last(); ++index) Count(index);
  }

  void Count(raft::Index index) {
    command::Command command;
    ASSERT_TRUE(command.ParseFromString(*log_.entries[index - 2].payload));
    if (!command.write().has_project()) return;
    const api::Project& project = command.write().project();
    const api::Code code = replica_->outcomes[index].code();
    ASSERT_TRUE(code == api::OK || code == api::STALE) << api::Code_Name(code);
    std::string& newest = newest_[project.source()];
    stale_ += code == api::STALE ? 1 : 0;
    filled_ += code == api::OK && project.position() < newest ? 1 : 0;
    Stamp& cut = cuts_[project.source()];
    const Stamp told = told_.emplace(index, code == api::STALE ? cut : 0).first->second;
    EXPECT_EQ(replica_->outcomes[index].write().cut(), told);
    if (project.position() > newest) cut = project.gone() ? command.stamp() : 0;
    newest = std::max(newest, project.position());
  }

  SimRandom random_;
  std::unique_ptr<Replica> replica_;
  Log log_;
  std::deque<Source> sources_;
  int64_t mine_ = 0;
  std::map<std::string, std::string> newest_;
  std::map<std::string, Stamp> cuts_;
  std::map<raft::Index, Stamp> told_;  // A crash repeats entries, with their first answers.
  size_t stale_ = 0;
  size_t filled_ = 0;  // Older rows that supplied left-out attributes.
};

TEST(StateProjectModel, RowsInAnyOrderEndAsIfTheyHadComeInTurn) {
  size_t stale = 0, filled = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    Telling telling(seed);
    telling.TellAll();
    telling.Expect();
    stale += telling.stale();
    filled += telling.filled();
    if (::testing::Test::HasFailure()) return;
  }
  EXPECT_GT(stale, kSeeds);
  EXPECT_GT(filled, kSeeds / 10) << "no older row was ever needed";
}

// Rows expire and are purged. An expired item stays gone, unless a newer row is still live.
TEST(StateProjectModel, RowsThatExpireEndAsTheNewestSays) {
  size_t expired = 0, purged = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    SimRandom random(seed);
    auto replica = Replica::Bootstrapped(DescriptorOf(1));
    Log log;
    log.SetTable(TableOf(kTable, kSpace));
    log.SetTable(ProjectedTable());
    std::vector<uint64_t> expiries;
    std::vector<size_t> order(kChanges);
    for (int i = 0; i < kChanges; ++i) expiries.push_back(kStartSeconds + 1 + random.Below(40));
    std::iota(order.begin(), order.end(), 0);
    for (size_t i = order.size(); i > 1; --i) std::swap(order[i - 1], order[random.Below(i)]);
    size_t newest = 0;
    for (const size_t change : order) {
      newest = std::max(newest, change);
      log.Append(Row{.position = change + 1,
                     .values = I({{"n", N(static_cast<int64_t>(change))},
                                  {"ttl", N(static_cast<int64_t>(expiries[change]))}}),
                     .owned = {"n", "ttl"}}
                     .Write());
      log.stamp += random.Below(5 * kMicrosPerSecond);
      if (random.OneIn(2)) {
        std::vector<std::pair<std::string, uint64_t>> items;
        for (const uint64_t expiry : expiries) {
          items.emplace_back(DataKeyOf(kSpace, S("a")), expiry);
        }
        log.Purge(items);
        purged += replica->Apply(log).purged();
      }
      log.Time();
      replica->Apply(log);
      const bool lives = expiries[newest] * kMicrosPerSecond > log.stamp;
      expired += lives ? 0 : 1;
      const api::GetResult got = replica->Get(S("a"), log.stamp).result;
      ASSERT_EQ(got.found(), lives);
      if (lives) {
        ASSERT_EQ(*ItemOf(got.item()).Find("n"), N(static_cast<int64_t>(newest)));
      }
    }
  }
  EXPECT_GT(expired, kSeeds);
  EXPECT_GT(purged, kSeeds / 2);
}

// Two equal logs, but in one of them no leader ever removes a superfluous fence.
class Twins {
 public:
  explicit Twins(uint64_t seed) : random_(seed) {
    command::Command command;
    *command.mutable_set_table()->mutable_table() = ProjectedTable();
    Append(command);
    for (uint64_t last = 1; last <= 30; ++last) {
      for (int i = 0; i < 2; ++i) Next(1 + random_.Below(last));
    }
  }
  const Log& swept() const { return swept_; }
  const Log& kept() const { return kept_; }

 private:
  void Append(const command::Command& command) {
    swept_.Append(command);
    kept_.Append(command);
  }

  void Next(uint64_t position) {
    command::Command command;
    if (random_.OneIn(8)) {
      command.mutable_raise_floor()->set_space(kSpace);
      command.mutable_raise_floor()->set_source("orders");
      command.mutable_raise_floor()->set_position(At(position));
      return Append(command);
    }
    if (random_.OneIn(4)) {
      command.mutable_drop_fences()->set_space(kSpace);
      for (const char* key : {"a", "b", "c"}) {
        command.mutable_drop_fences()->add_keys(FenceKeyOf(key));
      }
      swept_.Append(command);
      kept_.Time();
      return;
    }
    Row row{.position = position, .gone = random_.OneIn(2)};
    row.key = std::string(1, static_cast<char>('a' + random_.Below(3)));
    if (!row.gone) row.values = I({{"n", N(static_cast<int64_t>(position))}});
    if (!row.gone && random_.OneIn(2)) row.left_out = {"text"};
    *command.mutable_write() = row.Write();
    command.mutable_write()->set_space(kSpace);
    *command.mutable_write()->mutable_session() = swept_.NextSession();
    Append(command);
  }

  SimRandom random_;
  Log swept_, kept_;
};

TEST(StateProjectModel, NoAnswerDependsOnWhenAFenceIsRemoved) {
  std::map<api::Code, size_t> codes;
  size_t removed = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    const Twins twins(seed);
    auto one = Replica::Bootstrapped(DescriptorOf(1));
    auto other = Replica::Bootstrapped(DescriptorOf(1));
    one->Apply(twins.swept());
    other->Apply(twins.kept());
    ASSERT_EQ(one->outcomes.size(), other->outcomes.size());
    for (const auto& [index, outcome] : one->outcomes) {
      ASSERT_EQ(outcome.SerializeAsString(), other->outcomes[index].SerializeAsString()) << index;
      ++codes[outcome.code()];
    }
    const storage::KeyRange items = one->machine().DataRange(kSpace);
    ASSERT_EQ(one->Rows(items), other->Rows(items));
    const storage::KeyRange fences = one->machine().DataRange(kFenceSpace);
    removed += other->Rows(fences).size() - one->Rows(fences).size();
  }
  EXPECT_GT(codes[api::STALE], kSeeds);
  EXPECT_GT(codes[api::TOO_OLD], kSeeds);
  EXPECT_GT(removed, 0u);
}

}  // namespace
}  // namespace fastpath::partition::testing
