// Starts a call to Fastpath, so that one thread can wait for many. Threads: any.
#pragma once

#include <future>
#include <utility>

#include "client/client.h"

namespace fastpath::hybrid {

template <class T>
using Pending = std::future<client::Result<T>>;

template <class T>
Pending<T> Launch(client::Operation<T> call) {
  std::promise<client::Result<T>> promise;
  Pending<T> pending = promise.get_future();
  std::move(call).Then([promise = std::move(promise)](client::Result<T> result) mutable {
    promise.set_value(std::move(result));
  });
  return pending;
}

}  // namespace fastpath::hybrid
