#include "partition/regions/clock.h"

#include <algorithm>
#include <utility>

namespace fastpath::partition::regions {
namespace {

constexpr char kClockFormat = 1;

void PutWide(std::string& out, Amount number) {
  for (; number >= 0x80; number >>= 7) out.push_back(static_cast<char>(number | 0x80));
  out.push_back(static_cast<char>(number));
}

void PutAmount(std::string& out, Amount amount) { PutWide(out, amount << 1 ^ -(amount >> 127)); }

void PutWriteId(std::string& out, WriteId write) {
  PutWide(out, write.region);
  PutWide(out, write.stamp);
}

void PutCounter(std::string& out, const Counter& counter) {
  PutWide(out, counter.name.size());
  out += counter.name;
  out.push_back(static_cast<char>(counter.kind));
  if (counter.kind == Counter::Base::kCount) PutAmount(out, counter.base);
  PutWide(out, counter.shares.size());
  for (const Share& share : counter.shares) {
    PutWide(out, share.region);
    PutWide(out, share.first);
    PutWide(out, share.last);
    PutAmount(out, share.total);
    PutWide(out, share.seen_last);
    PutAmount(out, share.seen_total);
  }
}

// After the first fault, every number that it reads is 0.
class ClockReader {
 public:
  explicit ClockReader(std::string_view bytes) : in_(bytes) {}

  std::optional<Clock> Read() {
    Clock clock;
    Require(Take(kClockFormat) == kClockFormat);
    clock.expired = Take(1) != 0;
    clock.winner.region = TakeRegionAbove(0);
    clock.winner.stamp = Take();
    clock.born = Take();
    uint32_t region = 0;
    for (uint64_t left = Take(kRegionIdLimit); left > 0; --left) {
      region = TakeRegionAbove(region);
      clock.seen.push_back({Take(), region});
    }
    for (uint64_t left = Take(in_.size()); left > 0 && ok_; --left) {
      Counter counter = TakeCounter(clock.born);
      Require(clock.counters.empty() || clock.counters.back().name < counter.name);
      clock.counters.push_back(std::move(counter));
    }
    return ok_ && in_.empty() ? std::optional(std::move(clock)) : std::nullopt;
  }

 private:
  bool Require(bool condition) { return ok_ = ok_ && condition; }

  Amount TakeWide() {
    Amount number = 0;
    for (int shift = 0; Require(!in_.empty() && shift < 128); shift += 7) {
      const auto byte = static_cast<uint8_t>(in_[0]);
      in_.remove_prefix(1);
      number |= Amount{byte & 0x7Fu} << shift;
      if (byte >= 0x80) continue;
      return Require((byte != 0 || shift == 0) && number >> shift == byte) ? number : 0;
    }
    return 0;
  }

  uint64_t Take(uint64_t limit = UINT64_MAX) {
    const Amount number = TakeWide();
    return Require(number <= limit) ? static_cast<uint64_t>(number) : 0;
  }

  Amount TakeAmount() {
    const Amount zigzag = TakeWide();
    return zigzag >> 1 ^ -(zigzag & 1);
  }

  uint32_t TakeRegionAbove(uint32_t previous) {
    const auto region = static_cast<uint32_t>(Take(kRegionIdLimit));
    Require(region > previous);
    return region;
  }

  Counter TakeCounter(uint64_t born) {
    Counter counter;
    const uint64_t length = Take();
    if (!Require(length > 0 && length <= in_.size())) return counter;
    counter.name = in_.substr(0, length);
    in_.remove_prefix(length);
    counter.kind = static_cast<Counter::Base>(Take(static_cast<uint64_t>(Counter::Base::kOther)));
    if (counter.kind == Counter::Base::kCount) counter.base = TakeAmount();
    uint32_t region = 0;
    for (uint64_t left = Take(kRegionIdLimit); left > 0; --left) {
      region = TakeRegionAbove(region);
      const Share share{region, Take(), Take(), TakeAmount(), Take(), TakeAmount()};
      Require(born < share.first && share.first <= share.last && share.seen_last <= share.last);
      counter.shares.push_back(share);
    }
    Require(!counter.shares.empty());
    return counter;
  }

  std::string_view in_;
  bool ok_ = true;
};

}  // namespace

std::string EncodeClock(const Clock& clock) {
  std::string out = {kClockFormat, static_cast<char>(clock.expired)};
  PutWriteId(out, clock.winner);
  PutWide(out, clock.born);
  PutWide(out, clock.seen.size());
  for (const WriteId& write : clock.seen) PutWriteId(out, write);
  PutWide(out, clock.counters.size());
  for (const Counter& counter : clock.counters) PutCounter(out, counter);
  return out;
}

absl::StatusOr<Clock> DecodeClock(std::string_view bytes) {
  std::optional<Clock> clock = ClockReader(bytes).Read();
  if (!clock.has_value()) return absl::DataLossError("an item's clock is damaged");
  return *std::move(clock);
}

uint64_t HighestStamp(const Clock& clock) {
  uint64_t highest = std::max(clock.winner.stamp, clock.born);
  for (const WriteId& write : clock.seen) highest = std::max(highest, write.stamp);
  for (const Counter& counter : clock.counters) {
    for (const Share& share : counter.shares) highest = std::max(highest, share.last);
  }
  return highest;
}

}  // namespace fastpath::partition::regions
