// The TLS settings of one port. A value; the default is a port without TLS.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "client/internal/io/tls/context.h"

namespace fastpath::node {

// Of all ports, for api.TlsStatus. Any thread.
struct TlsCounters {
  std::atomic<uint64_t> refused{0};
  std::atomic<uint64_t> plain{0};
};

struct PortTls {
  std::shared_ptr<client::internal::TlsContext> accepting;  // Null: no TLS.
  std::shared_ptr<client::internal::TlsContext> dialling;   // Null: this node dials without TLS.
  client::internal::TlsDemand demand;                       // Of callers.
  bool required = false;
  std::string plain_refusal;  // Sent to a caller without TLS, if TLS is required.
  std::string name;           // For the log.
  std::shared_ptr<TlsCounters> counters;
};

}  // namespace fastpath::node
