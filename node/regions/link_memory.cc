#include "node/regions/link_memory.h"

namespace fastpath::node {

LinkMemory::Share::~Share() {
  Leave();
  Set(0);
}

void LinkMemory::Share::Set(size_t bytes) {
  const bool was_crowded = crowded();
  memory_.used_ = memory_.used_ - bytes_ + bytes;
  bytes_ = bytes;
  if (was_crowded) WakeFirst();
}

bool LinkMemory::Share::MayFetch() {
  std::list<Share*>& line = memory_.line_;
  if (!crowded() && (line.empty() || line.front() == this)) {
    Leave();
    return true;
  }
  if (!place_) place_ = line.insert(line.end(), this);
  return false;
}

void LinkMemory::Share::Leave() {
  if (!place_) return;
  memory_.line_.erase(*place_);
  place_.reset();
  WakeFirst();
}

void LinkMemory::Share::WakeFirst() const {
  if (!crowded() && !memory_.line_.empty()) memory_.line_.front()->wake_();
}

}  // namespace fastpath::node
