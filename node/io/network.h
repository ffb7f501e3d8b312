// The Network port over TCP: framing by FrameDecoder, every frame written in
// one loop iteration gathered into one writev, reads that feed many frames.
//
// A connection whose peer reads slowly stops being read itself once kPauseReadBytes wait for it, so
// a client cannot make the node buffer without end. Once unsent_limit_bytes wait over all
// connections, kPauseReadEarlyBytes are enough for that. While partial_limit_bytes are held of
// unfinished frames, a client that sends more of a large one is disconnected. Running out of file
// descriptors delays accepting, nothing else.
//
// Threads: the executor's. The executor outlives the network; the network
// outlives its connections.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "node/io/executor.h"
#include "node/io/port_tls.h"
#include "raft/ports.h"

namespace fastpath::node {

class TcpNetwork final : public Network {
 public:
  struct Options {
    std::string preface;  // Sent by the connecting side, expected by the accepting one.
    size_t frame_limit_bytes = 4u << 20;
    size_t connection_limit = 4096;  // Accepted ones; more are closed at once.
    // Over all connections: output that the other sides do not read, and
    // unfinished frames.
    size_t unsent_limit_bytes = SIZE_MAX;
    size_t partial_limit_bytes = SIZE_MAX;
    PortTls tls;
    std::string advertised;  // The listener's address for others, if that differs.
  };
  TcpNetwork(AsioExecutor* executor, Options options);
  ~TcpNetwork() override;

  absl::StatusOr<std::string> Listen(const std::string& address, OnAccept on_accept) override;
  void Connect(const std::string& address,
               std::function<void(absl::StatusOr<std::unique_ptr<Connection>>)> done) override;

 private:
  struct Listener;
  struct Shared;
  std::shared_ptr<Shared> shared_;
  std::vector<std::shared_ptr<Listener>> listeners_;
};

}  // namespace fastpath::node
