#include "node/io/operation_counters.h"

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "node/gateway/gateway.h"
#include "node/io/clock.h"

namespace fastpath::node {
namespace {

void CountAnswer(OperationCounters& counters, const std::string& operation,
                 const gateway::HttpResponse& response, int64_t took_us) {
  counters.Count(operation, response.exception, took_us);
  if (response.not_fresh != nullptr) counters.CountNotFresh(response.not_fresh);
}

std::string OperationInTarget(std::string_view target) {
  return std::string(target.substr(target.find('.') + 1));
}

class CountedService final : public HttpService {
 public:
  CountedService(std::unique_ptr<HttpService> service, OperationCounters* counters)
      : service_(std::move(service)), counters_(counters) {}

  void Serve(const gateway::HttpRequest& request, Done done) override {
    service_->Serve(request, [counters = counters_, clock = &clock_, begun = clock_.Monotonic(),
                              operation = gateway::OperationName(request),
                              done = std::move(done)](gateway::HttpResponse response) mutable {
      CountAnswer(*counters, operation, response, clock->Monotonic() - begun);
      done(std::move(response));
    });
  }

  std::optional<gateway::HttpResponse> ServeBundle(const gateway::HttpRequest& request,
                                                   const gateway::Bundle& calls,
                                                   gateway::BundledCallDone done) override {
    const int64_t begun = clock_.Monotonic();
    std::vector<std::string_view> targets;
    targets.reserve(calls.size());
    for (const gateway::SdkCall& call : calls) targets.push_back(call.target);
    auto counting = [counters = counters_, clock = &clock_, begun, targets = std::move(targets),
                     done = std::move(done)](size_t place,
                                             gateway::HttpResponse&& response) mutable {
      CountAnswer(*counters, OperationInTarget(targets[place]), response,
                  clock->Monotonic() - begun);
      done(place, std::move(response));
    };
    auto refusal = service_->ServeBundle(request, calls, std::move(counting));
    if (!refusal) return std::nullopt;
    for (const gateway::SdkCall& call : calls) {
      CountAnswer(*counters_, OperationInTarget(call.target), *refusal, clock_.Monotonic() - begun);
    }
    return refusal;
  }

  void Stop() override { service_->Stop(); }

 private:
  SystemClock clock_;  // Outlives the service, which may answer while it is destroyed.
  std::unique_ptr<HttpService> service_;
  OperationCounters* counters_;
};

}  // namespace

void OperationCounters::Count(const std::string& operation, const std::string& exception,
                              int64_t took_us) {
  std::lock_guard lock(mutex_);
  Calls& calls = calls_[operation];
  ++calls.exceptions[exception];
  calls.latency.Observe(took_us);
}

std::map<std::string, OperationCounters::Calls> OperationCounters::calls() const {
  std::lock_guard lock(mutex_);
  return calls_;
}

void OperationCounters::CountNotFresh(const char* reason) {
  std::lock_guard lock(mutex_);
  ++not_fresh_[reason];
}

std::map<std::string, uint64_t> OperationCounters::not_fresh() const {
  std::lock_guard lock(mutex_);
  return not_fresh_;
}

std::unique_ptr<HttpService> Counted(std::unique_ptr<HttpService> service,
                                     OperationCounters* counters) {
  return std::make_unique<CountedService>(std::move(service), counters);
}

}  // namespace fastpath::node
