#include "node/config/loopback.h"

#include <arpa/inet.h>

#include "partition/protocol/host_port.h"

namespace fastpath::node {

bool IsLoopback(const std::string& address) {
  const std::string host = SplitHostPort(address)->host;
  if (host == "localhost") return true;
  in_addr v4{};
  if (inet_pton(AF_INET, host.c_str(), &v4) == 1) return (ntohl(v4.s_addr) >> 24) == 127;
  in6_addr v6{};
  return inet_pton(AF_INET6, host.c_str(), &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6);
}

}  // namespace fastpath::node
