// Random histories of one key: a real group, beside a model of PostgreSQL and of the pair's daemon.
// Each text names the row that it was saved for, and a counter counts that row's saves. So the
// judge knows none of the rules of partition/changes/drafts.h.
#include <deque>
#include <map>
#include <random>
#include <set>

#include "absl/strings/str_cat.h"
#include "partition/model/row_id.h"
#include "tests/partition/changes/fixture.h"
#include "tests/support/effort.h"

namespace fastpath::partition::testing {
namespace {

constexpr int64_t kFirstCount = 5000;
constexpr int kSteps = 60;

using Events = std::map<std::string, size_t>;

struct PostgresRow {
  std::string id;  // Empty: there is none.
  uint64_t saved = 0;
  model::Item drafts = {};
  int64_t ttl = 0;
};

class RowIdHistory {
 public:
  RowIdHistory(uint64_t seed, Events& seen) : random_(seed), seen_(seen) {
    group_->Run(SettingTheTable());
  }

  void Step() {
    using Action = void (RowIdHistory::*)();
    static constexpr Action kActions[] = {
        &RowIdHistory::Insert,      &RowIdHistory::Delete,       &RowIdHistory::Update,
        &RowIdHistory::Update,      &RowIdHistory::Save,         &RowIdHistory::Save,
        &RowIdHistory::Save,        &RowIdHistory::Follow,       &RowIdHistory::Follow,
        &RowIdHistory::Follow,      &RowIdHistory::Follow,       &RowIdHistory::WriteBehind,
        &RowIdHistory::WriteBehind, &RowIdHistory::SendReceipts, &RowIdHistory::RareStep};
    (this->*kActions[Below(std::size(kActions))])();
    for (const model::Item& each : {group_->Item("a"), RowAsItem()}) {
      const model::Value* id = each.Find(model::kRowAttribute);
      const model::Value* text = each.Find("draft");
      ASSERT_EQ(text == nullptr, id == nullptr);
      ASSERT_TRUE(id == nullptr || text->text().starts_with(id->text() + "#")) << text->text();
    }
  }

  void End() {
    Update();
    for (int round = 0; round < 3; ++round) {
      while (copy_ || next_ < stream_.size()) Follow();
      WriteBehind();
      SendReceipts();
    }
    EXPECT_EQ(OwedOf(*group_->replica).rows_size(), 0);
    const model::Item item = group_->Item("a");
    EXPECT_EQ(item.size() == 0, row_.id.empty());
    for (const auto& [name, value] : RowAsItem()) {
      EXPECT_TRUE(item.Find(name) != nullptr && *item.Find(name) == value) << name;
    }
    for (const auto& [id, text] : last_saves_) EXPECT_TRUE(kept_.contains(text)) << text;
    if (!row_.id.empty() && !set_back_.contains(row_.id)) {
      EXPECT_EQ(*row_.drafts.Find("note"), N(kFirstCount + saves_[row_.id]));
    }
  }

 private:
  struct Change {
    uint64_t position = 0;
    PostgresRow row;
    bool whole = true;
  };

  static command::Command SettingTheTable() {
    command::Command command;
    *command.mutable_set_table()->mutable_table() = TableWithRowIds();
    return command;
  }
  size_t Below(size_t limit) { return random_() % limit; }
  model::Item RowAsItem() const {
    return ItemOf(model::WithRowId(model::EncodeItem(row_.drafts), {row_.id, row_.saved}));
  }

  // --- PostgreSQL
  void Commit(bool whole) { stream_.push_back({++position_, row_, whole}); }
  void Insert() {  // With a row, it is a migration of the drafts' columns.
    const bool migrates = !row_.id.empty();
    row_ = {absl::StrCat("row", ++serial_)};
    row_.drafts = I({{"draft", S(row_.id + "#first")}, {"note", N(kFirstCount)}});
    row_.ttl = static_cast<int64_t>(group_->log.stamp / kMicrosPerSecond) + 5;
    Commit(!migrates || Below(2) == 0);
  }
  void Delete() {
    if (row_.id.empty() || Below(2) == 0) return;
    row_ = {};
    Commit(true);
  }
  void Update() {
    if (row_.id.empty()) return;
    row_.ttl = static_cast<int64_t>(group_->log.stamp / kMicrosPerSecond) + 5;
    Commit(Below(2) == 0);
  }

  // --- a program
  void Save() {
    const std::string id = model::RowIdOf(model::EncodeItem(group_->Item("a"))).row;
    const std::string text = absl::StrCat(id, "#", ++serial_);
    const bool only_count = Below(3) == 0;
    api::UpdateTree update = only_count ? api::UpdateTree() : Set("draft", S(text));
    update.MergeFrom(Add("note", 1));
    const api::Code code = Run(UpdateOf(S("a"), update)).code();
    ++seen_[api::Code_Name(code)];
    ASSERT_EQ(code, id.empty() ? api::NO_ROW : api::OK);
    if (id.empty()) return;
    if (!only_count) last_saves_[id] = text;
    if (!only_count) serials_[text] = serial_;
    ++saves_[id];
  }

  // --- the daemon
  command::Outcome Run(command::Write write) {
    if (Below(4) > 0) return group_->Run(std::move(write));
    const Transaction transaction{.session = group_->log.NextSession(2)};
    command::Outcome outcome = group_->Run(transaction.Begin({std::move(write)}, {1}));
    const api::TransactWriteResult& result = outcome.transact();
    SendReceipts();
    group_->Run(transaction.Decide(result.reasons().empty()));
    if (!result.reasons().empty()) outcome.set_code(result.reasons(0).code());
    for (const api::ProjectResult& each : result.projected()) {
      *outcome.mutable_write()->mutable_missing() = each.missing();
    }
    return outcome;
  }
  void Project(const Change& change, bool copy) {
    const bool gone = change.row.id.empty();
    DraftRow row{.position = change.position, .row = change.row.id, .saved = change.row.saved};
    row.copy = copy;
    row.left_out = !change.whole;
    if (change.whole) row.columns = change.row.drafts;
    if (!gone) row.values = I({{"ttl", N(change.row.ttl)}});
    if (MissingOf(Run(row.Write())).empty() || row_.id != row.row) return;
    ++seen_["reread"];
    row.left_out = false;
    row.reread = true;
    row.saved = row_.saved;
    row.columns = row_.drafts;
    group_->Run(row.Write());
  }
  // A copy waits until the stream has passed its snapshot, and may be later than that.
  void Follow() {
    const bool more = next_ < stream_.size();
    if (copy_ && (!more || Below(3) == 0)) {
      Project(*copy_, /*copy=*/true);
      if (!more || next_ > 0) copy_.reset();
    } else if (more) {
      const Change& change = stream_[next_++];
      Project(change, copy_.has_value() && !change.row.id.empty());
    }
  }
  void WriteBehind() {
    const api::ReadOwedResult page = OwedOf(*group_->replica);
    for (const api::Owed& owed : page.rows()) {
      for (const api::Owed::Ended& ended : owed.ended()) {
        kept_.insert(ItemOf(ended.values()).Find("draft")->text());
        ++seen_["ended"];
      }
      if (!owed.values().empty() && owed.row() == row_.id && owed.saved() > row_.saved) {
        model::Item drafts = ItemOf(owed.values());
        for (const api::Owed::Older& older : owed.older()) {
          if (older.saved() <= row_.saved)
            drafts.Set(older.name(), *row_.drafts.Find(older.name()));
        }
        EXPECT_TRUE(restores_ > 1 || serials_[drafts.Find("draft")->text()] >=
                                         serials_[row_.drafts.Find("draft")->text()])
            << "an older text replaces " << row_.drafts.Find("draft")->text();
        row_.drafts = std::move(drafts);
        row_.saved = owed.saved();
        kept_.insert(row_.drafts.Find("draft")->text());
        Commit(Below(2) == 0);
      }
      if (owed.values().empty() || (owed.row() == row_.id && owed.saved() == row_.saved)) {
        receipts_.push_back(ReceiptOf(K(S("a")), owed.version()));
      }
    }
  }
  void SendReceipts() {
    for (command::Command& receipt : std::exchange(receipts_, {})) group_->Run(std::move(receipt));
  }
  void LoseSlot() {
    stream_.clear();
    next_ = 0;
    copy_ = {++position_, row_};
  }

  // The next change of the row also ends an expiry.
  void RareStep() {
    switch (Below(7)) {
      case 0:
        return LoseSlot();
      case 1:  // The daemon dies, and repeats some changes.
        next_ -= Below(next_ + 1);
        return group_->Restart();
      case 2:
        group_->log.stamp += 10 * kMicrosPerSecond;
        group_->log.Time();
        return void(group_->replica->Apply(group_->log));
      case 3:
        dump_ = row_;
        return void(backup_entries_ = group_->log.entries.size());
      case 4:
        set_back_.insert(dump_.id);
        row_ = dump_;
        ++seen_["PostgreSQL restored"];
        ++restores_;
        return LoseSlot();
      case 5:
        return RestoreFastpath();
      default:
        return;
    }
  }
  // Saves that only Fastpath had are lost with its disks.
  void RestoreFastpath() {
    if (backup_entries_ == 0) return;
    Log log = group_->log;
    log.entries.resize(backup_entries_);
    group_ = std::make_unique<Group>(1);
    group_->log = std::move(log);
    group_->log.Time();
    group_->replica->Apply(group_->log);
    receipts_.clear();
    for (const auto& [id, text] : std::exchange(last_saves_, {})) set_back_.insert(id);
    set_back_.insert(row_.id);
    ++seen_["Fastpath restored"];
    ++restores_;
    LoseSlot();
  }

  std::mt19937_64 random_;
  Events& seen_;
  std::unique_ptr<Group> group_ = std::make_unique<Group>(1);
  PostgresRow row_;
  PostgresRow dump_;
  size_t backup_entries_ = 0;
  uint64_t position_ = 0;
  int serial_ = 0;
  std::deque<Change> stream_;
  size_t next_ = 0;
  std::optional<Change> copy_;
  std::vector<command::Command> receipts_;
  std::map<std::string, std::string> last_saves_;  // By the id of their row, as the next one.
  std::map<std::string, int64_t> saves_;
  std::map<std::string, int> serials_;  // By text.
  int restores_ = 0;
  std::set<std::string> set_back_;  // Ids whose counters a restore may have lowered.
  std::set<std::string> kept_;      // Texts that have reached their row, or the list.
};

TEST(RowIdModel, EachSaveReachesItsOwnRowOrTheList) {
  Events seen;
  for (uint64_t seed = 1; seed <= effort::Amount(1500, 30'000) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RowIdHistory history(seed, seen);
    for (int step = 0; step < kSteps && !HasFailure(); ++step) history.Step();
    history.End();
  }
  for (const char* event :
       {"OK", "NO_ROW", "reread", "ended", "PostgreSQL restored", "Fastpath restored"}) {
    EXPECT_GT(seen[event], 100u) << event;
  }
}

}  // namespace
}  // namespace fastpath::partition::testing
