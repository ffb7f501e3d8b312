#include "client/primitives/hazards.h"

#include <cstdio>
#include <mutex>
#include <utility>

#include "client/internal/impl.h"
#include "client/primitives/internal/hazard_look.h"

namespace fastpath::client {
namespace {

struct HazardListener {
  std::mutex mutex;
  HazardHandler handler;
};

// Never destroyed, since a static client may outlive it.
HazardListener& TheHazardListener() {
  static auto* const listener = new HazardListener;
  return *listener;
}

void TellHazard(const std::string& warning) {
  std::unique_lock lock(TheHazardListener().mutex);
  const HazardHandler handler = TheHazardListener().handler;
  lock.unlock();
  if (handler) return handler(warning);
  std::fprintf(stderr, "fastpath client: warning: %s\n", warning.c_str());
}

// Without an answer it warns too, for example if the program ends first.
void TellUnlessAccepted(internal::Core& core, const std::string& table, const std::string& name,
                        internal::Core::Done done) {
  api::Request request;
  request.mutable_region()->set_table(table);
  core.Call(std::move(request), internal::Target::Group(0), /*timeout=*/0,
            [table, name, done = std::move(done)](internal::Answer&& answer) mutable {
              if (!partition::IsAcceptedHazard(answer.reply.region(), name)) {
                TellHazard("the global " + partition::WarningOfHazard(table, name));
              }
              done(std::move(answer));
            });
}

}  // namespace

void SetHazardHandler(HazardHandler handler) {
  const std::lock_guard lock(TheHazardListener().mutex);
  TheHazardListener().handler = std::move(handler);
}

void internal::LookForHazard(Client& client, const std::string& table, partition::HazardKind kind,
                             std::string_view attribute) {
  const std::string name = partition::HazardName(kind, attribute);
  if (!Client::Impl::Of(client)->IsFirstLook(table + " " + name)) return;
  auto begin = [table, name](Core& core, Core::Done done) {
    api::Request request;
    request.mutable_describe_table()->set_name(table);
    core.Call(std::move(request), Target::Group(0), /*timeout=*/0,
              [&core, name, done = std::move(done)](Answer&& answer) mutable {
                const api::Table& found = answer.reply.table();
                if (!found.has_regions() || partition::IsMendedHazard(found, name)) {
                  return done(std::move(answer));
                }
                TellUnlessAccepted(core, found.name(), name, std::move(done));
              });
  };
  const auto typed = [](const Answer&) -> Result<Nothing> { return Nothing{}; };
  const LimitScope unlimited(nullptr);
  Client::Impl::Make<Nothing>(Client::Impl::Of(client), std::move(begin), typed,
                              Client::Impl::kUnreported)
      .Then([](const Result<Nothing>&) {});
}

}  // namespace fastpath::client
