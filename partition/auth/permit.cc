#include "partition/auth/permit.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::auth {
namespace {

using Patterns = google::protobuf::RepeatedPtrField<std::string>;

constexpr size_t kShownNameBytes = 255;

bool Names(std::string_view pattern, std::string_view table) {
  if (!pattern.ends_with('*')) return pattern == table;
  return table.starts_with(pattern.substr(0, pattern.size() - 1));
}

bool Covers(const Patterns& patterns, std::string_view table) {
  return std::any_of(patterns.begin(), patterns.end(),
                     [table](std::string_view pattern) { return Names(pattern, table); });
}

bool Grants(const api::Rights& rights, Right right, std::string_view table) {
  if (rights.cluster() == api::Rights::ADMIN) return true;
  switch (right) {
    case Right::kRead:
      return Covers(rights.read(), table);
    case Right::kWrite:
      return Covers(rights.write(), table);
    case Right::kManage:
      return Covers(rights.manage(), table);
    case Right::kProject:
      return Covers(rights.project(), table);
    case Right::kReplicate:
      return Covers(rights.replicate(), table);
    case Right::kDescribe:
      return rights.cluster() >= api::Rights::VIEW || Covers(rights.read(), table) ||
             Covers(rights.write(), table) || Covers(rights.manage(), table) ||
             Covers(rights.project(), table) || Covers(rights.replicate(), table);
  }
  return false;
}

// Without `reach`: on any item.
bool GrantsItems(const api::Rights& rights, Right right, std::string_view table,
                 const Reach* reach) {
  const auto grants = [&](const api::PartitionRight& part) {
    const bool verb = right == Right::kDescribe || (right == Right::kRead && part.read()) ||
                      (right == Right::kWrite && part.write());
    return verb && Names(part.table(), table) && (reach == nullptr || Includes(part, *reach));
  };
  return Grants(rights, right, table) ||
         std::any_of(rights.partitions().begin(), rights.partitions().end(), grants);
}

bool IsPattern(std::string_view pattern) {
  if (pattern.empty()) return false;
  if (pattern.ends_with('*')) pattern.remove_suffix(1);
  return std::all_of(pattern.begin(), pattern.end(), [](char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '-' || c == '.';
  });
}

std::string ShownName(std::string_view name) {
  return absl::StrCat("\"", absl::CHexEscape(std::string(name.substr(0, kShownNameBytes))), "\"");
}

absl::Status CheckPattern(std::string_view pattern) {
  if (IsPattern(pattern)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(ShownName(pattern), " is neither a table's name nor a prefix followed by *"));
}

const char* VerbOf(Right right) {
  static constexpr const char* kVerbs[] = {"use",    "read",         "write",
                                           "manage", "project into", "replicate"};
  return kVerbs[static_cast<size_t>(right)];
}

std::string LevelName(api::Rights::Cluster level) {
  return absl::AsciiStrToLower(api::Rights::Cluster_Name(level));
}

}  // namespace

const Permit& Permit::All() {
  static const Permit* const kAll = [] {
    auto rights = std::make_shared<api::Rights>();
    rights->set_cluster(api::Rights::ADMIN);
    return new Permit(std::move(rights));
  }();
  return *kAll;
}

bool Permit::May(Right right, std::string_view table) const {
  return Both([&](const api::Rights& rights) { return Grants(rights, right, table); });
}

bool Permit::May(Right right, std::string_view table, const Reach& reach) const {
  return Both([&](const api::Rights& rights) { return GrantsItems(rights, right, table, &reach); });
}

bool Permit::MayInPart(Right right, std::string_view table) const {
  return Both(
      [&](const api::Rights& rights) { return GrantsItems(rights, right, table, nullptr); });
}

bool Permit::May(api::Rights::Cluster level) const {
  return Both([level](const api::Rights& rights) { return rights.cluster() >= level; });
}

// Temporary credentials share the exception only with a key that needs it, and that status names.
bool Permit::MayCopy(std::string_view table) const {
  return May(Right::kRead, table) || (older_ && !Grants(*rights_, Right::kRead, table));
}

bool Permit::MayProjectOrManageAnyTable() const {
  return Both([](const api::Rights& rights) {
    return rights.cluster() == api::Rights::ADMIN || !rights.project().empty() ||
           !rights.manage().empty();
  });
}

absl::Status CheckRights(const api::Rights& rights) {
  if (rights.ByteSizeLong() > kRightsLimitBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the rights take more than ", kRightsLimitBytes, " bytes; use prefixes"));
  }
  if (!api::Rights::Cluster_IsValid(rights.cluster())) {
    return absl::InvalidArgumentError("the right on the cluster is unknown");
  }
  absl::Status valid;
  for (const Patterns* patterns : {&rights.read(), &rights.write(), &rights.manage(),
                                   &rights.project(), &rights.replicate()}) {
    for (const std::string& pattern : *patterns) valid.Update(CheckPattern(pattern));
  }
  for (const api::PartitionRight& part : rights.partitions()) {
    valid.Update(CheckPattern(part.table()));
    valid.Update(CheckPartitionRight(part));
  }
  return valid;
}

std::string InWords(const api::Rights& rights) {
  std::vector<std::string> parts;
  const auto add = [&parts](const char* verb, const Patterns& patterns) {
    if (!patterns.empty()) parts.push_back(verb + absl::StrJoin(patterns, ", "));
  };
  add("read ", rights.read());
  add("write ", rights.write());
  add("manage ", rights.manage());
  add("project ", rights.project());
  add("replicate ", rights.replicate());
  if (rights.cluster() != api::Rights::NONE)
    parts.push_back("cluster " + LevelName(rights.cluster()));
  for (const api::PartitionRight& part : rights.partitions()) parts.push_back(InWords(part));
  return parts.empty() ? "no rights" : absl::StrJoin(parts, "; ");
}

std::string Lacks(Right right, std::string_view table) {
  return absl::StrCat("the access key may not ", VerbOf(right), " ",
                      table == "*" ? "all tables" : "the table " + ShownName(table));
}

std::string LacksOtherItems(Right right, std::string_view table) {
  return absl::StrCat("the access key may ", VerbOf(right),
                      " only the items with certain keys in the table ", ShownName(table));
}

std::string Lacks(api::Rights::Cluster level) {
  return absl::StrCat("the access key lacks the right \"cluster ", LevelName(level), "\"");
}

}  // namespace fastpath::auth
