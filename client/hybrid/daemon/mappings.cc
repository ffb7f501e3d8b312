#include "client/hybrid/daemon/mappings.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/seeks.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/mapping/owners.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/targets.h"

namespace fastpath::hybrid {

using State = MappingRecord::State;

namespace {

constexpr std::chrono::seconds kRefreshEvery{1};

// A column cannot be bound if its type was created after the types were last read.
bool MayBeNewType(const absl::Status& status) { return absl::IsFailedPrecondition(status); }

std::vector<Column> KeyOf(const Relation& relation) {
  std::vector<Column> key = relation.columns;
  std::erase_if(key, [](const Column& column) { return !column.key; });
  return key;
}

}  // namespace

bool NeedsCopy(const std::optional<MappingRecord>& record, uint32_t generation,
               const std::string& shape) {
  return !record || record->state == State::kStopped || record->generation != generation ||
         record->shape != shape;
}

std::vector<std::string> FilesOf(const std::vector<Partition>& partitions) {
  std::vector<std::string> files;
  for (const Partition& partition : partitions) files.push_back(partition.file);
  return files;
}

bool MissedRows(const std::vector<std::string>& before, const std::vector<Partition>& now) {
  const std::vector<std::string> files = FilesOf(now);
  const std::set<std::string> then(before.begin(), before.end());
  const std::set<std::string> there(files.begin(), files.end());
  if (!std::includes(there.begin(), there.end(), then.begin(), then.end())) return true;
  return std::any_of(now.begin(), now.end(), [&](const Partition& partition) {
    return !partition.told && !then.contains(partition.file);
  });
}

bool Renamed(const std::vector<std::string>& before, const std::vector<std::string>& now) {
  const auto number = [](const std::string& label) { return label.substr(0, label.find(':') + 1); };
  return std::any_of(before.begin(), before.end(), [&](const std::string& old) {
    return std::any_of(now.begin(), now.end(), [&](const std::string& label) {
      return label != old && number(label) == number(old);
    });
  });
}

bool CopiedAfter(const MappingRecord& record, Lsn at) {
  return record.begun > at || (record.state == State::kFilling && record.begun == 0);
}

Mappings::Mappings(const PairConfig& config, Modes modes, const PostgresOptions& postgres,
                   client::Client& client, Records& records, WaitRoom& waiting)
    : config_(config),
      modes_(std::move(modes)),
      postgres_(postgres),
      client_(client),
      records_(records),
      waiting_(waiting) {
  const PairConfig projected = ProjectedPart(config, modes_);
  for (const Mapping& mapping : projected.mappings) entries_.push_back({mapping});
  for (const Mapping& mapping : config.mappings) {
    if (FastpathLeads(modes_.Of(mapping.name).mode)) waiting_.Release(mapping.name);
  }
}

Mappings::Entry& Mappings::Find(const std::string& name) {
  return *std::find_if(entries_.begin(), entries_.end(),
                       [&](const Entry& entry) { return entry.mapping.name == name; });
}

// -------------------------------------------------------------------- the start

void Mappings::Unbind(Entry& entry, const absl::Status& problem) {
  entry.bound = nullptr;
  entry.rules.reset();
  entry.problem = Words(problem);
  spdlog::error("mapping_stopped mapping={} reason=\"{}\"", entry.mapping.name, entry.problem);
}

absl::StatusOr<std::vector<SourceTable>> Mappings::ReadSourceLocked(Postgres& postgres,
                                                                    Entry& entry) {
  entry.bound = nullptr;
  absl::StatusOr<MappingSource> source = ReadSource(postgres, entry.mapping);
  if (!source.ok() && !absl::IsFailedPrecondition(source.status())) return source.status();
  const absl::StatusOr<BoundMapping> bound =
      source.ok() ? hybrid::Bind(entry.mapping, source->rows.relation, types_) : source.status();
  if (!bound.ok()) {
    Unbind(entry, bound.status());
    return std::vector<SourceTable>();
  }
  entry.plan = source->plan;
  entry.bound = std::make_shared<Binding>(Binding{*bound, source->rows.relation, entry.plan});
  entry.rules = *bound;
  entry.partitions = source->rows.partitions;
  entry.labels = source->rows.labels;
  entry.record.expected = source->rows.rows;
  return std::move(source->tables);
}

absl::StatusOr<std::vector<SourceTable>> Mappings::ReadTables(Postgres& postgres) {
  std::lock_guard lock(mutex_);
  absl::StatusOr<TypeTable> types = ReadTypes(postgres);
  if (!types.ok()) return types.status();
  types_ = *std::move(types);
  std::map<std::string, SourceTable> tables;
  for (Entry& entry : entries_) {
    absl::StatusOr<std::vector<SourceTable>> read = ReadSourceLocked(postgres, entry);
    if (!read.ok()) return read.status();
    for (SourceTable& table : *read) tables.emplace(table.QuotedName(), std::move(table));
  }
  if (tables.empty() && !FastpathLeadsAny()) {
    return absl::FailedPreconditionError(
        entries_.empty() ? "the mapping file has no [[mapping]]"
                         : absl::StrCat("no mapping can run: ", entries_.front().problem));
  }
  std::vector<SourceTable> list;
  for (auto& [name, table] : tables) list.push_back(std::move(table));
  return list;
}

absl::Status Mappings::CheckModes() const {
  const absl::StatusOr<Modes> now = ReadModes(client_, records_.pair());
  if (!now.ok() || SameProjectedPart(config_, modes_, *now)) return now.status();
  return absl::AbortedError("the modes have changed");
}

absl::Status Mappings::PrepareTargets() {
  std::map<std::string, std::vector<Entry*>> targets;
  for (Entry& entry : entries_) {
    if (entry.bound != nullptr) targets[entry.mapping.into].push_back(&entry);
  }
  const auto known = client_.ListTables().Wait();
  if (!known.ok()) return ToStatus(known.failure(), "list the tables");
  absl::Status problem;
  size_t stopped = 0;
  for (const auto& [table, entries] : targets) {
    std::vector<BindingPtr> mappings;
    std::vector<const BoundMapping*> rules;
    for (const Entry* entry : entries) {
      mappings.push_back(entry->bound);
      rules.push_back(&*entry->rules);
    }
    absl::Status status = CheckOwners(rules);
    if (status.ok())
      status = PrepareTarget(client_, mappings, *known,
                             [this](const api::Table&) { return CheckModes(); });
    if (status.ok()) continue;
    if (!absl::IsFailedPrecondition(status)) return status;
    problem = status;
    ++stopped;
    for (Entry* entry : entries) Unbind(*entry, status);
  }
  const auto ready = client_.ListTables().Wait();
  if (!ready.ok()) return ToStatus(ready.failure(), "list the tables");
  for (const api::Table& table : *ready) {
    const auto target = targets.find(table.name());
    if (target == targets.end()) continue;
    for (Entry* entry : target->second) entry->space = table.space();
  }
  return stopped < targets.size() || FastpathLeadsAny() ? absl::OkStatus() : problem;
}

absl::Status Mappings::Begin(uint32_t generation, Lsn now) {
  std::lock_guard lock(mutex_);
  generation_ = generation;
  if (absl::Status status = PrepareTargets(); !status.ok()) return status;
  if (absl::Status status = StopForgotten(); !status.ok()) return status;
  const auto records = ReadRecords();
  if (!records.ok()) return records.status();
  for (size_t i = 0; i < entries_.size(); ++i) {
    Entry& entry = entries_[i];
    const std::optional<MappingRecord>& record = (*records)[i];
    const uint64_t expected = entry.record.expected;
    if (record) entry.record = *record;
    if (entry.bound == nullptr) {
      absl::Status status = StopLocked(entry, entry.problem);
      if (!status.ok()) return status;
      TellWaiting(entry);
      continue;
    }
    entry.bound = WithRetired(entry, *entry.rules, entry.bound->relation);
    std::string shape = Shape(entry.mapping, entry.bound->relation);
    const bool copy = NeedsCopy(record, generation, shape) ||
                      MissedRows(entry.record.partitions, entry.partitions) ||
                      Renamed(entry.record.labels, entry.labels) ||
                      (entry.record.space != 0 && entry.record.space != entry.space);
    if (copy) entry.record.expected = expected;
    absl::Status status = copy ? BeginAnewLocked(entry, std::move(shape), now) : KeepLocked(entry);
    if (!status.ok()) return status;
    TellWaiting(entry);
  }
  changed_.notify_all();
  return absl::OkStatus();
}

absl::Status Mappings::BeginAnewLocked(Entry& entry, std::string shape, Lsn now) {
  entry.record.partitions = FilesOf(entry.partitions);
  entry.record.labels = entry.labels;
  entry.record.whole = false;
  // Items of a pair that was forgotten may be there.
  const absl::StatusOr<bool> old = HasItems(client_, entry.mapping.into);
  return old.ok() ? BeginLocked(entry, std::move(shape), now, *old) : old.status();
}

absl::Status Mappings::KeepLocked(Entry& entry) {
  std::vector<std::string> files = FilesOf(entry.partitions);
  if (files == entry.record.partitions && entry.labels == entry.record.labels &&
      entry.space == entry.record.space) {
    return absl::OkStatus();
  }
  entry.record.space = entry.space;
  entry.record.partitions = std::move(files);  // New ones, which are followed from the beginning.
  entry.record.labels = entry.labels;
  return records_.SaveStep(entry.mapping.name, entry.record);
}

// Changes are skipped for a mapping that is no longer in the file, or that Fastpath leads. If it
// comes back, its rows must be copied again.
absl::Status Mappings::StopForgotten() {
  const absl::StatusOr<std::vector<std::string>> names = records_.ListFollowed();
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const bool known = std::any_of(entries_.begin(), entries_.end(),
                                   [&](const Entry& entry) { return entry.mapping.name == name; });
    if (known) continue;
    if (absl::Status status = CheckModes(); !status.ok()) return status;
    const char* const reason = FastpathLeads(modes_.Of(name).mode)
                                   ? "Fastpath leads it"
                                   : "the mapping file no longer has it";
    spdlog::warn("mapping_left mapping={} reason=\"{}\"", name, reason);
    MappingRecord record;
    record.generation = generation_;
    absl::Status status = records_.Stop(name, record, reason);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// `sweep`: rows that the mapping wrote earlier may have been deleted.
absl::Status Mappings::BeginLocked(Entry& entry, std::string shape, Lsn at, bool sweep) {
  entry.record.generation = generation_;
  entry.record.shape = std::move(shape);
  entry.record.shape_at = at;
  entry.record.space = entry.space;
  const std::vector<std::string>& owned = entry.rules->owned();
  std::set<std::string> led(owned.begin(), owned.end());
  led.insert(entry.record.led.begin(), entry.record.led.end());
  entry.record.led.assign(led.begin(), led.end());
  // The first snapshot's position replaces it.
  if (sweep) entry.record.sweep = std::max(entry.record.sweep, {Position{generation_}});
  spdlog::info("backfill_needed mapping={} rows~{}", entry.mapping.name, entry.record.expected);
  return records_.Begin(entry.mapping.name, entry.record);
}

absl::Status Mappings::StopLocked(Entry& entry, const std::string& reason) {
  entry.record.generation = generation_;
  entry.record.state = State::kStopped;
  entry.record.whole = false;
  entry.record.reason = reason;
  return records_.Stop(entry.mapping.name, entry.record, reason);
}

void Mappings::TellWaiting(const Entry& entry) {
  const MappingRecord& record = entry.record;
  if (record.state == State::kStopped) {
    waiting_.Refuse(entry.mapping.name, absl::StrCat("is stopped: ", record.reason));
  } else if (record.whole) {
    waiting_.Release(entry.mapping.name);
  } else {
    waiting_.Hold(entry.mapping.name, record.state == State::kLive
                                          ? "was truncated, and its items are being removed"
                                          : "is being copied");
  }
}

// ------------------------------------------------------------------- the stream

// Attributes that the mapping owned under older rules are removed with its next rows, unless
// another mapping owns them now.
BindingPtr Mappings::WithRetired(const Entry& entry, BoundMapping rules,
                                 const Relation& relation) const {
  std::vector<std::string> retired;
  for (const std::string& name : entry.record.led) {
    const bool taken = std::any_of(entries_.begin(), entries_.end(), [&](const Entry& other) {
      if (&other == &entry || !other.rules || other.mapping.into != entry.mapping.into)
        return false;
      const std::vector<std::string>& owned = other.rules->owned();
      return std::binary_search(owned.begin(), owned.end(), name);
    });
    if (!taken) retired.push_back(name);
  }
  rules.Retire(retired);
  return std::make_shared<Binding>(Binding{std::move(rules), relation, entry.plan});
}

absl::StatusOr<BoundMapping> Mappings::ReadRules(const Mapping& mapping, const Relation& relation) {
  absl::StatusOr<BoundMapping> bound = hybrid::Bind(mapping, relation, types_);
  if (MayBeNewType(bound.status())) {
    absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
    if (!postgres.ok()) return postgres.status();
    absl::StatusOr<TypeTable> types = ReadTypes(*postgres);
    if (!types.ok()) return types.status();
    types_ = *std::move(types);
    bound = hybrid::Bind(mapping, relation, types_);
  }
  return bound;
}

absl::StatusOr<BoundMapping> Mappings::BindLocked(const Entry& entry, const Relation& relation) {
  absl::StatusOr<BoundMapping> rules = ReadRules(entry.mapping, relation);
  if (!rules.ok()) return rules.status();
  std::vector<const BoundMapping*> all = {&*rules};
  for (const Entry& other : entries_) {
    if (&other != &entry && other.rules) all.push_back(&*other.rules);
  }
  if (absl::Status status = CheckOwners(all); !status.ok()) return status;
  return rules;
}

absl::StatusOr<BindingPtr> Mappings::Bind(const std::string& name, const Relation& relation) {
  std::lock_guard lock(mutex_);
  Entry& entry = Find(name);
  absl::StatusOr<BoundMapping> rules = BindLocked(entry, relation);
  if (!rules.ok()) return rules.status();
  entry.rules = *rules;
  return WithRetired(entry, *std::move(rules), relation);
}

absl::StatusOr<std::vector<BindingPtr>> Mappings::OnRelation(const Relation& relation, Lsn at) {
  std::lock_guard lock(mutex_);
  std::vector<BindingPtr> bindings;
  for (Entry& entry : entries_) {
    if (entry.mapping.query) {
      absl::Status status = OnTableOfQuery(entry, relation, at, bindings);
      if (!status.ok()) return status;
      TellWaiting(entry);
      continue;
    }
    const bool named =
        entry.mapping.schema == relation.schema && entry.mapping.table == relation.name;
    const bool renamed = entry.bound != nullptr && entry.bound->relation.id == relation.id;
    if (!named && !renamed) continue;
    const absl::StatusOr<BoundMapping> rules = BindLocked(entry, relation);
    absl::Status status;
    if (rules.ok()) {
      bindings.push_back(WithRetired(entry, *rules, relation));
      status = OnRulesLocked(entry, *rules, bindings.back(), at);
    } else if (!absl::IsFailedPrecondition(rules.status())) {
      return rules.status();
    } else if (entry.record.state != State::kStopped && !CopiedAfter(entry.record, at)) {
      spdlog::error("mapping_stopped mapping={} reason=\"{}\"", entry.mapping.name,
                    Words(rules.status()));
      status = StopLocked(entry, Words(rules.status()));
    }
    if (!status.ok()) return status;
    TellWaiting(entry);
  }
  changed_.notify_all();
  return bindings;
}

// The table has changed, or fits again. Copy the rows, since the stream does not bring them all.
absl::Status Mappings::OnRulesLocked(Entry& entry, const BoundMapping& rules,
                                     const BindingPtr& binding, Lsn at) {
  const bool stopped = entry.record.state == State::kStopped;
  // An earlier shape of the table.
  if (!stopped && at < entry.record.shape_at) return absl::OkStatus();
  std::string shape = Shape(entry.mapping, binding->relation);
  if (!stopped && shape == entry.record.shape) return absl::OkStatus();
  // Only unmapped columns changed. The items stay valid, and the stream continues.
  entry.record.whole &=
      entry.bound != nullptr && KeyOf(entry.bound->relation) == KeyOf(binding->relation);
  entry.rules = rules;
  entry.bound = binding;
  // The protected attributes or the TTL attribute may have changed.
  absl::Status status = PrepareTargets();
  if (entry.bound == nullptr) return StopLocked(entry, entry.problem);
  if (!status.ok() && !absl::IsFailedPrecondition(status)) return status;
  return BeginLocked(entry, std::move(shape), at, /*sweep=*/true);
}

// A query's items are made from current rows, so its plan must be current too.
absl::Status Mappings::PlanAgain(Entry& entry) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return postgres.status();
  absl::StatusOr<TypeTable> types = ReadTypes(*postgres);
  if (!types.ok()) return types.status();
  types_ = *std::move(types);
  absl::Status status = ReadSourceLocked(*postgres, entry).status();
  if (!status.ok()) return status;
  if (entry.bound != nullptr) status = PrepareTargets();  // It may lead other attributes now.
  if (!status.ok() && !absl::IsFailedPrecondition(status)) return status;
  if (entry.bound != nullptr) {
    entry.bound = WithRetired(entry, *entry.rules, entry.bound->relation);
  }
  return absl::OkStatus();
}

absl::Status Mappings::OnTableOfQuery(Entry& entry, const Relation& relation, Lsn at,
                                      std::vector<BindingPtr>& bindings) {
  const std::vector<QueryTable>& tables = entry.mapping.query->tables;
  const bool named = std::any_of(tables.begin(), tables.end(), [&](const QueryTable& table) {
    return table.schema == relation.schema && table.name == relation.name;
  });
  const std::shared_ptr<const JoinPlan> before = entry.plan;
  const bool renamed = before != nullptr && before->Reads(relation.id);
  if (!named && !renamed) return absl::OkStatus();
  if (entry.bound == nullptr || !before->Knows(relation)) {
    if (absl::Status status = PlanAgain(entry); !status.ok()) return status;
  }
  MappingRecord& record = entry.record;
  if (entry.bound == nullptr) {
    return record.state == State::kStopped ? absl::OkStatus() : StopLocked(entry, entry.problem);
  }
  // Changes from before a join column was renamed lack that column. ALTER TABLE also changes values
  // without an event in the stream.
  const bool tells = TellsLinks(*entry.plan, relation);
  const bool altered =
      !entry.plan->HasValuesOf(relation) || (before != nullptr && !before->HasValuesOf(relation));
  std::string shape = Shape(entry.mapping, entry.bound->relation);
  if (record.state == State::kStopped || record.shape != shape ||
      ((altered || !tells) && !CopiedAfter(record, at))) {
    record.whole = false;
    absl::Status status = BeginLocked(entry, std::move(shape), at, /*sweep=*/true);
    if (!status.ok()) return status;
  }
  if (tells) bindings.push_back(WithRetired(entry, *entry.rules, relation));
  return absl::OkStatus();
}

absl::Status Mappings::OnTruncate(const std::string& name, const Position& position) {
  std::lock_guard lock(mutex_);
  Entry& entry = Find(name);
  if (entry.mapping.query) {  // Items lack what came from the table, or are gone with it.
    if (!entry.rules || CopiedAfter(entry.record, position.commit)) return absl::OkStatus();
    entry.record.whole = false;
    absl::Status status = BeginLocked(entry, entry.record.shape, position.commit, /*sweep=*/true);
    TellWaiting(entry);
    changed_.notify_all();
    return status;
  }
  if (absl::Status status = records_.WantSweep(name, position); !status.ok()) return status;
  entry.record.sweep = std::max(entry.record.sweep, {position});
  entry.record.whole = false;
  TellWaiting(entry);
  changed_.notify_all();
  return absl::OkStatus();
}

// ----------------------------------------------------------------- the backfill

// Each mapping in turn, so that one that cannot be copied does not hold up the others.
std::optional<Mappings::Job> Mappings::FindJob() {
  for (size_t i = 0; i < entries_.size(); ++i) {
    const Entry& entry = entries_[turn_++ % entries_.size()];
    const bool filling = entry.record.state == State::kFilling;
    const bool sweeping = entry.record.state == State::kLive && entry.record.sweep.has_value();
    if (entry.bound != nullptr && (filling || sweeping)) return Job{entry.bound, entry.record};
  }
  return std::nullopt;
}

std::vector<BindingPtr> Mappings::Live() {
  std::lock_guard lock(mutex_);
  std::vector<BindingPtr> live;
  for (const Entry& entry : entries_) {
    if (entry.record.state == State::kLive && entry.bound != nullptr) live.push_back(entry.bound);
  }
  return live;
}

absl::StatusOr<std::vector<std::optional<MappingRecord>>> Mappings::ReadRecords() {
  std::vector<std::string> names;
  for (const Entry& entry : entries_) names.push_back(entry.mapping.name);
  return records_.ReadMappings(names);
}

// A person may have asked for another copy.
absl::Status Mappings::Refresh() {
  const auto now = std::chrono::steady_clock::now();
  if (now - refreshed_ < kRefreshEvery) return absl::OkStatus();
  refreshed_ = now;
  const auto records = ReadRecords();
  if (!records.ok()) return records.status();
  for (size_t i = 0; i < entries_.size(); ++i) {
    if ((*records)[i]) entries_[i].record = *(*records)[i];
  }
  return absl::OkStatus();
}

std::optional<Mappings::Job> Mappings::NextJob(std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  if (std::optional<Job> job = FindJob()) return job;
  changed_.wait_for(lock, limit);
  if (const absl::Status status = Refresh(); !status.ok()) {
    spdlog::warn("waits_for_fastpath reason=\"{}\"", Words(status));
  }
  return FindJob();
}

absl::Status Mappings::Begin(const std::string& name, MappingRecord record) {
  std::lock_guard lock(mutex_);
  absl::Status status = records_.Begin(name, record);
  if (status.ok()) Find(name).record = std::move(record);
  return status;
}

absl::Status Mappings::Save(const std::string& name, MappingRecord& record) {
  std::lock_guard lock(mutex_);
  MappingRecord& now = Find(name).record;
  record.sweep = std::max(record.sweep, now.sweep);  // The table was truncated meanwhile.
  record.whole &= now.whole;
  absl::Status status = records_.SaveStep(name, record);
  if (status.ok()) now = record;
  return status;
}

absl::Status Mappings::Finish(const std::string& name, const MappingRecord& record) {
  std::lock_guard lock(mutex_);
  Entry& entry = Find(name);
  MappingRecord done = record;
  if (entry.rules) done.led = entry.rules->owned();  // All rows were written by today's rules.
  const absl::Status status = records_.Finish(name, done);
  if (!status.ok()) return status;
  MappingRecord& now = entry.record;
  now = std::move(done);
  now.state = State::kLive;
  now.whole = true;
  now.sweep.reset();
  now.last.clear();
  TellWaiting(entry);
  return status;
}

void Mappings::Count(Counters& counters) {
  uint64_t filling = 0;
  uint64_t stopped = 0;
  uint64_t differing = 0;
  uint64_t drifted = 0;
  std::optional<uint64_t> verified_s;
  std::lock_guard lock(mutex_);
  for (const Entry& entry : entries_) {
    const MappingRecord& record = entry.record;
    if (record.state == State::kFilling) ++filling;
    if (record.state == State::kStopped) ++stopped;
    if (record.state != State::kLive) continue;
    if (record.differences > 0) ++differing;
    if (record.drifted) ++drifted;
    verified_s = std::min(verified_s.value_or(record.verified_s), record.verified_s);
  }
  counters.mappings_filling = filling;
  counters.mappings_stopped = stopped;
  counters.mappings_differing = differing;
  counters.mappings_drifted = drifted;
  counters.verified_s = verified_s.value_or(0);
}

}  // namespace fastpath::hybrid
