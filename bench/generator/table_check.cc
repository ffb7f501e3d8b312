#include "bench/generator/table_check.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "bench/generator/keys.h"
#include "client/client.h"
#include "client/json.h"

namespace fastpath::bench {
namespace {

constexpr uint32_t kCheckedItemsLimit = 1000;

bool HasGeneratedKey(const client::Item& item) {
  const client::Value* key = item.Find("k");
  if (key == nullptr || !key->is(model::Type::kString)) return false;
  const std::string& text = key->text();
  uint64_t number = 0;
  return absl::SimpleAtoi(text.substr(text.find('-') + 1), &number) && KeyName(number) == text;
}

bool IsGenerated(std::string_view name, const client::Value& value) {
  if (name == "v") return value.is(model::Type::kBinary);
  if (name == "n") return value.is(model::Type::kNumber);
  if (name == "sent" || name == "run" || name == "lane") return true;  // For --work deliver.
  const bool numbered = name.size() > 1 && (name[0] == 'g' || name[0] == 't') &&
                        name.find_first_not_of("0123456789", 1) == std::string_view::npos;
  return (name == "k" || name == "s" || numbered) && value.is(model::Type::kString);
}

// Projecting changes the table's settings, and so concerns the items under all keys.
bool IsAtRisk(const client::Item& item, Work work) {
  if (!HasGeneratedKey(item)) return work == Work::kProject;
  return !std::all_of(item.begin(), item.end(),
                      [](const auto& each) { return IsGenerated(each.first, each.second); });
}

std::string ShownKey(client::Client& client, const std::string& table, const client::Item& item) {
  const client::Result<api::Table> described = client.DescribeTable(table).Wait();
  const client::Value* key =
      described.ok() ? item.Find(described->partition_key().name()) : nullptr;
  return key == nullptr ? "of its first item" : client::ToJson(*key);
}

absl::Status CheckOwnTable(client::Client& client, const std::string& table, Work work) {
  const client::Result<client::Page> page =
      client.Scan(table, client::ScanOptions().Limit(kCheckedItemsLimit).Eventual()).Wait();
  if (!page.ok()) return absl::OkStatus();
  const auto at_risk = [work](const client::Item& item) { return IsAtRisk(item, work); };
  const auto example = std::ranges::find_if(page->items, at_risk);
  if (example == page->items.end()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the table ", table, " has items that this program did not write (",
      page->last_key ? "at least " : "", std::ranges::count_if(page->items, at_risk),
      ", such as the key ", ShownKey(client, table, *example), "). The load would ",
      work == Work::kProject ? "end their protection, and may overwrite them" : "overwrite them",
      ". Name another --table, or allow that with --overwrite yes"));
}

}  // namespace

absl::Status CheckOwnTables(const FastpathOptions& options) {
  client::Options settings;
  settings.endpoints = options.endpoints;
  auto client = client::Client::Connect(settings);
  if (!client.ok()) return client.status();
  absl::Status status = CheckOwnTable(*client, options.table, options.work);
  if (!status.ok() || options.work != Work::kTransactGroup) return status;
  return CheckOwnTable(*client, options.other_table(), options.work);
}

}  // namespace fastpath::bench
