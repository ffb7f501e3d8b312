// A filesystem for one node that can be full: ext4 on a loop device. It needs
// root; without it why_not() says so and the test skips.
//
// One thread. The owner ends the processes that use it before destroying it.
#pragma once

#include <cstdint>
#include <string>

namespace fastpath::fault {

class LoopDisk {
 public:
  // Mounted on the folder `at`, which is created; the image lies beside it.
  LoopDisk(std::string at, uint64_t bytes);
  ~LoopDisk();
  LoopDisk(const LoopDisk&) = delete;
  LoopDisk& operator=(const LoopDisk&) = delete;

  const std::string& path() const { return at_; }
  const std::string& why_not() const { return why_not_; }  // Empty: mounted.

  // Takes all the space that is left, by a file beside those of the node; again, what was freed
  // since. Free gives it back.
  void Fill();
  void Free();

 private:
  std::string ballast() const { return at_ + "/ballast"; }
  bool Run(const std::string& program, const std::string& arguments);

  const std::string at_;
  const std::string image_;
  std::string why_not_;
  bool mounted_ = false;
};

}  // namespace fastpath::fault
