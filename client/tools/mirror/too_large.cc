#include "client/tools/mirror/too_large.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/common/formats/json.h"
#include "partition/model/codec.h"

namespace fastpath::client::mirror {
namespace {

constexpr size_t kNamedItemsLimit = 20;

// DynamoDB pairs the digits from the point outwards. So an even count needs one more pair if the
// point splits a pair.
size_t ExtraBytesOf(const model::Number& number) {
  std::string digits = number.ToString();
  std::erase(digits, '-');
  const size_t point = std::min(digits.find('.'), digits.size());
  std::erase(digits, '.');
  const size_t first = digits.find_first_not_of('0');
  if (first == std::string::npos) return 0;
  const size_t count = digits.find_last_not_of('0') + 1 - first;
  return count % 2 == 0 && (point + first) % 2 == 1 ? 1 : 0;
}

struct Measure {
  size_t extra_bytes = 0;  // Beyond the size that Fastpath counts.
  int levels = 0;

  void Add(const model::Value& value, int level) {
    levels = std::max(levels, level);
    if (value.is(model::Type::kNumber)) {
      extra_bytes += ExtraBytesOf(value.number());
    } else if (value.is(model::Type::kNumberSet)) {
      for (const model::Number& each : value.numbers()) extra_bytes += ExtraBytesOf(each);
    } else if (value.is(model::Type::kList)) {
      for (const model::Value& each : value.list()) Add(each, level + 1);
    } else if (value.is(model::Type::kMap)) {
      for (const auto& [name, each] : value.map()) Add(each, level + 1);
    }
  }
};

// Null: DynamoDB takes the item.
const char* WhyDynamoRefuses(std::string_view text) {
  const bool small = 2 * text.size() <= model::kItemLimitBytes;
  if (small && std::ranges::count(text, '{') <= model::kDepthLimit) return nullptr;
  const absl::StatusOr<model::Item> item =
      formats::JsonParser().ParseItem(text, model::Dialect::kTyped);
  if (!item.ok()) return "it cannot be read";
  Measure measure;
  for (const auto& [name, value] : *item) measure.Add(value, 1);
  if (measure.levels > model::kDepthLimit) return "over 32 levels";
  return model::ItemSizeBytes(*item) + measure.extra_bytes > model::kItemLimitBytes
             ? "over 400 KiB by DynamoDB's count"
             : nullptr;
}

}  // namespace

absl::Status NoteItemsTooLarge(const Setup& setup, const Sides& sides) {
  const absl::StatusOr<Described> described = sides.Check();
  if (!described.ok() || described->source.IsFastpaths() || !described->target.IsFastpaths())
    return described.status();
  Readers readers(setup, sides, *described);
  uint64_t read = 0, found = 0;
  std::vector<std::string> named;
  const auto take = [&](Rows rows) {
    for (const Row& row : rows) {
      const char* const why = WhyDynamoRefuses(row.item);
      if (why != nullptr && ++found <= kNamedItemsLimit)
        named.push_back(absl::StrCat(row.key, " (", why, ")"));
    }
    setup.comparing(read += rows.size(), described->target.items);
    return absl::OkStatus();
  };
  for (size_t segment = 0; segment < kSegments; ++segment) {
    absl::StatusOr<std::string> position = "";
    while (position.ok() && *position != kSegmentEnd)
      position = readers.target.Scan(segment, *position, take);
    if (!position.ok()) return position.status();
  }
  if (found > 0) {
    setup.note(absl::StrCat("DynamoDB would refuse ", found, " of the items: ",
                            absl::StrJoin(named, ", "), found > named.size() ? ", and more" : "",
                            ". Make them smaller or flatter before `mirror run`"));
  }
  return absl::OkStatus();
}

}  // namespace fastpath::client::mirror
