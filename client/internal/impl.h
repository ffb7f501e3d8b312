// Makes the operations of a Client, and owns its thread. For the sources that define its calls.
//
// Threads: any.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "client/client.h"
#include "client/fork.h"
#include "client/internal/core.h"
#include "client/internal/io/once_set.h"
#include "client/internal/loop.h"
#include "client/internal/micros.h"

namespace fastpath::client {

class Client::Impl {
 public:
  explicit Impl(Options options) : loop_(internal::StartLoop(std::move(options))) {}
  ~Impl() {
    if (process_.inherited()) internal::Abandon(loop_);
  }
  void Stop() {
    if (!process_.inherited()) loop_->Stop();
  }
  static std::shared_ptr<Impl> Of(const Client& client) { return client.impl_; }

  // True once for each subject. A forked child must not take its parent's lock.
  bool IsFirstLook(std::string subject) {
    return !process_.inherited() && looks_.IsFirst(std::move(subject));
  }

  // `begin(core, done)` starts the operation; `typed(answer)` reads its answer.
  template <class T, class Begin, class Typed>
  static Operation<T> Make(std::shared_ptr<Impl> impl, Begin begin, Typed typed) {
    // The closures hold only this pointer, so they need no memory of their own.
    auto call = std::make_unique<Call<T, Begin, Typed>>(std::move(impl), std::move(begin),
                                                        std::move(typed));
    return Operation<T>(
        internal::Own(), [call = std::move(call)](auto callback, bool block) mutable {
          const std::shared_ptr<Impl> owner = std::move(call->impl);
          if (owner->process_.inherited()) return callback(Closed(internal::kUsedAfterFork));
          call->callback = std::move(callback);
          absl::AnyInvocable<void()> rest;
          call->rest = block ? &rest : nullptr;
          owner->Run(block, [call = std::move(call)](internal::Core* core, End end) mutable {
            Call<T, Begin, Typed>::Start(std::move(call), core, end);
          });
          if (rest) rest();
        });
  }

  // One request to one target.
  template <class T, class Typed>
  static Operation<T> Ask(std::shared_ptr<Impl> impl, api::Request&& request,
                          internal::Target target, Milliseconds deadline, Typed typed) {
    return Make<T>(
        std::move(impl),
        [request = std::make_unique<api::Request>(std::move(request)), target, deadline](
            internal::Core& core, internal::Core::Done done) {
          core.Call(std::move(*request), target, internal::ToTimeout(deadline), std::move(done));
        },
        std::move(typed));
  }

  // Changes a table, and waits until every group has the change.
  static Operation<api::Table> Change(std::shared_ptr<Impl> impl, api::UpdateTableRequest change,
                                      Milliseconds deadline);

  // Fails an operation whose arguments make no valid request.
  template <class T>
  static Operation<T> Invalid(std::shared_ptr<Impl> impl, const absl::Status& status) {
    Failure invalid{Outcome::kRefused, api::INVALID, std::string(status.message()), std::nullopt};
    return Operation<T>(internal::Own(), [impl = std::move(impl), invalid = std::move(invalid)](
                                             auto callback, bool block) mutable {
      if (impl->process_.inherited()) return callback(std::move(invalid));
      impl->Run(block, [invalid = std::move(invalid), callback = std::move(callback)](
                           internal::Core*, End end) mutable {
        callback(std::move(invalid));
        end();
      });
    });
  }

 private:
  using End = internal::Loop::End;

  // The state of an operation, from its making to its callback.
  template <class T, class Begin, class Typed>
  struct Call {
    Call(std::shared_ptr<Impl> impl, Begin begin, Typed typed)
        : impl(std::move(impl)), begin(std::move(begin)), typed(std::move(typed)) {}

    static void Start(std::unique_ptr<Call> call, internal::Core* core, End end) {
      if (core == nullptr) return call->callback(Closed("the client is closed"));
      call->end = end;
      // These leave the call, which may end while they are in use.
      Begin begin = std::move(call->begin);
      const std::string trace = std::move(call->trace);
      const internal::Core::Tracing tracing(*core, trace);
      begin(*core, [call = std::move(call)](auto&& answer) mutable {
        Finish(std::move(call), std::forward<decltype(answer)>(answer));
      });
    }

    template <class Answer>
    static void Finish(std::unique_ptr<Call> call, Answer&& answer) {
      const End ended = call->end;
      if (auto* const rest = call->rest) {
        *rest = [call = std::move(call), answer = std::forward<Answer>(answer)]() mutable {
          call->callback(call->typed(std::move(answer)));
        };
      } else {
        call->callback(call->typed(std::forward<Answer>(answer)));
        call.reset();
      }
      ended();
    }

    std::shared_ptr<Impl> impl;  // Null once the operation has begun.
    Begin begin;
    Typed typed;
    std::string trace = TraceScope::Current();
    typename Operation<T>::Callback callback;
    End end;
    // A blocking caller decodes its own answer, so that many of them do not wait for one thread.
    // It finds that work here. Null: nobody blocks.
    absl::AnyInvocable<void()>* rest = nullptr;
  };

  void Run(bool block, internal::Loop::Job job) {
    block ? loop_->Await(std::move(job)) : loop_->Submit(std::move(job));
  }

  static Failure Closed(const char* why) {
    return Failure{Outcome::kRefused, api::SHUTTING_DOWN, why, std::nullopt};
  }

  const internal::ProcessMark process_;
  std::unique_ptr<internal::Loop> loop_;
  internal::OnceSet looks_;
};

}  // namespace fastpath::client
