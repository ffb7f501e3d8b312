#include "partition/regions/increments.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "partition/expression/addend.h"
#include "partition/model/codec.h"

namespace fastpath::partition::regions {
namespace {

std::string_view CounterValue(std::string_view item, std::string_view name) {
  return item.empty() ? item : model::FindEncoded(item, name);
}

absl::Status NoCount(const std::string& name) {
  return absl::InvalidArgumentError(
      absl::StrCat("the attribute ", name, " is a counter, so its values and increments must be ",
                   "numbers below 10^", kWrittenCountDigits, " with at most nine decimals"));
}

}  // namespace

absl::StatusOr<Increments> FindIncrements(const api::Table& table, const api::UpdateTree* update,
                                          std::string_view before, std::string_view after) {
  Increments found;
  int plain = 0;  // Increments that alone explain their counter's new value.
  for (const std::string& name : table.counters()) {
    const std::string_view was = CounterValue(before, name);
    const std::string_view is = CounterValue(after, name);
    const auto addend = update ? expression::FindAddend(*update, name) : std::nullopt;
    if (!addend.has_value() && (is.empty() || is == was)) continue;
    const std::optional<Amount> count = AmountOfValue(is, kWrittenCountDigits);
    if (!count.has_value()) return NoCount(name);
    if (!addend.has_value()) continue;
    const std::optional<Amount> amount = AmountOfValue(addend->value, kWrittenCountDigits);
    if (!amount.has_value()) return NoCount(name);
    found.list.push_back({name, addend->subtracts ? -*amount : *amount});
    const std::optional<Amount> earlier = was.empty() ? 0 : AmountOfValue(was, kStoredCountDigits);
    if (earlier == *count - found.list.back().amount) ++plain;
  }
  found.only = plain > 0 && plain == update->set_size() + update->add_size() +
                                         update->remove_size() + update->delete__size();
  return found;
}

std::string EncodeIncrements(const Increments& increments) {
  if (increments.list.empty()) return "";
  model::Item amounts;
  for (const Increments::One& one : increments.list) {
    amounts.Set(one.name, *model::DecodeValue(ValueOfAmount(one.amount)));
  }
  return static_cast<char>(increments.only) + model::EncodeItem(amounts);
}

absl::StatusOr<Increments> DecodeIncrements(std::string_view bytes) {
  Increments increments;
  if (bytes.empty()) return increments;
  const auto damaged = [] { return absl::DataLossError("a lock's increments are damaged"); };
  const absl::StatusOr<model::Item> amounts = model::DecodeItem(bytes.substr(1));
  if (!amounts.ok() || static_cast<uint8_t>(bytes[0]) > 1) return damaged();
  increments.only = bytes[0] != 0;
  for (const auto& [name, value] : *amounts) {
    const std::optional<Amount> amount =
        AmountOfValue(model::EncodeValue(value), kWrittenCountDigits);
    if (!amount.has_value()) return damaged();
    increments.list.push_back({name, *amount});
  }
  return increments;
}

}  // namespace fastpath::partition::regions
