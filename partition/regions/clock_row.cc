#include "partition/regions/clock_row.h"

#include <utility>

#include "partition/regions/merge.h"
#include "storage/keys.h"

namespace fastpath::partition::regions {
namespace {

constexpr char kClockRowFormat = 1;
constexpr char kTombstoneFlag = 1;

}  // namespace

std::string ClockRowKey(const api::Table& table, std::string_view item_key) {
  const storage::DataKeyParts item = *storage::ParseDataKey(item_key);
  return storage::DataKey(table.regions().clock_space(), item.hash, item.keys, {});
}

std::string EncodeClockBody(bool tombstone, std::string_view clock) {
  std::string body = {kClockRowFormat, tombstone ? kTombstoneFlag : '\0'};
  return body.append(clock);
}

absl::StatusOr<ClockRow> DecodeClockBody(Stamp changed, std::string_view body) {
  if (body.size() <= 2 || body[0] != kClockRowFormat || (body[1] & ~kTombstoneFlag) != 0) {
    return absl::DataLossError("a clock row of an unknown format");
  }
  return ClockRow{changed, body[1] == kTombstoneFlag, body.substr(2)};
}

absl::StatusOr<ClockRow> DecodeClockRow(std::string_view value) {
  const absl::StatusOr<ValueHeader> header = TakeValueHeader(value);
  if (!header.ok()) return header.status();
  return DecodeClockBody(header->version, value);
}

absl::StatusOr<Clock> ClockOfRows(const api::Table& table, std::string_view clock,
                                  const ValueHeader* item, Stamp stamp) {
  absl::StatusOr<Clock> found = Clock();
  if (!clock.empty()) {
    found = DecodeClock(clock);
  } else if (item != nullptr) {
    found = ClockOfPlainItem(item->version, table.regions().own());
  }
  if (found.ok() && item != nullptr && item->ExpiredAt(stamp)) return Expired(*std::move(found));
  return found;
}

}  // namespace fastpath::partition::regions
