// For the tests of archives: a store that fails on order, and a calm cluster with an archiver.
//
// Threads: one.
#pragma once

#include <gmock/gmock.h>

#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/tools/backup/archive/archiver.h"
#include "client/tools/backup/archive/damage.h"
#include "client/tools/backup/archive/deletion.h"
#include "client/tools/backup/archive/files.h"
#include "client/tools/backup/archive/past.h"
#include "client/tools/backup/archive/place.h"
#include "client/tools/backup/encrypted_store.h"
#include "tests/sim/backup/site.h"
#include "tests/sim/journal_check.h"

namespace fastpath::sim {

// The disk with faults. It fails the test if a state or a file of changes gets other contents.
class WatchedStore final : public backup::StoreLayer {
 public:
  enum Fate { kWorks, kFails, kLosesAnswer };
  WatchedStore() : StoreLayer(backup::DiskStore()) {}

  std::unique_ptr<backup::WriteBatch> NewBatch(const backup::FilePath& root) override {
    return std::make_unique<Batch>(*this, root);
  }
  absl::StatusOr<std::vector<backup::FolderEntry>> List(const backup::FilePath& folder,
                                                        const std::string& begin) override {
    if (fate("list", folder) != kWorks) return Outage();
    return StoreLayer::List(folder, begin);
  }
  absl::StatusOr<std::unique_ptr<backup::FileSource>> Open(const backup::FilePath& name) override {
    if (absl::Status refused = refusal(name); !refused.ok()) return refused;
    read_bytes += Stat(name).value_or(backup::FolderEntry()).bytes;
    return StoreLayer::Open(name);
  }
  absl::StatusOr<std::string> ReadHead(const backup::FilePath& name, size_t bytes) override {
    if (absl::Status refused = refusal(name); !refused.ok()) return refused;
    read_bytes += bytes;
    return StoreLayer::ReadHead(name, bytes);
  }
  absl::Status Probe(const backup::FilePath& name) override {
    return ReadHead(name, backup::kProbeBytes).status();
  }
  absl::Status RemoveAll(const backup::FilePath& name) override {
    return Do(fate("remove", name), [&] { return StoreLayer::RemoveAll(name); });
  }

  // Runs before each "write", "list" and "remove". A write names its batch's folder.
  std::function<Fate(const std::string& verb, const backup::FilePath& name)> fate =
      [](const std::string&, const backup::FilePath&) { return kWorks; };
  // Runs before each reading.
  std::function<absl::Status(const backup::FilePath& name)> refusal = [](const backup::FilePath&) {
    return absl::OkStatus();
  };
  uint64_t read_bytes = 0;

 private:
  class Batch final : public backup::WriteBatch {
   public:
    Batch(WatchedStore& store, const backup::FilePath& root)
        : store_(store), root_(root), below_(backup::DiskStore()->NewBatch(root)) {}
    absl::StatusOr<std::unique_ptr<backup::FileSink>> Create(
        const backup::FilePath& name) override {
      names_.push_back(name);
      return below_->Create(name);
    }
    absl::Status Sync() override {
      return Do(store_.fate("write", root_), [&] {
        absl::Status synced = below_->Sync();
        for (const backup::FilePath& name : std::exchange(names_, {})) {
          if (synced.ok()) store_.NoteWritten(name);
        }
        return synced;
      });
    }

   private:
    WatchedStore& store_;
    const backup::FilePath root_;
    const std::unique_ptr<backup::WriteBatch> below_;
    std::vector<backup::FilePath> names_;
  };

  static absl::Status Outage() { return absl::UnavailableError("the store does not answer"); }
  static absl::Status Do(Fate fate, const std::function<absl::Status()>& work) {
    const absl::Status status = fate == kFails ? Outage() : work();
    return fate == kLosesAnswer ? Outage() : status;
  }
  void NoteWritten(const backup::FilePath& name) {
    if (name.extension() != ".gz" && !backup::IsStateName(name.filename().native())) return;
    // A resumed backup writes its unlisted files anew.
    if (name.string().find("/backups") != std::string::npos) return;
    const std::string contents = backup::ReadSmallFile(name).value();
    if (contents.starts_with("FPCRYPT")) return;  // Each try has another salt.
    EXPECT_TRUE(written_.emplace(name, contents).first->second == contents) << name;
  }

  std::map<backup::FilePath, std::string> written_;
};

inline uint64_t WallSecondOf(Site& site) { return static_cast<uint64_t>(site.Wall() / kSecond); }

// A node trims its journals and streams to this size.
inline Scenario WithJournalsOf(uint64_t bytes) {
  Scenario scenario = Roomy(1);
  scenario.stream_bytes = bytes;
  return scenario;
}

// The table `things` has a window of one day.
class ArchiveSite : public ::testing::Test {
 protected:
  explicit ArchiveSite(const Scenario& scenario = Roomy(1)) : site(scenario) {
    SwitchOn();
    options.save_every = 2 * kSecond;
    options.saved = [this](const backup::ArchiveState& saved) { state = saved; };
    options.deletion_begun = [this] { return deleting; };
    options.remark = [this](const std::string& text) { remarks += text + "\n"; };
    options.warn = [this](const std::vector<std::string>& now) { warnings = now; };
  }

  void SwitchOn() {
    EXPECT_TRUE(Ok(SetRecoveryDays(site.simulation, kTable, 1)));
    table = site.Describe(kTable, 0).value();
  }
  std::unique_ptr<backup::Archiver> NewArchiver() {
    return std::make_unique<backup::Archiver>(site, folder, table, ++fence, options);
  }
  // Starts an archiver, and waits until the present can be restored.
  void Start() {
    archiver = NewArchiver();
    StepUntil([&] { return backup::WindowOf(state).has_value(); });
  }
  void StepUntil(const std::function<bool()>& done) {
    const Micros end = site.Monotonic() + 300 * kSecond;
    absl::Status last;
    while (!done()) {
      ASSERT_FALSE(archiver->ended()) << last;
      ASSERT_LT(site.Monotonic(), end) << last << "\n" << remarks << state.DebugString();
      last = archiver->Step();
    }
  }
  void StepFor(Micros time) {
    const Micros end = site.Monotonic() + time;
    StepUntil([&] { return site.Monotonic() >= end; });
  }
  // As a node does, it replaces an archiver that ends. Returns the outcome of the last step.
  absl::Status WorkFor(Micros time) {
    absl::Status last;
    for (const Micros end = site.Monotonic() + time; site.Monotonic() < end;) {
      if (archiver == nullptr || archiver->ended()) archiver = NewArchiver();
      last = archiver->Step();
    }
    return last;
  }
  // As if its node had just started.
  void RestartArchiver() {
    archiver.reset();
    options.start = {17 * kSecond, site.Monotonic() + 17 * kSecond, /*had_journals=*/true};
  }
  absl::Status Sweep() { return backup::SweepArchives(site, folder, swept); }
  backup::PlaceView Place() {
    return backup::ReadPlace(site, site.LeadersMap(0)->cluster_id(), backup::kAllAnchors).value();
  }
  void AddRunningHours(uint64_t hours) {
    const auto add = [&](auto& place) { place.set_running_s(place.running_s() + hours * 3600); };
    ASSERT_EQ(backup::ChangePlace(site, add).status(), absl::OkStatus());
  }
  void AskForBase() {
    const auto ask = [](auto& anchor) { anchor.set_bases_asked(anchor.bases_asked() + 1); };
    ASSERT_EQ(backup::ChangeAnchor(site, Place(), table, ask).status(), absl::OkStatus());
  }
  uint64_t Latest() const { return backup::WindowOf(state).value_or(backup::TimeSpan()).until_s; }
  void CatchUp() {
    const uint64_t now_s = WallSecondOf(site);
    StepUntil([&] { return Latest() >= now_s; });
  }

  void Must(api::Request request, Target target = Target::Key()) {
    const api::Reply reply = site.Ask(std::move(request), target);
    EXPECT_EQ(reply.code(), api::OK) << reply.message();
  }
  void PutUntil(const std::string& key, uint64_t expiry_s) {
    Must(In(kTable, PutExpiring(key, static_cast<int64_t>(expiry_s))));
  }
  void RepairTime() { Must(RequestOf("cluster { repair_time {} }"), Target::Group(0)); }
  void DeleteTheTable() {
    Must(Dropping(kTable), Target::Group(0));
    deleting = true;
  }
  void GiveUpLastWrites() {
    api::Request request;
    request.set_table_space(table.space());
    request.mutable_update_table()->set_name(kTable);
    request.mutable_update_table()->set_recovery_days(0);
    Must(request, Target::Group(0));
  }
  void AwaitDeletion() {
    const auto gone = [&] { return absl::IsNotFound(site.Describe(kTable, 0).status()); };
    for (int tenths = 0; tenths < 1300 && !gone(); ++tenths) site.simulation.RunFor(kSecond / 10);
    EXPECT_TRUE(gone());
  }
  absl::Status StepToTheEnd() {
    absl::Status last;
    for (int steps = 0; steps < 100 && !archiver->ended(); ++steps) last = archiver->Step();
    return last;
  }
  // Overwrites, creates and deletes some items.
  void Churn() {
    for (int i = 0; i < 6; ++i) {
      const std::string key = "key" + std::to_string(site.Random() % 20);
      Must(site.Random() % 4 == 0 ? Delete(key) : Put(key, std::to_string(++writes)));
    }
  }
  // Remembers the table's items, and returns a second at which it had them.
  uint64_t Mark() {
    const uint64_t at_s = WallSecondOf(site) + 2;
    site.simulation.RunFor(static_cast<Micros>(at_s) * kSecond + kSecond / 5 - site.Wall());
    marks[at_s] = site.ItemsOf(kTable);
    return at_s;
  }
  uint64_t ChurnAndMark() {
    Churn();
    return Mark();
  }

  // The same, and then that second is archived.
  uint64_t ChurnAndArchive() {
    const uint64_t at_s = ChurnAndMark();
    CatchUp();
    return at_s;
  }
  uint64_t StartWithPast() {
    Start();
    return ChurnAndArchive();
  }

  backup::Location path() const {
    return folder / backup::kArchivesFolder / backup::ArchiveId(state.cluster_id(), table);
  }
  backup::Archive Read() const { return backup::ReadArchive(path()).value(); }
  absl::StatusOr<ItemsByKey> ItemsAt(uint64_t at_s) const { return ItemsIn(Read(), at_s); }
  static absl::StatusOr<ItemsByKey> ItemsIn(const backup::Archive& archive, uint64_t at_s) {
    ItemsByKey items;
    const absl::Status status = backup::ReadItemsAt(archive, at_s, [&](const std::string& item) {
      EXPECT_TRUE(items.emplace(model::DecodeItem(item)->Find("k")->text(), item).second);
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
    return items;
  }
  void ExpectMarks() const {
    EXPECT_FALSE(marks.empty());
    for (const auto& [at_s, items] : marks) {
      const absl::StatusOr<ItemsByKey> found = ItemsAt(at_s);
      ASSERT_EQ(found.status(), absl::OkStatus());
      EXPECT_EQ(*found, items) << backup::SecondText(at_s);
    }
  }
  void ExpectWhole() const {
    EXPECT_EQ(state.gaps(), 0u);
    ExpectMarks();
  }
  int Bases() const { return state.stretches(0).bases_size(); }
  absl::Status RestoreInto(Site& target, const std::string& name, uint64_t at_s,
                           const backup::RestoreOptions& how = {}) const {
    const absl::StatusOr<backup::Archive> archive = backup::ReadArchive(path());
    if (!archive.ok()) return archive.status();
    api::Table wanted = backup::PlainCopy(archive->table());
    wanted.set_name(name);
    return backup::RestoreAt(target, {{*archive, wanted}}, at_s, how);
  }
  std::set<backup::FilePath> FilesIn(const char* part) const {
    std::set<backup::FilePath> files;
    std::error_code none;
    for (const auto& entry :
         std::filesystem::recursive_directory_iterator(path().name() / part, none)) {
      if (entry.is_regular_file()) files.insert(entry.path());
    }
    return files;
  }

  backup::Location UnderKey(char secret) const {
    const backup::MasterKey key{"first", std::string(backup::kMasterKeyBytes, secret)};
    return backup::WithEncryption({site.folder, store},
                                  {.keys = std::make_shared<const backup::MasterKeys>(key)});
  }

  // The whole cluster is switched off, and starts with clocks that are so far ahead of the truth.
  void RestartWithClocks(Micros offset) {
    site.simulation.cluster().RestartWithClocks(site.wall_offset = offset);
    site.simulation.RunFor(8 * kSecond);
    site.ItemsOf(kTable);  // A write on a dead connection would end as unknown.
  }
  void LetHoursPass(int hours) {
    RestartWithClocks(site.wall_offset + hours * 3600 * kSecond);
    AddRunningHours(hours);
  }

  Site site;
  const std::shared_ptr<WatchedStore> store = std::make_shared<WatchedStore>();
  backup::Location folder{site.folder, store};
  api::Table table;
  backup::ArchiverOptions options;
  uint64_t fence = 0;
  std::unique_ptr<backup::Archiver> archiver;
  backup::ArchiveState state;  // The last one that an archiver has reported.
  std::string remarks;
  std::vector<std::string> warnings;
  backup::SweepNews swept;
  std::map<uint64_t, ItemsByKey> marks;
  int writes = 0;
  bool deleting = false;
};

}  // namespace fastpath::sim
