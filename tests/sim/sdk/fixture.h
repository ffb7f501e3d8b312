// A scripted cluster whose nodes have gateways.
#pragma once

#include <optional>
#include <string>

#include "tests/sim/fixture.h"
#include "tests/sim/sdk/gateways.h"

namespace fastpath::sim {

class SdkTest : public ScriptedTest {
 protected:
  using Rule = node::gateway::RepeatedIds;

  void Begin(const Scenario& scenario, Rule repeated_ids = Rule::kRunIfSignedAnew) {
    gateways_.reset();
    StartCluster(scenario);
    gateways_.emplace(&cluster(), repeated_ids);
    RunFor(8 * kSecond);
  }

  node::gateway::HttpResponse Call(size_t node, SdkTry sent, int attempt = 1) {
    sent.attempt = attempt;
    const SimGateways::Response response = gateways_->Send(node, sent);
    const Micros until = Now() + 2 * kPatience;
    loop().RunUntil([&] { return response->has_value() || Now() > until; });
    return response->value_or(node::gateway::HttpResponse{.status = 0});
  }

  SdkTry NewIncrement(const std::string& key) { return SdkIncrement(kTable, key, ++invocations_); }
  int64_t Count(const std::string& key) {
    return CountOf(Must(GetOnce(key, kPatience)).get().item(), "n");
  }

  std::optional<SimGateways> gateways_;
  uint64_t invocations_ = 0;
};

}  // namespace fastpath::sim
