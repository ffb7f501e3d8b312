// The base of targets that call DynamoDB's API. The lanes have keep-alive connections, which are
// all in one epoll loop. Each request is signed and has boto3's headers, and each call has an
// invocation id. The program ends if the gateway refuses a call as invalid.
//
// Threads: the one that polls.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "bench/generator/target.h"

namespace fastpath::bench {

struct SdkOptions {
  uint16_t port = 0;      // On 127.0.0.1.
  std::string keys_file;  // Its first key signs the calls.
  std::string ca_file;    // Empty: no TLS.
  // So many lanes share a connection. If they are several, their calls travel in bundles.
  size_t bundle_calls = 1;
};

class SdkCallers : public Target {
 public:
  SdkCallers(const SdkOptions& options, size_t lanes);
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
