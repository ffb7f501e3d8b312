// The base of targets that call DynamoDB's API. Each lane has a keep-alive connection, and all are
// in one epoll loop. Each call is signed and has boto3's headers, with an invocation id. The
// program ends if the gateway refuses a call as invalid.
//
// Threads: the one that polls.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "bench/generator/target.h"

namespace fastpath::bench {

class SdkCallers : public Target {
 public:
  // `port` is on 127.0.0.1. The first key in `keys_file` signs the calls.
  SdkCallers(uint16_t port, const std::string& keys_file, size_t lanes);
  ~SdkCallers() override;

  void Listen(Listener* listener) override;
  void Poll(Clock::time_point until) override;

 protected:
  // The call ends as kMissing if it succeeds with a body that lacks the text `wanted`.
  void Call(size_t lane, std::string_view operation, const std::string& body,
            std::string_view wanted = "");
  std::string NewUuid();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace fastpath::bench
