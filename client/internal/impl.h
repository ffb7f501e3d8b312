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
#include "client/internal/io/call_watch.h"
#include "client/internal/io/cleared_uses.h"
#include "client/internal/loop.h"
#include "client/internal/micros.h"

namespace fastpath::client {

class Client::Impl {
 public:
  // As the name of a call, it keeps the call from Options::on_call.
  static constexpr const char* kUnreported = nullptr;

  explicit Impl(Options options)
      : on_call_(std::move(options.on_call)),
        no_fresh_(options.no_fresh),
        loop_(internal::StartLoop(std::move(options))) {}
  ~Impl() {
    if (process_.inherited()) internal::Abandon(loop_);
  }
  void Stop() {
    if (!process_.inherited()) loop_->Stop();
  }
  static std::shared_ptr<Impl> Of(const Client& client) { return client.impl_; }
  bool no_fresh() const { return no_fresh_; }

  // Null in a forked child, which must not take its parent's lock.
  std::shared_ptr<internal::ClearedUses> cleared() const {
    return process_.inherited() ? nullptr : cleared_;
  }

  // `begin(core, done)` starts the operation; `typed(answer)` reads its answer. Its `name` is by
  // default that of the method that makes it.
  template <class T, class Begin, class Typed>
  static Operation<T> Make(std::shared_ptr<Impl> impl, Begin begin, Typed typed,
                           const char* name = __builtin_FUNCTION()) {
    // The closures hold only this pointer, so they need no memory of their own.
    auto call = std::make_unique<Call<T, Begin, Typed>>(std::move(impl), std::move(begin),
                                                        std::move(typed));
    return Operation<T>(
        internal::Own(), [call = std::move(call), name](auto callback, bool block) mutable {
          const std::shared_ptr<Impl> owner = std::move(call->impl);
          if (owner->process_.inherited()) return callback(Closed(internal::kUsedAfterFork));
          call->callback = std::move(callback);
          call->watch = owner->Watch(name, call->trace);
          if (call->watch) call->trace = call->watch->trace();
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
                          internal::Target target, Milliseconds deadline, Typed typed,
                          const char* name = __builtin_FUNCTION()) {
    return Make<T>(
        std::move(impl),
        [request = std::make_unique<api::Request>(std::move(request)), target, deadline](
            internal::Core& core, internal::Core::Done done) {
          core.Call(std::move(*request), target, internal::ToTimeout(deadline), std::move(done));
        },
        std::move(typed), name);
  }

  // Changes a table, and waits until every group has the change.
  static Operation<api::Table> Change(std::shared_ptr<Impl> impl, api::UpdateTableRequest change,
                                      Milliseconds deadline,
                                      const char* name = __builtin_FUNCTION());

  // Fails an operation whose arguments make no valid request.
  template <class T>
  static Operation<T> Invalid(std::shared_ptr<Impl> impl, const absl::Status& status,
                              const char* name = __builtin_FUNCTION()) {
    Failure invalid{Outcome::kRefused, api::INVALID, std::string(status.message()), std::nullopt};
    auto begin = [impl = std::move(impl), invalid = std::move(invalid), name,
                  trace = TraceScope::Current()](typename Operation<T>::Callback callback,
                                                 bool block) mutable {
      if (impl->process_.inherited()) return callback(std::move(invalid));
      auto refuse = [watch = impl->Watch(name, trace), invalid = std::move(invalid),
                     callback = std::move(callback)](internal::Core*, End end) mutable {
        Deliver<T>(watch.get(), callback, std::move(invalid));
        end();
      };
      block ? refuse(nullptr, {}) : impl->loop_->Submit(std::move(refuse));
    };
    return Operation<T>(internal::Own(), std::move(begin));
  }

 private:
  using End = internal::Loop::End;

  // The state of an operation, from its making to its callback.
  template <class T, class Begin, class Typed>
  struct Call {
    Call(std::shared_ptr<Impl> impl, Begin begin, Typed typed)
        : impl(std::move(impl)), begin(std::move(begin)), typed(std::move(typed)) {}

    static void Start(std::unique_ptr<Call> call, internal::Core* core, End end) {
      if (core == nullptr) return call->Give(Closed("the client is closed"));
      call->end = end;
      // These leave the call, which may end while they are in use.
      Begin begin = std::move(call->begin);
      const std::string trace = std::move(call->trace);
      const internal::Core::Tracing tracing(*core, trace);
      const internal::Core::Recording recording(*core,
                                                call->watch ? call->watch->Begin(*core) : nullptr);
      begin(*core, [call = std::move(call)](auto&& answer) mutable {
        Finish(std::move(call), std::forward<decltype(answer)>(answer));
      });
    }

    template <class Answer>
    static void Finish(std::unique_ptr<Call> call, Answer&& answer) {
      const End ended = call->end;
      if (call->watch) call->watch->End();
      if (auto* const rest = call->rest) {
        *rest = [call = std::move(call), answer = std::forward<Answer>(answer)]() mutable {
          call->Give(call->typed(std::move(answer)));
        };
      } else {
        call->Give(call->typed(std::forward<Answer>(answer)));
        call.reset();
      }
      ended();
    }

    void Give(Result<T>&& result) { Deliver<T>(watch.get(), callback, std::move(result)); }

    std::shared_ptr<Impl> impl;  // Null once the operation has begun.
    Begin begin;
    Typed typed;
    std::string trace = TraceScope::Current();
    typename Operation<T>::Callback callback;
    std::unique_ptr<internal::CallWatch> watch;  // May be null.
    End end;
    // A blocking caller decodes its own answer, so that many of them do not wait for one thread.
    // It finds that work here. Null: nobody blocks.
    absl::AnyInvocable<void()>* rest = nullptr;
  };

  std::unique_ptr<internal::CallWatch> Watch(const char* name, const std::string& trace) {
    return internal::CallWatch::IfNeeded(*loop_, on_call_, name, trace);
  }

  // A batch's result is ok although items have failed. Metrics must not take that for a success.
  static const Failure* FailureOfItems(const BatchWriteAnswer& batch) {
    const auto& left = batch.unknown.empty() ? batch.unprocessed : batch.unknown;
    return left.empty() ? nullptr : &left.front().why;
  }
  static const Failure* FailureOfItems(const BatchGetAnswer& batch) {
    return batch.unprocessed.empty() ? nullptr : &batch.unprocessed.front().why;
  }
  static const Failure* FailureOfItems(const auto& /*other*/) { return nullptr; }

  // The callback may begin the next step of a longer call, which has the same limit.
  template <class T>
  static void Deliver(const internal::CallWatch* watch, typename Operation<T>::Callback& callback,
                      Result<T>&& result) {
    if (watch == nullptr) return callback(std::move(result));
    const Failure* failure = result.ok() ? FailureOfItems(*result) : &result.failure();
    failure == nullptr ? watch->Report(Outcome::kOk, api::OK)
                       : watch->Report(failure->outcome, failure->code);
    const internal::LimitScope scope(watch->limit());
    callback(std::move(result));
  }

  void Run(bool block, internal::Loop::Job job) {
    block ? loop_->Await(std::move(job)) : loop_->Submit(std::move(job));
  }

  static Failure Closed(const char* why) {
    return Failure{Outcome::kRefused, api::SHUTTING_DOWN, why, std::nullopt};
  }

  const internal::ProcessMark process_;
  const internal::CallWatch::Hook on_call_;
  const bool no_fresh_;
  std::unique_ptr<internal::Loop> loop_;
  const std::shared_ptr<internal::ClearedUses> cleared_ = std::make_shared<internal::ClearedUses>();
};

}  // namespace fastpath::client
