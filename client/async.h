// The common part of client/asio.h and client/boost_asio.h. Programs include one of those. The
// parameter `Asio` names the parts of their asio.
//
// Threads: any.
#pragma once

#include <chrono>
#include <list>
#include <memory>
#include <mutex>
#include <stop_token>
#include <type_traits>
#include <utility>

#include "client/operation.h"

namespace fastpath::client::internal {

// Owns the handlers that wait for calls. An execution context that ends first destroys them, as it
// does those of its own sockets.
class PendingHandlers {
 public:
  using List = std::list<std::shared_ptr<void>>;

  List::iterator Add(std::shared_ptr<void> handler) {
    const std::lock_guard lock(mutex_);
    return handlers_.insert(handlers_.end(), std::move(handler));
  }
  // Runs `post`, unless the context has ended. It cannot end meanwhile.
  template <class Post>
  void Complete(List::iterator handler, Post post) {
    const std::lock_guard lock(mutex_);
    if (closed_) return;
    post();
    handlers_.erase(handler);
  }
  void Close() {
    List dropped;  // They end after the lock, since their destructors may wait for a client.
    const std::lock_guard lock(mutex_);
    closed_ = true;
    dropped.swap(handlers_);
  }

 private:
  std::mutex mutex_;
  List handlers_;
  bool closed_ = false;
};

template <class Context>
class PendingService : public Context::service {
 public:
  using key_type = PendingService;
  static inline typename Context::id id;

  explicit PendingService(Context& context) : Context::service(context) {}
  const std::shared_ptr<PendingHandlers> handlers = std::make_shared<PendingHandlers>();

 private:
  void shutdown() override { handlers->Close(); }
};

template <class Asio>
struct BeginAsync {
  template <class Handler, class T>
  void operator()(Handler handler, Operation<T> call) const {
    if (const std::stop_token stop = Asio::WatchSlot(handler); stop.stop_possible()) {
      call = std::move(call).StopOn(stop);
    }
    auto executor = Asio::WorkingExecutor(handler);
    std::shared_ptr<PendingHandlers> pending = Asio::PendingOf(executor);
    using Waiting = std::pair<Handler, decltype(executor)>;
    auto owned = std::make_shared<Waiting>(std::move(handler), std::move(executor));
    Waiting* const waiting = owned.get();
    const auto place = pending->Add(std::move(owned));
    std::move(call).Then([pending, place, waiting](Result<T> result) {
      pending->Complete(place, [&] {
        Asio::Post(waiting->second,
                   [resume = std::move(waiting->first), ended = std::move(result)]() mutable {
                     Asio::ClearSlot(resume);
                     std::move(resume)(std::move(ended));
                   });
      });
    });
  }
};

// `Kind` is asio's cancellation_type. A total cancellation promises that nothing has happened,
// which a call cannot.
template <class Kind, class Slot>
std::stop_token StopTokenOfSlot(Slot slot) {
  if (!slot.is_connected()) return {};
  std::stop_source source;
  slot.assign([source](Kind kind) mutable {
    if ((kind & (Kind::terminal | Kind::partial)) != Kind::none) source.request_stop();
  });
  return source.get_token();
}

// asio's cancel_after and cancel_at would make a timer on the executor of an I/O object, and a call
// has none. So they become the call's deadline, which the servers then know too.
template <class Token>
concept NeedsTimer = !requires(Token token) {
  token.timer_;
}
&&requires(Token token) { token.cancel_type_; };

template <class Asio, class T, class Token>
auto AsyncWith(Operation<T> call, Token&& token) {
  if constexpr (NeedsTimer<std::decay_t<Token>>) {
    if constexpr (requires { token.timeout_; }) {
      call = std::move(call).Within(token.timeout_);
    } else {
      call = std::move(call).Until(token.expiry_);
    }
    if constexpr (requires { token.token_; }) {
      return AsyncWith<Asio>(std::move(call), std::forward<Token>(token).token_);
    } else {
      return AsyncWith<Asio>(std::move(call), typename Asio::DefaultToken());
    }
  } else {
    return Asio::template Initiate<Token>(token, std::move(call));
  }
}

}  // namespace fastpath::client::internal
