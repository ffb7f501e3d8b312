// The TLS files of a client or a node, read again when they change. Files that are wrong, or only
// half replaced, leave the earlier ones in use.
//
// Thread-safe. It has no timer: a call looks at the files, at most once a second.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "client/internal/io/tls/credentials.h"

namespace fastpath::client::internal {

class TlsContext {
 public:
  // See TlsCredentials::Read.
  explicit TlsContext(TlsFiles files, std::vector<std::string> node_hosts = {})
      : files_(std::move(files)), node_hosts_(std::move(node_hosts)) {}

  struct State {
    std::shared_ptr<const TlsCredentials> credentials;  // Null until the files were good once.
    absl::Status problem;                               // Of the files as they are now.
  };
  State Current();

 private:
  const TlsFiles files_;
  const std::vector<std::string> node_hosts_;
  std::mutex mutex_;
  int64_t looked_s_ = -1;
  std::string versions_;  // Of the files that were read last.
  State state_;
};

// Fills a client's empty fields from the environment, and checks that the files can be used.
absl::Status CompleteTlsFiles(TlsFiles& files);

}  // namespace fastpath::client::internal
