#include "client/hybrid/daemon/preparations.h"

#include <utility>

namespace fastpath::hybrid {
namespace {

constexpr size_t kPreparingThreads = 4;
// The end of a stream waits for a running try.
constexpr std::chrono::seconds kPreparingStepLimit{3};

}  // namespace

Preparations::Preparations(client::Client& client, MayChange current)
    : client_(client),
      current_(std::move(current)),
      tasks_({kPreparingThreads, 1}, std::stop_source(), [](std::monostate, Tasks::Turn& turn) {
        turn.jobs.front()();
        turn.jobs.clear();
      }) {}

bool Preparations::Busy(const std::string& table) const {
  const auto found = tables_.find(table);
  return found != tables_.end() && found->second.running.valid() &&
         found->second.running.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
}

absl::Status Preparations::Prepare(const std::vector<BindingPtr>& mappings, const Names& kept,
                                   const std::vector<api::Table>& known,
                                   std::chrono::steady_clock::time_point until) {
  const std::string& name = mappings.front()->mapping.mapping().into;
  Table& table = tables_[name];
  if (Busy(name)) return absl::UnavailableError(table.why);
  // An earlier success does not count, since the mappings or the table may have changed since.
  absl::Status status = table.running.valid() ? table.running.get() : absl::OkStatus();
  if (IsTargetReady(mappings, kept, known)) {
    status = absl::OkStatus();
  } else if (status.ok()) {
    std::packaged_task<absl::Status()> task([this, mappings, kept] {
      return PrepareTarget(client_, mappings, kept, current_, kPreparingStepLimit);
    });
    table.running = task.get_future();
    tasks_.Add(name, std::move(task));
    table.running.wait_until(until);
    if (Busy(name)) return absl::UnavailableError(table.why);
    status = table.running.get();
  }
  if (status.ok() || absl::IsFailedPrecondition(status) || absl::IsAborted(status)) {
    tables_.erase(name);
    return status;
  }
  table.why = std::string(status.message());
  return absl::UnavailableError(table.why);
}

}  // namespace fastpath::hybrid
