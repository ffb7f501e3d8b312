#include "client/hybrid/daemon/clearances.h"

#include <algorithm>
#include <utility>

#include "client/hybrid/state/adoptions.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kSearchingThreads = 4;
constexpr std::chrono::seconds kClearanceHolds{60};
// A refused mapping's table is scanned for at most a twentieth of the time.
constexpr std::chrono::seconds kShortestRefusal{5};
constexpr int kRestPerSearch = 20;

}  // namespace

Clearances::Clearances(PostgresOptions postgres, Records& records)
    : postgres_(std::move(postgres)), records_(records) {
  postgres_.stop_token = stop_.get_token();
}

const Clearances::Answer* Clearances::Find(const Claimant& claimant) const {
  const auto found = answers_.find(claimant.binding->name());
  if (found == answers_.end()) return nullptr;
  const Answer& answer = found->second;
  const bool holds = answer.clearance.refusal
                         ? answer.claims == claimant.claims
                         : answer.claims.Covers(claimant.claims) && Clock::now() < answer.until;
  return holds ? &answer : nullptr;
}

bool Clearances::NeedsSearch(const Claimant& claimant) const {
  const Answer* const answer = Find(claimant);
  if (answer == nullptr || Clock::now() >= answer->until) return true;
  if (!answer->clearance.refusal) return false;
  const std::string& name = claimant.binding->name();
  const std::optional<Consent> given = ReadConsent(records_, name).value_or(std::nullopt);
  return given == ConsentFor(claimant) || ReadAdoption(records_, name).value_or(Adoption()).asked;
}

void Clearances::Begin(const std::string& table, std::vector<Claimant> claimants) {
  Task task([this, claimants = std::move(claimants)]() -> absl::StatusOr<Answers> {
    const auto begun = Clock::now();
    const auto found = SearchForeignValues(postgres_, records_, claimants);
    if (!found.ok()) return found.status();
    const auto now = Clock::now();
    const auto rest = std::max<Clock::duration>(kShortestRefusal, kRestPerSearch * (now - begun));
    Answers answers;
    for (size_t i = 0; i < claimants.size(); ++i) {
      const Clearance& clearance = (*found)[i];
      answers[claimants[i].binding->name()] = {
          claimants[i].claims, clearance, clearance.refusal ? now + rest : now + kClearanceHolds};
    }
    return answers;
  });
  searches_[table].running = task.get_future();
  if (!tasks_) {
    using Tasks = Turns<Task, std::monostate>;
    tasks_.emplace(Tasks::Limits{kSearchingThreads, 1}, stop_,
                   [](std::monostate, Tasks::Turn& turn) {
                     turn.jobs.front()();
                     turn.jobs.clear();
                   });
  }
  tasks_->Add(table, std::move(task));
}

void Clearances::Collect(Search& search, Clock::time_point until) {
  if (!search.running.valid() || search.running.wait_until(until) != std::future_status::ready)
    return;
  const absl::StatusOr<Answers> found = search.running.get();
  search.failure = found.status();
  for (const auto& [name, answer] : found.value_or(Answers())) answers_[name] = answer;
}

std::vector<absl::StatusOr<Clearance>> Clearances::Ask(const std::vector<Claimant>& claimants,
                                                       Clock::time_point until) {
  const std::string& table = claimants.front().binding->mapping.mapping().into;
  Search& search = searches_[table];
  Collect(search, {});
  if (!search.running.valid()) {
    const auto needs = [this](const Claimant& claimant) { return NeedsSearch(claimant); };
    if (std::ranges::any_of(claimants, needs)) Begin(table, claimants);
  }
  Collect(search, until);
  std::vector<absl::StatusOr<Clearance>> answers;
  for (const Claimant& claimant : claimants) {
    if (const Answer* const answer = Find(claimant)) {
      answers.emplace_back(answer->clearance);
    } else if (search.failure.ok()) {
      answers.emplace_back(absl::UnavailableError("it is searched for values that programs wrote"));
    } else {
      answers.emplace_back(search.failure);
    }
  }
  return answers;
}

}  // namespace fastpath::hybrid
