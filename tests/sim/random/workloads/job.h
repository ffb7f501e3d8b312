// The home cluster as a backup's job sees it from its fiber.
//
// Threads: one.
#pragma once

#include <memory>
#include <optional>

#include "tests/sim/random/stage.h"

namespace fastpath::sim::mix {

class Job final : public backup::Cluster {
 public:
  // A slow job pauses before each call, so some groups get a step only after their hold.
  explicit Job(Stage& stage, bool slow = false)
      : world_(stage.world()), host_(stage.region().NewClient(backup::kPatience_us)), slow_(slow) {}

  Pending Begin(Start start) override {
    if (slow_)
      world_.RunFor(static_cast<Micros>(Random() % (Random() % 20 != 0 ? 9'000 : 400'000)));
    auto answer = std::make_shared<std::optional<Answer>>();
    start(host_->core(), [answer](Answer got) { *answer = std::move(got); });
    return [this, answer] {
      world_.RunUntil([&] { return answer->has_value(); });
      return answer->value();
    };
  }
  Micros Monotonic() override { return host_->Now(); }
  Micros Wall() override { return host_->Wall(); }
  uint64_t Random() override { return host_->random().Next(); }
  absl::Status Sleep(Micros time) override {
    if (!stopped_) world_.RunFor(time);
    return stopped_ ? absl::CancelledError("stopping") : absl::OkStatus();
  }

  void Stop() { stopped_ = true; }  // The job ends at its next pause.
  bool stopped() const { return stopped_; }

 private:
  World& world_;
  const std::unique_ptr<ClientHost> host_;
  const bool slow_;
  bool stopped_ = false;
};

inline std::string Complaint(const absl::Status& status) {
  return status.ok() ? "" : status.ToString();
}

}  // namespace fastpath::sim::mix
