// The floor's log: a preallocated file that is used as a ring. It is never read, because the floor
// has no recovery.
#pragma once

#include <string>
#include <string_view>

namespace fastpath::bench {

class FloorLog {
 public:
  explicit FloorLog(const std::string& path);  // Ends the process on any error.
  ~FloorLog();
  FloorLog(const FloorLog&) = delete;
  FloorLog& operator=(const FloorLog&) = delete;

  void AppendAndSync(std::string_view bytes);  // Blocking; one fdatasync.

 private:
  const int file_;
  size_t at_ = 0;
};

}  // namespace fastpath::bench
