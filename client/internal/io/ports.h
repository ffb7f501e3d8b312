// The client's ports on the operating system and asio. One thread at a time runs the io_context;
// everything here except the clock belongs to that thread.
#pragma once

#include <asio.hpp>
#include <map>
#include <memory>
#include <random>
#include <string>

#include "client/internal/ports.h"

namespace fastpath::client::internal {

class SystemClock : public Clock {
 public:
  Micros Monotonic() override;
  Micros Wall() override;
};

class SystemRandom : public Random {
 public:
  SystemRandom();
  uint64_t Next() override { return engine_(); }

 private:
  std::mt19937_64 engine_;
};

class AsioExecutor : public Executor {
 public:
  AsioExecutor(asio::io_context& io, Clock& clock) : io_(io), clock_(clock) {}
  void Post(Work work) override { asio::post(io_, std::move(work)); }
  TimerId At(Micros monotonic, Work work) override;
  void Cancel(TimerId timer) override { timers_.erase(timer); }

 private:
  asio::io_context& io_;
  Clock& clock_;
  std::map<TimerId, asio::steady_timer> timers_;
  TimerId next_ = 1;
};

class Outbox;
class TlsContext;

// TCP to "host:port", with the client preface and frames of partition/protocol/frame.h.
class TcpDialer : public Dialer {
 public:
  // With `tls` every connection uses TLS. `addresses` are as in Options: behind a tunnel, a
  // node's certificate must have its advertised name.
  TcpDialer(asio::io_context& io, std::shared_ptr<TlsContext> tls,
            const std::map<std::string, std::string>& addresses = {});

  // Frames that are sent during its life leave at its end, instead of in the loop's next turn.
  class Batch {
   public:
    explicit Batch(TcpDialer& dialer);
    ~Batch();
    Batch(const Batch&) = delete;
    Batch& operator=(const Batch&) = delete;

   private:
    Outbox& outbox_;
  };

  void Dial(const std::string& address,
            std::function<void(absl::StatusOr<std::unique_ptr<Channel>>)> done) override;

 private:
  asio::io_context& io_;
  std::shared_ptr<TlsContext> tls_;
  std::shared_ptr<Outbox> outbox_;
  std::map<std::string, std::string> advertised_hosts_;  // By the address to dial.
  std::map<std::string, size_t> dials_;                  // Counts them for each address.
};

}  // namespace fastpath::client::internal
