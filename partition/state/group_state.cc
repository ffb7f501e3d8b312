#include "partition/state/group_state.h"

#include <functional>
#include <memory>
#include <utility>
#include <vector>

namespace fastpath::partition {

namespace {

// Reads a group's rows a page at a time. It keeps itself alive until it has answered.
class Loader : public std::enable_shared_from_this<Loader> {
 public:
  Loader(raft::GroupId group, storage::Engine* engine, bool whole, GotGroupState done)
      : group_(group), engine_(engine), whole_(whole), done_(std::move(done)) {
    loaded_.catalog = Catalog(group);
  }

  void Start() {
    engine_->MultiGet(
        {storage::AppliedKey(group_), storage::GroupKey(group_, storage::GroupRow::kDescriptor),
         storage::GroupKey(group_, storage::GroupRow::kTokens),
         storage::GroupKey(group_, storage::GroupRow::kAnswers),
         storage::GroupKey(group_, storage::GroupRow::kLineage),
         storage::GroupKey(group_, storage::GroupRow::kRaised)},
        [self = shared_from_this()](auto rows) {
          if (self->TriesAgain(rows.status())) {
            return self->engine_->WhenWritable([self] { self->Start(); });
          }
          self->Continue(rows.ok() ? self->TakeHead(*rows) : rows.status());
        });
  }

 private:
  // A group that does not load needs a repair, so one failed read is not enough.
  bool TriesAgain(const absl::Status& read) {
    return absl::IsResourceExhausted(read) ||
           (absl::IsDataLoss(read) && !std::exchange(failed_once_, true));
  }

  absl::Status TakeHead(const std::vector<std::optional<std::string>>& rows) {
    if (!rows[0].has_value()) {
      return absl::NotFoundError("the engine has no such group");
    }
    absl::StatusOr<storage::AppliedRow> applied = storage::DecodeAppliedRow(*rows[0]);
    if (!applied.ok()) {
      return applied.status();
    }
    loaded_.applied = *std::move(applied);
    loaded_.token_generation = GenerationOf(loaded_.applied.stamp);
    loaded_.removals = Removals(loaded_.applied.stamp);
    if (!rows[1].has_value()) {
      return absl::DataLossError("a group without its descriptor row");
    }
    absl::Status restored = loaded_.catalog.RestoreDescriptor(*rows[1]);
    if (restored.ok() && rows[2].has_value()) {
      restored = loaded_.token_count.Restore(*rows[2]);
    }
    if (restored.ok() && rows[3].has_value()) {
      restored = loaded_.answers.Restore(*rows[3]);
    }
    if (restored.ok() && rows[4].has_value()) {
      restored = loaded_.catalog.RestoreLineage(*rows[4]);
    }
    if (restored.ok() && rows[5].has_value()) {
      restored = loaded_.restore_clock.Restore(*rows[5]);
    }
    if (restored.ok()) {
      scans_ = {{GroupRows(storage::GroupRow::kTable),
                 [this](const storage::KeyValue& row) {
                   return loaded_.catalog.RestoreTable(row.second);
                 }},
                {GroupRows(storage::GroupRow::kReign),
                 [this](const storage::KeyValue& row) {
                   return loaded_.reigns.Restore(row.first, row.second);
                 }},
                {GroupRows(storage::GroupRow::kMeta), [this](const storage::KeyValue& row) {
                   std::string_view key = row.first;
                   const size_t prefix = storage::GroupKey(group_, storage::GroupRow::kMeta).size();
                   return loaded_.meta.Restore(key.substr(prefix), row.second);
                 }}};
      if (!loaded_.catalog.buckets().empty) {
        AddScan(storage::KeyKind::kRequest, loaded_.sessions);
        AddScan(storage::KeyKind::kLock, loaded_.locks);
        AddScan(storage::KeyKind::kTransaction, loaded_.transactions);
        AddScan(storage::KeyKind::kOutbox, loaded_.outbox);
        scans_.push_back(
            {GroupRows(storage::GroupRow::kInbox), [this](const storage::KeyValue& row) {
               return loaded_.inbox.Restore(row.first, row.second);
             }});
        scans_.push_back(
            {GroupRows(storage::GroupRow::kTally),
             [this](const storage::KeyValue& row) { return RestoreTally(row, loaded_.tallies); }});
        scans_.push_back(
            {GroupRows(storage::GroupRow::kLinks), [this](const storage::KeyValue& row) {
               return regions::RestoreLinks(row, loaded_.links);
             }});
      }
    }
    if (restored.ok() && !whole_) {
      scans_.resize(1);  // The tables.
    }
    return restored;
  }

  template <typename Table>
  void AddScan(storage::KeyKind kind, Table& table) {
    scans_.push_back(
        {storage::BucketedRange(kind, loaded_.catalog.buckets()),
         [&table](const storage::KeyValue& row) { return table.Restore(row.first, row.second); }});
  }

  storage::KeyRange GroupRows(storage::GroupRow row) const {
    const auto next = static_cast<storage::GroupRow>(static_cast<uint8_t>(row) + 1);
    return {storage::GroupKey(group_, row), storage::GroupKey(group_, next)};
  }

  // Reads the next page. After the last one, or an error, answers instead.
  void Continue(absl::Status status) {
    if (!status.ok()) {
      return done_(std::move(status));
    }
    if (next_scan_ == scans_.size()) {
      return done_(std::move(loaded_));
    }
    engine_->Scan(scans_[next_scan_].range, {}, [self = shared_from_this()](auto page) {
      if (self->TriesAgain(page.status())) {
        return self->engine_->WhenWritable([self] { self->Continue(absl::OkStatus()); });
      }
      self->Continue(page.ok() ? self->TakePage(*page) : page.status());
    });
  }

  absl::Status TakePage(const storage::ScanResult& page) {
    ScanOf& scan = scans_[next_scan_];
    for (const storage::KeyValue& row : page.rows) {
      if (absl::Status restored = scan.restore(row); !restored.ok()) {
        return restored;
      }
    }
    if (page.more && !page.rows.empty()) {
      scan.range.begin = page.rows.back().first + '\0';
    } else {
      ++next_scan_;
    }
    return absl::OkStatus();
  }

  struct ScanOf {
    storage::KeyRange range;
    std::function<absl::Status(const storage::KeyValue&)> restore;
  };

  const raft::GroupId group_;
  storage::Engine* const engine_;
  const bool whole_;
  bool failed_once_ = false;
  GotGroupState done_;
  GroupState loaded_;
  std::vector<ScanOf> scans_;
  size_t next_scan_ = 0;
};

}  // namespace

void LoadGroupState(raft::GroupId group, storage::Engine* engine, GotGroupState done) {
  std::make_shared<Loader>(group, engine, /*whole=*/true, std::move(done))->Start();
}

void LoadGroupCatalog(raft::GroupId group, storage::Engine* engine, GotGroupState done) {
  std::make_shared<Loader>(group, engine, /*whole=*/false, std::move(done))->Start();
}

}  // namespace fastpath::partition
