// The same as client/asio.h, for Boost.Asio.
//
// Threads: any. The handler runs on its associated executor, never inside Async.
#pragma once

// Some versions of asio use std::exchange without this.
#include <utility>
//
#include <boost/asio.hpp>
#include <memory>
#include <stop_token>

#include "client/async.h"

namespace fastpath::client {
namespace internal {

struct BoostAsio {
#ifdef BOOST_ASIO_HAS_CO_AWAIT
  using DefaultToken = ::boost::asio::use_awaitable_t<>;
#else
  struct DefaultToken;  // This asio knows no coroutines with this compiler, so pass a token.
#endif

  template <class Token, class T>
  static auto Initiate(std::remove_reference_t<Token>& token, Operation<T> call) {
    return ::boost::asio::async_initiate<Token, void(Result<T>)>(BeginAsync<BoostAsio>(), token,
                                                                 std::move(call));
  }
  static auto WorkingExecutor(const auto& handler) {
    return ::boost::asio::prefer(
        ::boost::asio::get_associated_executor(handler, ::boost::asio::system_executor()),
        ::boost::asio::execution::outstanding_work.tracked);
  }
  template <class Executor>
  static std::shared_ptr<PendingHandlers> PendingOf(const Executor& executor) {
    if constexpr (::boost::asio::can_query_v<Executor, ::boost::asio::execution::context_t>) {
      ::boost::asio::execution_context& context =
          ::boost::asio::query(executor, ::boost::asio::execution::context);
      return ::boost::asio::use_service<PendingService<::boost::asio::execution_context>>(context)
          .handlers;
    }
    return std::make_shared<PendingHandlers>();
  }
  static void Post(const auto& executor, auto work) {
    ::boost::asio::post(executor, std::move(work));
  }
#if BOOST_ASIO_VERSION >= 101900
  static std::stop_token WatchSlot(const auto& handler) {
    return StopTokenOfSlot<::boost::asio::cancellation_type>(
        ::boost::asio::get_associated_cancellation_slot(handler));
  }
  static void ClearSlot(const auto& handler) {
    ::boost::asio::get_associated_cancellation_slot(handler).clear();
  }
#else  // It cannot cancel single operations.
  static std::stop_token WatchSlot(const auto& /*handler*/) { return {}; }
  static void ClearSlot(const auto& /*handler*/) {}
#endif
};

}  // namespace internal

// A source that has both kinds of asio names this namespace.
inline namespace with_boost {

// The completion's signature is void(Result<T>). A cancellation acts like Operation::StopOn.
template <class T, class Token = internal::BoostAsio::DefaultToken>
auto Async(Operation<T> call, Token&& token = Token()) {
  return internal::AsyncWith<internal::BoostAsio>(std::move(call), std::forward<Token>(token));
}

}  // namespace with_boost
}  // namespace fastpath::client
