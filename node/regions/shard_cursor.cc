#include "node/regions/shard_cursor.h"

#include <algorithm>
#include <string>

#include "partition/model/key.h"
#include "partition/protocol/group_id.h"

namespace fastpath::node {
namespace {

constexpr int kMovedKeysPerRequest = 250;  // Keys of the largest size then stay below 1 MiB.
constexpr uint64_t kRecordAgeLimit_us = INT64_MAX / 2;  // So no stamp makes an age negative.

}  // namespace

ShardCursor::Step ShardCursor::next() const {
  if (at_.journal == 0) return Step::kNoteEnd;
  if (!moved_.empty()) return Step::kMovedKeys;
  return at_.scanning && scan_is_next_ && !split_ ? Step::kScan : Step::kFollow;
}

bool ShardCursor::Fill(const GroupRanges& groups, api::ReadStatesRequest& request) const {
  request.set_group(at_.shard.group);
  if (next() == Step::kScan) {
    request.mutable_scan()->set_after(at_.scan_after);
    return true;
  }
  if (next() != Step::kMovedKeys) {
    request.mutable_follow()->set_journal(at_.journal);
    request.mutable_follow()->set_after(at_.after);
    return true;
  }
  const auto owner = std::ranges::lower_bound(groups, moved_.front().first, {}, &GroupRange::last);
  if (owner == groups.end() || owner->group == at_.shard.group) return false;
  request.set_group(owner->group);
  for (const auto& [bucket, key] : moved_) {
    if (bucket > owner->last || request.keys().keys_size() == kMovedKeysPerRequest) break;
    *request.mutable_keys()->add_keys() = key;
  }
  return true;
}

bool ShardCursor::Take(const api::ReadStatesResult& page, Served served) {
  bool fits = true;
  switch (next()) {
    case Step::kNoteEnd:
      fits = TakeEnd(page);
      break;
    case Step::kFollow:
      fits = TakeRecords(page, served);
      break;
    case Step::kScan:
      at_.scan_after = page.scan_after();
      at_.scanning = !page.scan_after().empty();
      scan_is_next_ = false;
      break;
    case Step::kMovedKeys:
      fits = TakeMoved(page);
      break;
  }
  MeetReport();
  return fits;
}

void ShardCursor::Trimmed() {
  *this = ShardCursor({.shard = at_.shard, .met = at_.met}, fresh_at_);
}

bool ShardCursor::MayEndWith(const api::ReadStatesResult& page) const {
  return !page.closed() || (page.successors_size() == 2 && at_.shard.first < at_.shard.last);
}

// The scan begins only after this answer. So every change is in the scan, or in a later record.
bool ShardCursor::TakeEnd(const api::ReadStatesResult& page) {
  if (page.journal() == 0 || !MayEndWith(page)) return false;
  if (page.closed()) {  // Each successor notes its own end.
    successors_.assign(page.successors().begin(), page.successors().end());
    return true;
  }
  at_.journal = page.journal();
  at_.after = page.last();
  at_.scanning = true;
  scan_is_next_ = true;
  TakeReport(page);
  return true;
}

bool ShardCursor::TakeRecords(const api::ReadStatesResult& page, Served served) {
  if (page.journal() != at_.journal || page.after() < at_.after || page.after() > page.last() ||
      !MayEndWith(page)) {
    return false;
  }
  std::deque<std::pair<uint32_t, api::Key>> moved;
  for (const api::Key& key : page.moved()) {
    std::string part;
    if (!model::AppendEncodedKeyPart(part, key.partition()).ok()) return false;
    moved.emplace_back(BucketOfHash(model::KeyHash(part)), key);
  }
  std::ranges::sort(moved, {}, &std::pair<uint32_t, api::Key>::first);
  moved_ = std::move(moved);
  (moved_.empty() ? at_.after : after_moved_) = page.after();
  behind_ = page.after() < page.last();
  scan_is_next_ = true;
  split_ = page.closed();
  if (page.closed() && !behind_) {
    successors_.assign(page.successors().begin(), page.successors().end());
  }
  TakeReport(page);
  if (at_.scanning || !moved_.empty()) return true;
  if (!behind_ && !page.closed()) {
    fresh_at_ = std::max(fresh_at_, served.monotonic);
  } else if (page.read_through() != 0 && page.read_through() <= served.log_time) {
    const uint64_t age = std::min(served.log_time - page.read_through(), kRecordAgeLimit_us);
    fresh_at_ = std::max(fresh_at_, served.monotonic - static_cast<Micros>(age));
  }
  return true;
}

bool ShardCursor::TakeMoved(const api::ReadStatesResult& page) {
  if (page.keys_done() == 0 || page.keys_done() > moved_.size()) return false;
  moved_.erase(moved_.begin(), moved_.begin() + page.keys_done());
  if (moved_.empty()) at_.after = after_moved_;
  return true;
}

// A report that is not met yet stays. A link that is always behind would never meet the newest.
void ShardCursor::TakeReport(const api::ReadStatesResult& page) {
  MeetReport();
  if (!page.has_report() || at_.awaited.stamp != 0) return;
  at_.awaited = {page.last(), page.report().stamp(), page.report().mark()};
}

void ShardCursor::MeetReport() {
  if (at_.awaited.stamp == 0 || at_.scanning || at_.after < at_.awaited.last) return;
  at_.met = std::exchange(at_.awaited, {});
}

// Both halves continue the shard's sequences. So they also inherit its scan and its reports.
std::vector<ShardCursor> ShardCursor::Successors() const {
  const uint32_t middle = MiddleBucket(at_.shard.first, at_.shard.last);
  std::vector<ShardCursor> halves(2, ShardCursor(at_, fresh_at_));
  halves[0].at_.shard = {successors_[0], at_.shard.first, middle - 1};
  halves[1].at_.shard = {successors_[1], middle, at_.shard.last};
  return halves;
}

}  // namespace fastpath::node
