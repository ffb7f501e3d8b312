#include "client/hybrid/projector/restores.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/state/record_fields.h"

namespace fastpath::hybrid {

absl::Status RecoverableTables::Note(const std::vector<Mapping>& mappings,
                                     const std::vector<api::Table>& tables) {
  const client::Key key(kPairTable, records_.pair() + "/recoverable");
  if (!names_) {
    const auto got = records_.client().Get(key).Wait();
    if (!got.ok()) return ToStatus(got.failure(), "read which tables have recovery");
    const std::vector<std::string> saved = TextsAt(got->item.value_or(client::Item()), "tables");
    names_.emplace(saved.begin(), saved.end());
  }
  std::set<std::string> asked;
  for (const Mapping& mapping : mappings) {
    if (mapping.await_restore) asked.insert(mapping.into);
  }
  std::set<std::string> all = *names_;
  for (const api::Table& table : tables) {
    if (table.recovery_days() != 0 || asked.contains(table.name())) {
      all.insert(table.name());
    } else if (table.state() != api::DELETING && table.restoring().empty()) {
      all.erase(table.name());
    }
  }
  std::set<std::string> ours;
  for (const Mapping& mapping : mappings) {
    if (all.contains(mapping.into)) ours.insert(mapping.into);
  }
  if (ours == *names_) return absl::OkStatus();
  const client::Update update =
      client::Update().Set("tables", TextList({ours.begin(), ours.end()}));
  const auto saved = records_.client().Update(key, update).Wait();
  if (!saved.ok()) return ToStatus(saved.failure(), "save which tables have recovery");
  names_ = std::move(ours);
  return absl::OkStatus();
}

absl::Status RecoverableTables::Check(const std::string& name,
                                      const std::vector<api::Table>& tables) const {
  const auto table = std::ranges::find(tables, name, &api::Table::name);
  if (table != tables.end() && table->state() != api::DELETING) return CheckNotRestoring(*table);
  if (!names_->contains(name)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the table ", name,
      " of Fastpath was deleted, and had point-in-time recovery or await_restore. ",
      "Restore it with `fastpath backup restore PLACE --table ", name,
      "` (from an archive with `--at latest`), or make an empty one with `fastpath table create`"));
}

}  // namespace fastpath::hybrid
