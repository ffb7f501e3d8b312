// The client's ports as thin forwards to a node's. The dialer serves the simulation; a real node
// dials with the client's own (node/io/region_access.h).
//
// Threads: the wrapped executor's. Ownership: the wrapped ports outlive these.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/internal/ports.h"
#include "raft/ports.h"

namespace fastpath::node {

class ClientClock : public client::internal::Clock {
 public:
  explicit ClientClock(fastpath::Clock* clock) : clock_(clock) {}
  Micros Monotonic() override { return clock_->Monotonic(); }
  Micros Wall() override { return clock_->Wall(); }

 private:
  fastpath::Clock* clock_;
};

class ClientRandom : public client::internal::Random {
 public:
  explicit ClientRandom(fastpath::Random* random) : random_(random) {}
  uint64_t Next() override { return random_->Next(); }

 private:
  fastpath::Random* random_;
};

class ClientExecutor : public client::internal::Executor {
 public:
  explicit ClientExecutor(fastpath::Executor* executor) : executor_(executor) {}
  void Post(Task work) override { executor_->Post(std::move(work)); }
  TimerId At(Micros monotonic, Task work) override {
    return executor_->At(monotonic, std::move(work));
  }
  void Cancel(TimerId timer) override { executor_->Cancel(timer); }

 private:
  fastpath::Executor* executor_;
};

class ClientChannel : public client::internal::Channel {
 public:
  explicit ClientChannel(std::unique_ptr<Connection> connection)
      : connection_(std::move(connection)) {}
  void Start(Handlers handlers) override {
    connection_->Start({.on_frame = std::move(handlers.on_frame),
                        .on_close = std::move(handlers.on_close),
                        .on_part = std::move(handlers.on_part)});
  }
  void Send(std::string_view frame) override { connection_->SendCopy(frame); }
  size_t unsent() const override { return 0; }  // A simulated network takes everything.

 private:
  std::unique_ptr<Connection> connection_;
};

class ClientDialer : public client::internal::Dialer {
 public:
  explicit ClientDialer(Network* network) : network_(network) {}
  void Dial(const std::string& address,
            std::function<void(absl::StatusOr<std::unique_ptr<client::internal::Channel>>)> done)
      override {
    network_->Connect(address, [done](absl::StatusOr<std::unique_ptr<Connection>> connection) {
      if (!connection.ok()) return done(connection.status());
      done(std::make_unique<ClientChannel>(*std::move(connection)));
    });
  }

 private:
  Network* network_;
};

}  // namespace fastpath::node
