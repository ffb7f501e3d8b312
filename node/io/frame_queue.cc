#include "node/io/frame_queue.h"

#include <utility>

namespace fastpath::node {

bool FrameQueue::Add(std::string_view frame) {
  bytes_ += frame.size();
  added_.emplace_back(frame);
  return added_.size() == 1;
}

void FrameQueue::Publish() {
  if (added_.empty()) return;
  std::unique_lock lock(mutex_);
  const bool was_empty = published_.empty();
  for (std::string& frame : added_) published_.push_back(std::move(frame));
  lock.unlock();
  added_.clear();
  if (was_empty) Wake();
}

std::vector<std::string> FrameQueue::TakeBack() {
  const std::lock_guard lock(mutex_);
  if (!published_.empty()) return {};
  for (const std::string& frame : added_) bytes_ -= frame.size();
  return std::exchange(added_, {});
}

void FrameQueue::SetWake(std::function<void()> wake) {
  const std::lock_guard lock(wake_mutex_);
  wake_ = std::move(wake);
}

std::vector<std::string> FrameQueue::Take() {
  std::vector<std::string> frames;
  size_t taken_bytes = 0;
  std::unique_lock lock(mutex_);
  for (; !published_.empty() && taken_bytes < kTurnBytes; published_.pop_front()) {
    taken_bytes += frames.emplace_back(std::move(published_.front())).size();
  }
  const bool remain = !published_.empty();
  lock.unlock();
  bytes_ -= taken_bytes;
  if (remain) Wake();
  return frames;
}

void FrameQueue::Wake() {
  const std::lock_guard lock(wake_mutex_);
  if (wake_) wake_();
}

}  // namespace fastpath::node
