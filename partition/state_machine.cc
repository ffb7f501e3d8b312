#include "partition/state_machine.h"

#include <utility>

#include "partition/apply/applier.h"
#include "partition/read/changes.h"
#include "partition/read/holders.h"
#include "partition/read/items.h"
#include "partition/read/ranges.h"
#include "partition/read/states.h"
#include "partition/read/table_sizes.h"
#include "partition/read/verify_index.h"
#include "partition/rows/require.h"
#include "partition/state/admission.h"
#include "partition/state/group_state.h"
#include "partition/state/merge_admission.h"
#include "partition/vectors/search.h"

namespace fastpath::partition {

namespace {

// Owns a group's state, and passes each call to the part that does the work.
class Machine final : public StateMachine {
 public:
  Machine(GroupState state, storage::Engine* engine, ApplyListeners listeners)
      : engine_(engine), listeners_(std::move(listeners)), state_(std::move(state)) {}

  void Apply(std::vector<raft::Entry> entries,
             absl::AnyInvocable<void(absl::Status)> done) override {
    applier_.Apply(std::move(entries), std::move(done));
  }
  void Resume(bool skip) override { applier_.Resume(skip); }
  const storage::AppliedRow& applied() const override { return state_.applied; }

  std::optional<Refusal> Admit(const api::WriteRequest& request, command::Write* out) override {
    return AdmitWrite(state_.catalog, request, out);
  }
  std::optional<Refusal> AdmitTransact(const api::TransactWriteRequest& request,
                                       AdmittedTransact* out) override {
    return partition::AdmitTransact(state_.catalog, request, out);
  }
  uint32_t version() const override { return state_.catalog.version(); }

  void Get(const api::GetRequest& request, ReadPoint at,
           absl::AnyInvocable<void(absl::StatusOr<GetAnswer>)> done) override {
    items_.Get(request, at.now, std::move(done));
  }
  std::string RowKeyOf(const api::GetRequest& request) const override {
    return items_.RowKeyOf(request);
  }
  bool GetAtOnce(const api::GetRequest& request, const std::string& row_key, ReadPoint at,
                 api::GetResult& result) override {
    return items_.GetAtOnce(request, row_key, at.now, result);
  }
  void Observe(const api::TransactGetRequest& request, ReadPoint at,
               absl::AnyInvocable<void(absl::StatusOr<ObserveAnswer>)> done) override {
    items_.Observe(request, at.now, std::move(done));
  }
  void Query(const api::QueryRequest& request, ReadPoint at, GotPage done) override {
    if (request.has_nearest()) {
      return SearchVectors(state_, engine_, vectors_, request, at.now,
                           at.reach != nullptr ? *at.reach : IndexReach(), std::move(done));
    }
    ReadQuery(state_, engine_, request, at.now, at.reach, std::move(done));
  }
  void Scan(const api::ScanRequest& request, ReadPoint at, GotPage done) override {
    ReadScan(state_, engine_, request, at.now, at.reach, std::move(done));
  }
  void Export(const api::ExportRequest& request, ReadPoint at,
              absl::AnyInvocable<void(absl::StatusOr<ExportAnswer>)> done) override {
    ReadExport(state_, engine_, request, at.now, std::move(done));
  }
  void TableSize(const api::TableSizeRequest& request, ReadPoint at,
                 absl::AnyInvocable<void(absl::StatusOr<TableSizeAnswer>)> done) override {
    sizes_.Estimate(request, at.now, std::move(done));
  }
  void VerifyIndex(const api::VerifyIndexRequest& request, GotVerified done,
                   const IndexReach* reach) override {
    VerifyIndexPage(state_.catalog, engine_, request, reach, std::move(done));
  }

  void ReadStream(const api::ReadStreamRequest& request, GotStream done) override {
    ReadStreamPage(state_, engine_, request, std::move(done));
  }
  void ReadOwed(const api::ReadOwedRequest& request, GotOwed done) override {
    ReadOwedPage(state_, engine_, request, std::move(done));
  }
  const Outbox& outbox() const override { return state_.outbox; }
  const Tallies& tallies() const override { return state_.tallies; }
  const api::Table* FindOwner(storage::SpaceId space) const override {
    return state_.catalog.FindOwner(space);
  }

  const command::Links& links(storage::SpaceId table) const override {
    return regions::LinksOf(state_.links, table);
  }
  std::optional<Refusal> AdmitMerge(const command::Merge& merge) const override {
    std::vector<std::string> keys;
    return CheckMerge(state_, merge, &keys);
  }
  void ReadStates(const api::ReadStatesRequest& request, GotStates done) override {
    ReadStatesPage(state_, engine_, request, std::move(done));
  }

  Holders HoldersOf(const api::GetRequest& request, Stamp now) const override {
    return FindHolders(state_, request, now);
  }
  Holders HoldersOf(const api::TransactGetRequest& request, Stamp now) const override {
    return FindHolders(state_, request, now);
  }
  Holders HoldersOf(const api::QueryRequest& request, Stamp now, std::string* from) const override {
    return FindHolders(state_, request, now, from);
  }
  Holders HoldersOf(const api::ScanRequest& request, Stamp now, std::string* from) const override {
    return FindHolders(state_, request, now, from);
  }
  Holders HoldersSince(Stamp stamp, const std::string& after) const override {
    return FindHoldersSince(state_, stamp, after);
  }
  bool HeldSince(storage::SpaceId space, Stamp stamp) const override {
    return TableHeldSince(state_, space, stamp);
  }
  const TransactRecord* FindTransact(const std::string& id) const override {
    return state_.transactions.Find(id);
  }
  const absl::btree_map<std::string, TransactRecord>& transacts() const override {
    return state_.transactions.records();
  }
  const TransactToken* FindToken(const std::string& token) const override {
    return state_.transactions.FindToken(token, 0);
  }
  bool IsNew(const api::Session& session) const override {
    const SessionTable::Verdict verdict = state_.sessions.Judge(
        session, state_.applied.stamp, version(), state_.catalog.ShareAt(version()));
    return verdict == SessionTable::Verdict::kExecute || verdict == SessionTable::Verdict::kFull ||
           verdict == SessionTable::Verdict::kNoRoomForItems;
  }

  Stamp answers_expiry() const override { return state_.answers.expiry(); }

  const api::Table* FindTable(std::string_view name) const override {
    return state_.catalog.FindTable(name);
  }
  const std::vector<api::Table>& tables() const override { return state_.catalog.tables(); }
  storage::BucketRange buckets() const override { return state_.catalog.buckets(); }
  const TimeShifts& shifts() const override { return state_.catalog.shifts(); }
  std::vector<storage::KeyRange> ranges() const override { return state_.catalog.ranges(); }
  std::vector<storage::SpaceId> spaces() const override { return state_.catalog.spaces(); }
  storage::KeyRange DataRange(storage::SpaceId space) const override {
    return state_.catalog.DataRange(space);
  }
  api::GroupDescriptor descriptor() const override {
    return state_.catalog.Descriptor(state_.applied.configuration);
  }
  bool splitting() const override { return applier_.before_split() != nullptr; }
  const api::Map& map() const override { return state_.meta.map(); }
  const PlacementRows& placement() const override { return state_.meta.placement(); }
  const Memos& memos() const override { return state_.meta.memos(); }
  const MetaAccess& access() const override { return state_.meta.access(); }
  const api::TagList& tags(storage::SpaceId space) const override {
    return state_.meta.tags(space);
  }

  SnapshotPoint Pin() override {
    return {{state_.applied.index, state_.applied.term, state_.applied.configuration},
            splitting() ? applier_.before_split() : engine_->Pin(),
            state_.catalog.ranges()};
  }
  const GroupState& state() const override { return state_; }

 private:
  storage::Engine* const engine_;
  const ApplyListeners listeners_;
  GroupState state_;
  VectorCache vectors_{engine_};
  Applier applier_{&state_, engine_, &vectors_, &listeners_};
  ItemReads items_{&state_, engine_};
  TableSizes sizes_{&state_, engine_};
};

}  // namespace

void StateMachine::Load(
    raft::GroupId group, storage::Engine* engine, ApplyListeners listeners,
    absl::AnyInvocable<void(absl::StatusOr<std::unique_ptr<StateMachine>>)> done) {
  LoadGroupState(group, engine,
                 [engine, listeners = std::move(listeners),
                  done = std::move(done)](absl::StatusOr<GroupState> state) mutable {
                   if (!state.ok()) return done(state.status());
                   done(std::make_unique<Machine>(*std::move(state), engine, std::move(listeners)));
                 });
}

void BootstrapGroup(const api::GroupDescriptor& descriptor, Stamp stamp, storage::WriteBatch& batch,
                    uint32_t version) {
  Require(descriptor.epoch() > 0, "epochs start at 1");
  Catalog(descriptor, version).PutDescriptor(batch);
  storage::AppliedRow applied;
  applied.index = kBirthIndex;
  applied.term = kBirthTerm;
  applied.stamp = stamp;
  applied.configuration = ConfigurationOf(descriptor);
  batch.Put(storage::AppliedKey(descriptor.group()), storage::EncodeAppliedRow(applied));
}

void BootstrapMeta(const api::Map& map, Stamp stamp, storage::WriteBatch& batch, uint32_t version) {
  api::Map first = map;
  first.set_version(1);
  Meta(first).PutAll(batch);
  for (const api::GroupDescriptor& group : map.groups()) {
    if (group.group() == raft::kMetaGroup) {
      BootstrapGroup(group, stamp, batch, version);
      return;
    }
  }
  Require(false, "the first map holds the meta group");
}

}  // namespace fastpath::partition
