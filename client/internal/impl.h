// Makes the operations of a Client, and owns its thread. For the sources that define its calls.
//
// Threads: any.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "client/client.h"
#include "client/internal/core.h"
#include "client/internal/loop.h"
#include "client/internal/micros.h"

namespace fastpath::client {

class Client::Impl {
 public:
  explicit Impl(Options options) : loop_(internal::StartLoop(std::move(options))) {}
  void Stop() { loop_->Stop(); }
  static std::shared_ptr<Impl> Of(const Client& client) { return client.impl_; }

  // `begin(core, done)` starts the operation; `typed(answer)` reads its answer.
  template <class T, class Begin, class Typed>
  static Operation<T> Make(std::shared_ptr<Impl> impl, Begin begin, Typed typed) {
    return Operation<T>([impl = std::move(impl), begin = std::move(begin), typed = std::move(typed),
                         trace = TraceScope::Current()](auto callback) mutable {
      impl->loop_->Submit([begin = std::move(begin), typed = std::move(typed),
                           trace = std::move(trace),
                           callback = std::move(callback)](internal::Core* core) mutable {
        if (core == nullptr) {
          callback(Closed());
          return;
        }
        const internal::Core::Tracing tracing(*core, trace);
        begin(*core, [typed = std::move(typed), callback = std::move(callback)](
                         auto answer) mutable { callback(typed(std::move(answer))); });
      });
    });
  }

  // One request to one target.
  template <class T, class Typed>
  static Operation<T> Ask(std::shared_ptr<Impl> impl, api::Request request, internal::Target target,
                          Milliseconds deadline, Typed typed) {
    return Make<T>(
        std::move(impl),
        [request = std::move(request), target, deadline](internal::Core& core,
                                                         internal::Core::Done done) mutable {
          core.Call(std::move(request), target, internal::ToTimeout(deadline), std::move(done));
        },
        std::move(typed));
  }

  // Changes a table, and waits until every group has the change.
  static Operation<api::Table> Change(std::shared_ptr<Impl> impl, api::UpdateTableRequest change,
                                      Milliseconds deadline);

  // Fails an operation whose arguments make no valid request.
  template <class T>
  static Operation<T> Invalid(std::shared_ptr<Impl> impl, const absl::Status& status) {
    return Operation<T>(
        [impl = std::move(impl), message = std::string(status.message())](auto callback) mutable {
          impl->loop_->Submit([message = std::move(message),
                               callback = std::move(callback)](internal::Core*) mutable {
            callback(Failure{Outcome::kRefused, api::INVALID, std::move(message), std::nullopt});
          });
        });
  }

 private:
  static Failure Closed() {
    return Failure{Outcome::kRefused, api::SHUTTING_DOWN, "the client is closed", std::nullopt};
  }

  std::unique_ptr<internal::Loop> loop_;
};

}  // namespace fastpath::client
