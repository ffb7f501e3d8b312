// The daemon's current warnings, and the last error of each mapping and of the stream. They reach
// people through the log, the metrics and `fastpath-pair status`.
//
// Threads: any. Memory: a text for each mapping and for each hazard.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

namespace fastpath::hybrid {

class Notices {
 public:
  struct Error {
    int64_t at_s = 0;  // Since the Unix epoch.
    std::string text;
  };

  // Replaces the warnings of a topic, and logs the new ones.
  void Warn(const std::string& topic, std::vector<std::string> texts);
  // `mapping` is empty for the stream.
  void Fail(const std::string& mapping, std::string text);

  std::vector<std::string> warnings() const;
  std::map<std::string, Error> errors() const;
  bool FailedSince(const std::string& mapping, int64_t since_s) const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::vector<std::string>> warnings_;
  std::map<std::string, Error> errors_;
};

}  // namespace fastpath::hybrid
