// Tells a server that works on a long statement from one that will never answer.
//
// TCP notices lost packets. It does not notice a frozen server, or a frozen proxy, because their
// kernel still acknowledges everything. So after 4 seconds without a byte, this class opens a
// second connection to the same address, the probe, and asks what the first connection's session is
// doing:
//
//   the session works, or waits for a lock    wait on, and ask again after 4 seconds
//   the server refuses the probe              the same: it may be at max_connections
//   the session waits for us, twice in a row  silent: the bytes between the two ends get lost
//   the session is gone                       silent
//   no answer within 6 seconds                silent
//
// Only time that the caller spends listening counts. No call blocks.
//
// Threads: as the connection's.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

struct pg_conn;

namespace fastpath::hybrid {

// A connection's process in the server.
struct ServerSession {
  int process = 0;       // 0: unknown, as behind a proxy. Then any answer to a probe is enough.
  std::string started;   // The server's pg_postmaster_start_time().
  bool standby = false;  // The address may lead to another standby each time.
  bool streams = false;
};

class Silence {
 public:
  explicit Silence(ServerSession session);
  ~Silence();

  // The connection carries the replication stream from now on, and the caller asks for replies.
  void ExpectStream() { session_.streams = true; }
  // The connection has received or sent bytes.
  void Heard();
  // The caller has waited for the connection in vain; it calls this about every kSlice. Returns why
  // the connection has to be given up, or null.
  const char* Waited(pg_conn* connection);

 private:
  using Clock = std::chrono::steady_clock;
  class Probe;

  ServerSession session_;
  std::unique_ptr<Probe> probe_;
  Clock::time_point looked_ = Clock::now();
  Clock::duration quiet_{};  // Since the last byte, or the last probe's answer.
  bool was_idle_ = false;    // The last probe found the session waiting for us.
};

}  // namespace fastpath::hybrid
