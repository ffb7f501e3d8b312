#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "partition/model/changes.h"
#include "partition/model/characters.h"
#include "partition/model/encoded.h"
#include "partition/model/index.h"
#include "partition/model/invalid.h"
#include "partition/model/key.h"
#include "partition/model/project.h"
#include "partition/model/ttl_setting.h"

namespace fastpath::model {
namespace {

constexpr size_t kEntityRulesLimitBytes = 16u << 10;

constexpr size_t kTableNameMinBytes = 3;
constexpr size_t kTableNameMaxBytes = 255;
constexpr size_t kKeyNameMaxBytes = 255;
constexpr int kTagsLimit = 50;
constexpr size_t kTagKeyLimit = 128;
constexpr size_t kTagValueLimit = 256;

bool IsTableNameCharacter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
         c == '-' || c == '.';
}

bool IsTagCharacter(char c) {
  return static_cast<unsigned char>(c) >= 0x80 || absl::ascii_isalnum(c) ||
         absl::string_view(" +-=._:/@").find(c) != absl::string_view::npos;
}

absl::Status CheckDeclaredName(absl::string_view what, const std::string& name) {
  if (name.empty() || name.size() > kKeyNameMaxBytes) {
    return InvalidParameter(absl::StrCat(what, " must be between 1 and ", kKeyNameMaxBytes,
                                         " bytes long, and is ", name.size()));
  }
  if (!IsUtf8(name)) return InvalidParameter(absl::StrCat(what, " is not UTF-8"));
  return absl::OkStatus();
}

// Lengths are in characters. The prefix "aws:" is reserved, ignoring case. All non-ASCII characters
// are accepted, although DynamoDB may refuse some.
absl::Status CheckTagText(absl::string_view what, const std::string& text, size_t least,
                          size_t most) {
  if (!IsUtf8(text)) return InvalidParameter(absl::StrCat(what, " is not UTF-8"));
  const size_t characters = CountCharacters(text);
  if (characters < least || characters > most) {
    return InvalidParameter(absl::StrCat(what, " must have between ", least, " and ", most,
                                         " characters, and has ", characters));
  }
  if (!std::all_of(text.begin(), text.end(), IsTagCharacter)) {
    return InvalidParameter(
        absl::StrCat(what, " may hold letters, digits, spaces and + - = . _ : / @"));
  }
  if (absl::StartsWithIgnoreCase(text, "aws:")) {
    return InvalidParameter(absl::StrCat(what, " may not begin with aws:"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckKeyAttribute(absl::string_view what, const api::KeyAttribute& attribute) {
  absl::Status status = CheckDeclaredName(absl::StrCat(what, "'s name"), attribute.name());
  if (!status.ok()) return status;
  if (attribute.type() != api::S && attribute.type() != api::N && attribute.type() != api::B) {
    return InvalidParameter(
        absl::StrCat(what, " ", attribute.name(), " must be of type S, N or B"));
  }
  return absl::OkStatus();
}

absl::Status ValidateTags(const google::protobuf::RepeatedPtrField<api::Tag>& tags) {
  if (tags.size() > kTagsLimit) {
    return InvalidParameter(absl::StrCat("a table has at most ", kTagsLimit, " tags"));
  }
  std::set<std::string_view> keys;
  for (const api::Tag& tag : tags) {
    if (!keys.insert(tag.key()).second) {
      return InvalidParameter(absl::StrCat("the tag key ", tag.key(), " is given twice"));
    }
    if (absl::Status status = CheckTagText("a tag's key", tag.key(), 1, kTagKeyLimit);
        !status.ok()) {
      return status;
    }
    if (absl::Status status = CheckTagText("a tag's value", tag.value(), 0, kTagValueLimit);
        !status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

absl::Status ValidateTable(const api::Table& table) {
  const std::string& name = table.name();
  if (name.size() < kTableNameMinBytes || name.size() > kTableNameMaxBytes ||
      !std::all_of(name.begin(), name.end(), IsTableNameCharacter)) {
    return absl::InvalidArgumentError(
        "Invalid table/index name. Table/index names must be between 3 and 255 characters long, "
        "and may contain only the characters a-z, A-Z, 0-9, '_', '-', and '.'");
  }
  absl::Status status = CheckKeyAttribute("the partition key", table.partition_key());
  if (!status.ok()) return status;
  const api::KeyAttribute& sort = table.sort_key();
  if (sort.name().empty() && sort.type() != api::KEY_TYPE_UNSPECIFIED) {
    return InvalidParameter("the sort key has a type but no name");
  }
  if (!sort.name().empty()) {
    if (status = CheckKeyAttribute("the sort key", sort); !status.ok()) return status;
    if (sort.name() == table.partition_key().name()) {
      return InvalidParameter("the partition key and the sort key have the same name");
    }
  }
  if (status = ValidateIndexes(table); !status.ok()) return status;
  if (table.stream().keep_seconds() > kStreamKeepLimitSeconds) {
    return InvalidParameter("a stream keeps its records for at most 7 days");
  }
  if (table.recovery_days() > kRecoveryLimit_days) {
    return InvalidParameter("the window of point-in-time recovery has at most 35 days");
  }
  if (table.write_behind().limit_bytes() > kOwedLimitBytes) {
    return InvalidParameter("the limit of write-behind is at most 1 TiB");
  }
  if (table.left_pair() &&
      (table.fence_space() != 0 || table.has_write_behind() || !table.fresh_pair().empty())) {
    return HasLeftItsPair(table);
  }
  if (table.entity_rules().size() > kEntityRulesLimitBytes) {
    return InvalidParameter("the defaults and other rules of an entity have at most 16 KiB");
  }
  if (table.restoring().size() > kTableNameMaxBytes) {
    return InvalidParameter("the name of the backup that is restored is too long");
  }
  if (table.fresh_pair().size() > kTableNameMaxBytes) {
    return InvalidParameter("the name of the pair that serves fresh reads is too long");
  }
  if (table.ttl_grace_s() > kTtlGraceLimit_s) return InvalidParameter(kTtlGraceRange);
  if (table.ttl_grace_s() != 0 && table.ttl_attribute().empty()) {
    return InvalidParameter("a grace needs a TTL attribute");
  }
  if (table.ttl_attribute().empty()) return absl::OkStatus();
  return CheckDeclaredName("the TTL attribute's name", table.ttl_attribute());
}

}  // namespace fastpath::model
