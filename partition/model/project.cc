#include "partition/model/project.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"
#include "partition/model/item_limit.h"
#include "partition/model/row_id.h"
#include "partition/model/seed.h"

namespace fastpath::model {
namespace {

using Names = google::protobuf::RepeatedPtrField<std::string>;

absl::Status InvalidField(absl::string_view field, absl::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat(field, ": ", what));
}

std::string Quoted(std::string_view name) { return std::string("\"").append(name).append("\""); }

bool IsSourceCharacter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
         c == '-' || c == '.';
}

bool Has(const AttributeNames& names, std::string_view name) {
  return std::binary_search(names.begin(), names.end(), name);
}

// Checks that the names are valid and unique, and sorts them into `sorted`.
absl::Status Check(absl::string_view field, const Names& names, AttributeNames& sorted) {
  size_t bytes = 0;
  if (names.size() > kOwnedLimit) {
    return InvalidField(field, absl::StrCat(names.size(), " attributes, at most ", kOwnedLimit));
  }
  for (const std::string& name : names) {
    if (name.empty()) return InvalidField(field, "an empty attribute name");
    if (!IsUtf8(name)) return InvalidField(field, "an attribute name that is not UTF-8");
    bytes += name.size();
  }
  if (bytes > kOwnedLimitBytes) {
    return InvalidField(field,
                        absl::StrCat("names of ", bytes, " bytes, at most ", kOwnedLimitBytes));
  }
  sorted = {names.begin(), names.end()};
  std::sort(sorted.begin(), sorted.end());
  const auto twice = std::adjacent_find(sorted.begin(), sorted.end());
  if (twice != sorted.end()) return InvalidField(field, Quoted(*twice) + " is there twice");
  return absl::OkStatus();
}

absl::Status CheckValues(std::string_view values, const AttributeNames& owned) {
  if (absl::Status valid = ValidateItem(values); !valid.ok()) {
    return InvalidField("values", valid.message());
  }
  if (IsTooLarge(values)) {
    return absl::ResourceExhaustedError("values: over 400 KB");
  }
  while (!values.empty()) {
    const std::string_view name = TakeAttribute(values).name;
    if (!Has(owned, name)) return InvalidField("values", Quoted(name) + " is not in owned");
  }
  return absl::OkStatus();
}

absl::Status CheckNoKeys(const api::Table& table, absl::string_view field, const Names& names) {
  for (const std::string& name : names) {
    if (name == table.partition_key().name() || name == table.sort_key().name()) {
      return InvalidField(field, Quoted(name) + " is an attribute of the key");
    }
  }
  return absl::OkStatus();
}

absl::Status CheckSeed(const api::Project& seed) {
  if (seed.position().size() != sizeof(uint64_t)) {
    return InvalidField("position", "a seed has the item's version here, in 8 bytes");
  }
  if (seed.has_drafts()) return InvalidField("drafts", "a seed has none");
  return seed.left_out().empty() ? absl::OkStatus() : InvalidField("left_out", "a seed has none");
}

absl::Status CheckDrafts(const api::Project& project) {
  const api::Project::Drafts& drafts = project.drafts();
  AttributeNames names, added;
  absl::Status status = Check("drafts.names", drafts.names(), names);
  if (status.ok()) status = Check("drafts.added", drafts.added(), added);
  if (status.ok()) status = CheckValues(drafts.values(), names);
  if (!status.ok()) return status;
  if (!std::ranges::includes(names, added)) return InvalidField("drafts.added", "not in names");
  if (Has(names, kRowAttribute) || Has(names, kSavedAttribute)) {
    return InvalidField("drafts.names", "the id and the version are no drafts");
  }
  if (drafts.row().empty() != project.gone() || drafts.row().size() > kRowIdLimitBytes) {
    return InvalidField("drafts.row",
                        absl::StrCat("1 to ", kRowIdLimitBytes, " bytes, or none if it is gone"));
  }
  if (drafts.saved() >= kSavedLimit) return InvalidField("drafts.saved", "2^62 or more");
  if ((project.gone() || drafts.left_out()) && !drafts.values().empty()) {
    return InvalidField("drafts.values", "a row that is gone or leaves them out has none");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ValidateSource(std::string_view source) {
  if (source.empty() || source.size() > kSourceLimitBytes ||
      !std::all_of(source.begin(), source.end(), IsSourceCharacter)) {
    return InvalidField("source", absl::StrCat("a name of 1 to ", kSourceLimitBytes,
                                               " characters: a-z, A-Z, 0-9, '_', '-' and '.'"));
  }
  return absl::OkStatus();
}

absl::Status ValidatePosition(std::string_view position) {
  if (position.empty() || position.size() > kPositionLimitBytes) {
    return InvalidField("position", absl::StrCat("1 to ", kPositionLimitBytes,
                                                 " bytes, and it has ", position.size()));
  }
  return absl::OkStatus();
}

absl::Status ValidateProject(const api::Project& project) {
  AttributeNames owned, left_out;
  absl::Status status = IsSeed(project) ? CheckSeed(project) : ValidateSource(project.source());
  if (status.ok()) status = ValidatePosition(project.position());
  if (status.ok()) status = Check("owned", project.owned(), owned);
  if (status.ok()) status = Check("left_out", project.left_out(), left_out);
  if (status.ok()) status = CheckValues(project.values(), owned);
  if (status.ok() && project.has_drafts()) status = CheckDrafts(project);
  if (!status.ok()) return status;
  if (project.gone() && !(project.values().empty() && left_out.empty())) {
    return InvalidField("gone", "a deleted row has neither values nor left_out");
  }
  for (const std::string_view name : left_out) {
    if (!Has(owned, name)) return InvalidField("left_out", Quoted(name) + " is not in owned");
    if (!FindEncoded(project.values(), name).empty()) {
      return InvalidField("left_out", Quoted(name) + " has a value");
    }
  }
  return absl::OkStatus();
}

absl::Status CheckOwned(const api::Table& table, const api::Project& project) {
  const absl::Status status = CheckNoKeys(table, "owned", project.owned());
  return status.ok() ? CheckNoKeys(table, "drafts.names", project.drafts().names()) : status;
}

absl::Status ValidateProtected(const api::Table& table) {
  AttributeNames sorted;
  const Names& names = table.protected_attributes();
  if (absl::Status status = Check("protect", names, sorted); !status.ok()) return status;
  if (absl::Status status = CheckNoKeys(table, "protect", names); !status.ok()) return status;
  AttributeNames marked;
  const Names& marks = table.fresh_conditions().row_marks();
  if (absl::Status status = Check("row_marks", marks, marked); !status.ok()) return status;
  if (!std::ranges::is_sorted(marks)) return InvalidField("row_marks", "they must ascend");
  AttributeNames behind;
  const Names& owed = table.write_behind().attributes();
  if (absl::Status status = Check("write_behind", owed, behind); !status.ok()) return status;
  for (const std::string_view name : behind) {
    if (Has(sorted, name)) {
      return InvalidField(Quoted(name), "an attribute cannot be both protected and written behind");
    }
  }
  if (table.write_behind().row_ids() &&
      (Has(behind, kRowAttribute) || Has(behind, kSavedAttribute))) {
    return InvalidField("write_behind", "the id and the version of a row are no drafts");
  }
  return CheckNoKeys(table, "write_behind", owed);
}

absl::Status HasLeftItsPair(const api::Table& table) {
  return absl::InvalidArgumentError(absl::StrCat(
      "table ", table.name(), " has left its pair for good: map the rows into another table"));
}

AttributeNames NamesOf(const Names& ascending) { return {ascending.begin(), ascending.end()}; }

}  // namespace fastpath::model
