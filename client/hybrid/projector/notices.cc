#include "client/hybrid/projector/notices.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "client/hybrid/postgres/times.h"

namespace fastpath::hybrid {

void Notices::Warn(const std::string& topic, std::vector<std::string> texts) {
  std::lock_guard lock(mutex_);
  std::vector<std::string>& before = warnings_[topic];
  for (const std::string& text : texts) {
    if (std::ranges::count(before, text) == 0) spdlog::error("unsafe reason=\"{}\"", text);
  }
  before = std::move(texts);
}

void Notices::Fail(const std::string& mapping, std::string text) {
  std::lock_guard lock(mutex_);
  errors_[mapping] = {NowS(), std::move(text)};
}

std::vector<std::string> Notices::warnings() const {
  std::lock_guard lock(mutex_);
  std::vector<std::string> all;
  for (const auto& [topic, texts] : warnings_) all.insert(all.end(), texts.begin(), texts.end());
  return all;
}

std::map<std::string, Notices::Error> Notices::errors() const {
  std::lock_guard lock(mutex_);
  return errors_;
}

bool Notices::FailedSince(const std::string& mapping, int64_t since_s) const {
  std::lock_guard lock(mutex_);
  const auto found = errors_.find(mapping);
  return found != errors_.end() && found->second.at_s >= since_s;
}

}  // namespace fastpath::hybrid
