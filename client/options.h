// Options of a client. Plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace fastpath::client {

struct CallReport;  // In client/call_report.h.

// PEM files, which are read again when they change (cluster/manual/operate/SECURITY.md). An empty
// field is taken from the environment variable beside it. With `ca_file` every connection uses TLS.
struct TlsFiles {
  std::string ca_file = {};    // FASTPATH_TLS_CA: the authorities of the nodes' certificates.
  std::string cert_file = {};  // FASTPATH_TLS_CERT: for nodes that require a client certificate.
  std::string key_file = {};   // FASTPATH_TLS_KEY: that certificate's private key.
  std::string crl_file = {};   // FASTPATH_TLS_CRL: lists of revoked certificates.
};

// Every field has an initializer, so that compilers do not warn of those that a program leaves out.
struct Options {
  // The defaults, with $FASTPATH_ENDPOINTS, $FASTPATH_CLUSTER_ID and $FASTPATH_ZONE if these are
  // set. Every client reads the variables that the fields below name.
  static Options FromEnvironment();

  // "host:port" of some nodes of the cluster; the client finds the others through them. One string
  // may list several: "10.0.0.1:7400, 10.0.0.2:7400".
  std::vector<std::string> endpoints = {"127.0.0.1:7400"};
  // For every operation whose own options set none. At most 9 minutes, because servers
  // remember a write for 10 (client/DESIGN.md "Sessions").
  std::chrono::milliseconds deadline = std::chrono::seconds(10);
  // A request without an answer for this long is sent again, under the same session.
  // The time doubles with each such try of the operation.
  std::chrono::milliseconds try_timeout = std::chrono::seconds(2);

  // Limits on operations that are sent and not answered yet. Further operations wait;
  // past `max_waiting` they are refused OVERLOADED at once. Bytes are those of requests.
  // Throttled operations back off in as much room again; past that they are refused at once.
  size_t max_in_flight = 4096;
  size_t max_in_flight_bytes = 64u << 20;
  size_t max_waiting = 65536;
  size_t max_waiting_bytes = 64u << 20;

  // The zone that the program runs in, as in the nodes' `node.zone`. Eventual reads then go to a
  // replica in this zone, if one answers.
  std::string zone = {};

  TlsFiles tls = {};

  // The access key: the line that `fastpath key` prints, a file with it, or a function that returns
  // it without blocking. The first that is set counts; then $FASTPATH_KEY and $FASTPATH_KEY_FILE.
  // The client's thread asks the file or function again every second.
  std::string access_key = {};
  std::string key_file = {};
  std::function<std::string()> key_source = {};

  // If only one read is in flight, its thread polls for the answer this long before it sleeps.
  // That saves a wake-up. While answers take longer, it hardly ever polls. 0: it never does.
  std::chrono::microseconds busy_poll{100};

  // For bulk loads: single writes and batches give way to other clients' requests. While there are
  // any, each write may wait for up to a second.
  bool background = false;
  // For programs that project rows: reads spend no budget of a table that the key may project into
  // or manage. The key's own budget still applies.
  bool upkeep = false;

  // For tunnels and forwarded ports: the "host:port" to dial for a node's advertised address
  // (cluster/manual/use/CONNECTING.md). If it is empty: $FASTPATH_ADDRESSES, as
  // "ADVERTISED=HOST:PORT,...".
  std::map<std::string, std::string> addresses = {};
  // The only cluster that the client may call, as `fastpath cluster status --json` prints it. If it
  // is empty, the client stays with the cluster that it meets first.
  std::string cluster_id = {};

  // Runs once for each call, just before the program gets the result, and on the same thread. So
  // several threads may run it at once. It must not block, and an exception ends the process.
  std::function<void(const CallReport&)> on_call = {};

  // Every call has `no_fresh`, unless it has `fresh`.
  bool no_fresh = false;
};

inline constexpr std::chrono::minutes kDeadlineLimit{9};

}  // namespace fastpath::client
