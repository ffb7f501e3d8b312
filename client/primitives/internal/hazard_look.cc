#include "client/primitives/internal/hazard_look.h"

#include <algorithm>
#include <memory>

#include "client/internal/impl.h"
#include "client/internal/multi_call.h"

namespace fastpath::client::internal {
namespace {

constexpr Micros kClearedFor_us = 1'000'000;
constexpr Micros kRepeatedLookLimit_us = 500'000;

struct LookedUse {
  std::string key() const { return table + " " + hazard; }

  std::string table;
  std::string hazard;
  std::shared_ptr<ClearedUses> cleared;
};

// Any node's map shows whether a table is global, so a regional one needs no leader of meta.
class HazardLook : public MultiCall<HazardLook> {
 public:
  enum class Kind { kFirst, kAfterLapse, kBesideCalls };

  HazardLook(Core& core, Micros timeout, LookedUse use, Kind kind, Core::Done done)
      : MultiCall(core, kind == Kind::kFirst ? timeout : std::min(timeout, kRepeatedLookLimit_us)),
        use_(std::move(use)),
        kind_(kind),
        done_(std::move(done)) {}

  void Begin() {
    api::Request request;
    request.mutable_map()->set_newer_than(core_.map_version());
    Call(std::move(request), Target::Any(), &HazardLook::OnMap);
  }

 private:
  void OnMap(Answer answer) {
    if (const api::Table* table = core_.FindTable(use_.table)) return Judge(*table);
    if (answer.outcome != Outcome::kOk) return Unanswered(std::move(answer));
    api::Request request;
    request.mutable_describe_table()->set_name(use_.table);
    Call(std::move(request), Target::Group(0), &HazardLook::OnDescription);
  }

  void OnDescription(Answer answer) {
    if (answer.outcome == Outcome::kOk) return Judge(answer.reply.table());
    use_.cleared->Forget(use_.key());
    done_(std::move(answer));
  }

  void Judge(const api::Table& table) {
    if (!table.has_regions() || partition::IsMendedHazard(table, use_.hazard)) return Clear();
    api::Request request;
    request.mutable_region()->set_table(use_.table);
    Call(std::move(request), Target::Group(0), &HazardLook::OnRegions);
  }

  void OnRegions(Answer answer) {
    if (answer.outcome != Outcome::kOk) return Unanswered(std::move(answer));
    if (partition::IsAcceptedHazard(answer.reply.region(), use_.hazard)) return Clear();
    use_.cleared->Forget(use_.key());
    done_(
        Refused(api::INVALID, "the global " + partition::WarningOfHazard(use_.table, use_.hazard)));
  }

  void Unanswered(Answer answer) { kind_ == Kind::kFirst ? done_(std::move(answer)) : Clear(); }

  void Clear() {
    if (use_.cleared->Clear(use_.key()) || kind_ == Kind::kBesideCalls) RepeatLater();
    done_(Answer{.outcome = Outcome::kOk});
  }

  // The executor runs no timer after the end of its core.
  void RepeatLater() {
    const Ports& ports = core_.ports();
    ports.executor->At(ports.clock->Monotonic() + kClearedFor_us, [&core = core_, use = use_] {
      if (!use.cleared->LapseUnlessWanted(use.key())) return;
      std::make_shared<HazardLook>(core, kRepeatedLookLimit_us, use, Kind::kBesideCalls,
                                   [](const Answer&) {})
          ->Begin();
    });
  }

  const LookedUse use_;
  const Kind kind_;
  Core::Done done_;
};

}  // namespace

std::optional<Operation<Nothing>> LookForHazard(Client& client, const std::string& table,
                                                const std::string& hazard, Milliseconds deadline) {
  LookedUse use{table, hazard, Client::Impl::Of(client)->cleared()};
  if (use.cleared == nullptr) return std::nullopt;  // The call itself is refused.
  const ClearedUses::State state = use.cleared->Ask(use.key());
  if (state == ClearedUses::State::kCleared) return std::nullopt;
  const auto kind = state == ClearedUses::State::kLapsed ? HazardLook::Kind::kAfterLapse
                                                         : HazardLook::Kind::kFirst;
  auto begin = [use = std::move(use), kind, deadline](Core& core, Core::Done done) {
    const Micros timeout = core.TimeoutUntil(core.DeadlineAfter(ToTimeout(deadline)));
    std::make_shared<HazardLook>(core, timeout, use, kind, std::move(done))->Begin();
  };
  const auto typed = [](const Answer& answer) -> Result<Nothing> {
    if (answer.outcome == Outcome::kOk) return Nothing{};
    return Failure{Outcome::kRefused, answer.reply.code(), answer.reply.message(), std::nullopt};
  };
  return Client::Impl::Make<Nothing>(Client::Impl::Of(client), std::move(begin), typed,
                                     Client::Impl::kUnreported);
}

}  // namespace fastpath::client::internal
