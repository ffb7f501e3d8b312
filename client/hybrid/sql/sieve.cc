#include "client/hybrid/sql/sieve.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/secrets.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/sql/row.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kJudgedNamesLimit = 65536;
constexpr size_t kNotedSecretsLimit = 50;
constexpr size_t kNotedSecretBytes = 64;

bool FitsKeyPattern(std::string_view pattern, std::string_view text) {
  if (!pattern.ends_with('*')) return text == pattern;
  return text.starts_with(pattern.substr(0, pattern.size() - 1));
}

bool ListsAttribute(const std::vector<std::string>& sorted, const std::string& prefix,
                    const std::string& name) {
  return !sorted.empty() && (std::ranges::binary_search(sorted, name) ||
                             std::ranges::binary_search(sorted, prefix + name));
}

// Flags and numbers hold no secret, whatever their name: token_count.
bool HoldsText(const client::Value& value) {
  using enum model::Type;
  if (value.is(kList)) return std::ranges::any_of(value.list(), HoldsText);
  if (value.is(kMap)) {
    return std::any_of(value.map().begin(), value.map().end(),
                       [](const auto& entry) { return HoldsText(entry.second); });
  }
  return value.is(kString) || value.is(kBinary) || value.is(kStringSet) || value.is(kBinarySet);
}

// Removes the texts, and leaves the numbers in their places. False: none is left. Beside a text,
// even the names of a map may be secrets, so only those with a number or flag stay.
bool KeepNumbers(client::Value& value) {
  if (!HoldsText(value)) return true;
  bool any = false;
  if (value.is(model::Type::kList)) {
    for (client::Value& element : value.list()) {
      const bool stays = KeepNumbers(element);
      if (!stays) element = client::Value::Null();
      any = any || stays;
    }
  } else if (value.is(model::Type::kMap)) {
    std::vector<client::Item::Change> removals;
    for (const auto& [name, entry] : value.map()) {
      if (!KeepNumbers(*value.map().Find(name))) removals.emplace_back(name, std::nullopt);
    }
    value.map().Apply(std::move(removals));
    any = !value.map().empty();
  }
  return any;
}

}  // namespace

std::string Sieve::Misfit(const api::Table& table) {
  const std::string section = SectionOfSqlChoice(table.name());
  for (const api::KeyAttribute& key : {table.partition_key(), table.sort_key()}) {
    if (key.name().empty()) continue;
    if (ListsAttribute(choice_.leave, "", key.name()))
      return absl::StrCat("`leave` in ", section, " names the key ", InQuotes(key.name()));
    if (key.type() == api::N || !IsSecretName("", key.name())) continue;
    return absl::StrCat(
        "its key ", InQuotes(key.name()), " is named like a secret, and no row can ",
        "lack its key. To copy it anyway, add keep = [", InQuotes(key.name()), "] to ", section);
  }
  if (ListsAttribute(choice_.leave, "", table.ttl_attribute()))
    return absl::StrCat("`leave` in ", section, " names the TTL attribute, which `verify` needs");
  const auto has_sort_key = [](const SqlChoice::Keys& keys) { return keys.sk != "*"; };
  if (table.sort_key().name().empty() && std::ranges::any_of(choice_.keys, has_sort_key))
    return absl::StrCat("`keys` in ", section, " names `sk`, but the table has no sort key");
  return "";
}

bool Sieve::Takes(const client::Key& key) const {
  if (choice_.keys.empty()) return true;
  const std::string pk = TextOfKeyPart(key.partition);
  const std::string sk = key.sort ? TextOfKeyPart(*key.sort) : "";
  return std::ranges::any_of(choice_.keys, [&](const SqlChoice::Keys& keys) {
    return FitsKeyPattern(keys.pk, pk) && FitsKeyPattern(keys.sk, sk);
  });
}

void Sieve::Sift(const api::Table& table, std::vector<client::Item>& items) {
  if (!choice_.keys.empty()) {
    std::erase_if(items,
                  [&](const client::Item& item) { return !Takes(KeyOfScanned(table, item)); });
  }
  for (client::Item& item : items) Strip(item);
}

void Sieve::StripMap(client::Item& map, const std::string& prefix) {
  std::vector<std::string> left;
  for (const auto& [name, value] : map) {
    if (ListsAttribute(choice_.leave, prefix, name)) {
      left.push_back(name);
      continue;
    }
    if (IsSecretName(prefix, name) && HoldsText(value)) {
      if (!KeepNumbers(*map.Find(name))) left.push_back(name);
      if (secrets_.size() < kNotedSecretsLimit)
        secrets_.insert(Printable(name.substr(0, kNotedSecretBytes)));
    }
    if (value.is(model::Type::kMap) || value.is(model::Type::kList))
      StripWithin(*map.Find(name), absl::StrCat(prefix, name, "."));
  }
  if (left.empty()) return;
  std::vector<client::Item::Change> removals;
  for (const std::string& name : left) removals.emplace_back(name, std::nullopt);
  map.Apply(std::move(removals));
}

void Sieve::StripWithin(client::Value& value, const std::string& prefix) {
  if (value.is(model::Type::kMap)) StripMap(value.map(), prefix);
  if (!value.is(model::Type::kList)) return;
  for (client::Value& element : value.list()) StripWithin(element, prefix);
}

bool Sieve::IsSecretName(const std::string& prefix, const std::string& name) {
  if (!choice_.leave_secrets) return false;
  if (judged_.size() == kJudgedNamesLimit) judged_.clear();
  const auto [judged, is_new] = judged_.try_emplace(name);
  if (is_new) judged->second = IsNamedLikeSecret(name);
  return judged->second && !ListsAttribute(choice_.keep, prefix, name);
}

}  // namespace fastpath::hybrid
