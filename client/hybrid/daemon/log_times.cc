#include "client/hybrid/daemon/log_times.h"

namespace fastpath::hybrid {

void LogTimes::Note(Lsn position, int64_t us) {
  if (!moments_.empty() && position < moments_.back().position) moments_.clear();  // Set back.
  if (!moments_.empty() && position == moments_.back().position) return;
  if (moments_.size() == kLimit) {
    // Drops every other entry, but not the first, which is the oldest.
    for (size_t i = 1; i < kLimit / 2; ++i) moments_[i] = moments_[2 * i];
    moments_.resize(kLimit / 2);
  }
  moments_.push_back({position, us});
}

LogTimes::Moment LogTimes::FirstAfter(Lsn confirmed) {
  while (!moments_.empty() && moments_.front().position <= confirmed) moments_.pop_front();
  return moments_.empty() ? Moment{} : moments_.front();
}

}  // namespace fastpath::hybrid
