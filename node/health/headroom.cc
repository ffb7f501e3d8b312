#include "node/health/headroom.h"

#include "absl/strings/str_cat.h"

namespace fastpath::node {
namespace {

constexpr Micros kLimitWarning_us = 60'000'000;
constexpr Micros kHeadroomSpan_us = 30'000'000;
constexpr int kLastingSpans = 6;
constexpr int kTightPercent = 70;
constexpr char kHeadroomAdvice[] = ". See 'A group has no headroom' in the runbook (RUNBOOK.md)";

}  // namespace

// Null unless this node leads a group that has all keys, and will not split by itself.
Replica* Headroom::OnlyGroup() const {
  Replica* replica = env_.options->split.manual ? shard_->Find(raft::kMetaGroup + 1) : nullptr;
  if (replica == nullptr || !replica->serving()) return nullptr;
  const storage::BucketRange buckets = replica->machine()->buckets();
  return buckets.first == 0 && buckets.last == UINT16_MAX ? replica : nullptr;
}

void Headroom::MeasureWork(Micros now) {
  if (!processor_time_ || now - work_.began < kHeadroomSpan_us) return;
  const Span ended = std::exchange(work_, {now, processor_time_()});
  busy_percent_ =
      static_cast<uint32_t>(100 * (work_.processor_us - ended.processor_us) / (now - ended.began));
}

void Headroom::Tick(Micros now) {
  MeasureWork(now);
  if (std::exchange(refusals_, env_.metrics->limit_refusals) != env_.metrics->limit_refusals)
    limited_until_ = now + kLimitWarning_us;
  Replica* replica = OnlyGroup();
  if (replica == nullptr) {
    busy_spans_ = waiting_spans_ = 0;
    return outgrown_.clear();
  }
  ++span_.ticks;
  if (replica->raft_group().applied() < replica->raft().commit()) ++span_.behind;
  if (now - span_.began < kHeadroomSpan_us) return;
  const Span ended = std::exchange(span_, {now, processor_time_ ? processor_time_() : 0});
  outgrown_ = JudgeSpan(*replica, ended);
}

std::string Headroom::JudgeSpan(const Replica& replica, const Span& span) {
  const Micros worked = span_.processor_us - span.processor_us;
  busy_spans_ = 100 * worked > kTightPercent * (span_.began - span.began) ? busy_spans_ + 1 : 0;
  waiting_spans_ = 100 * span.behind > kTightPercent * span.ticks ? waiting_spans_ + 1 : 0;
  if (busy_spans_ >= kLastingSpans)
    return absl::StrCat("its thread has been over ", kTightPercent, " % busy for minutes");
  if (waiting_spans_ >= kLastingSpans) return "its writes keep waiting for the storage engine";
  uint64_t bytes = 0;
  for (const storage::KeyRange& range : replica.machine()->ranges()) {
    // Recorded answers can be far larger than the items, but last only minutes.
    if (range.begin.starts_with(static_cast<char>(storage::KeyKind::kData)))
      bytes += env_.engine->rough_bytes(range);
  }
  const uint64_t limit = env_.options->split.limits.bytes;
  if (bytes <= limit / 100 * kTightPercent) return "";
  return absl::StrCat("it has ", bytes >> 20, " MiB, and split.bytes is ", limit >> 20, " MiB");
}

void Headroom::Describe(api::StatusResult& status) const {
  if (limited()) {
    status.add_warnings(
        absl::StrCat("slows writes at a limit: ", env_.metrics->limit_refusal, kHeadroomAdvice));
  }
  if (outgrown()) {
    status.add_warnings(absl::StrCat(
        "leads the only data group, which may soon be too few: ", outgrown_, kHeadroomAdvice));
  }
}

}  // namespace fastpath::node
