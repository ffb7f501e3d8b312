#include "client/regions.h"

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/fork.h"
#include "client/internal/answers.h"
#include "client/internal/impl.h"
#include "client/internal/region_choice.h"

namespace fastpath::client {
namespace {

constexpr internal::Micros kHealthCheckPause_us = 250'000;
constexpr internal::Micros kHealthCheckPatience_us = 2'000'000;
constexpr Milliseconds kHealthCheckTry{1000};  // After it, a check asks another node.
constexpr Milliseconds kFirstChoicePause{2};

// Collects the results of all regions' checks. Thread-safe.
class HealthBoard {
 public:
  explicit HealthBoard(const std::vector<RegionOptions>& regions) {
    for (const RegionOptions& region : regions) rows_.push_back({.name = region.name});
  }

  // Each region's checks call this before their first result.
  void Start(internal::Micros now) {
    const std::lock_guard lock(mutex_);
    if (!choice_) choice_.emplace(rows_.size(), now);
  }

  // `problem` is empty if the check passed.
  void Note(size_t region, std::string problem, internal::Micros now) {
    const std::lock_guard lock(mutex_);
    choice_->Note(region, problem.empty(), now);
    rows_[region].healthy = choice_->healthy(region);
    rows_[region].problem = rows_[region].healthy ? "" : std::move(problem);
    current_ = choice_->current();
    settled_ = choice_->settled();
  }

  size_t current() const { return current_; }
  bool settled() const { return settled_; }

  std::vector<RegionHealth> Rows() const {
    const std::lock_guard lock(mutex_);
    std::vector<RegionHealth> rows = rows_;
    rows[current_].current = true;
    return rows;
  }

 private:
  mutable std::mutex mutex_;
  std::optional<internal::RegionChoice> choice_;
  std::vector<RegionHealth> rows_;
  std::atomic<size_t> current_ = 0;
  std::atomic<bool> settled_ = false;
};

std::string ProblemOfHealthCheck(const internal::Answer& answer) {
  if (answer.outcome == Outcome::kOk) return answer.reply.status().region_problem();
  if (absl::StrContains(answer.reply.message(), internal::kForeignNode)) {
    return "another cluster answers for this region; restart this program to use it";
  }
  return absl::StrCat(api::Code_Name(answer.reply.code()), ": ", answer.reply.message());
}

using RegionTask = std::function<void(internal::Core&, internal::Core::Done)>;

// Runs `task` after a pause, unless the core stops first.
void AfterPause(internal::Core& core, RegionTask task, internal::Core::Done done) {
  core.Sleep(kHealthCheckPause_us, [&core, task = std::move(task),
                                    done = std::move(done)](internal::Answer answer) mutable {
    if (answer.outcome != Outcome::kOk) return done(std::move(answer));
    task(core, std::move(done));
  });
}

// Without a map, a client knows only its endpoints, and their loss would look like the region's.
void LearnNodesOfRegion(internal::Core& core, internal::Core::Done done) {
  api::Request request;
  request.mutable_map();
  core.Call(std::move(request), internal::Target::Any(), kHealthCheckPatience_us,
            [&core, done = std::move(done)](internal::Answer answer) mutable {
              if (core.routing().known()) return done(std::move(answer));
              AfterPause(core, LearnNodesOfRegion, std::move(done));
            });
}

// Runs until the core stops. Checks overlap, so that a silent node does not delay the others'.
void CheckHealthForever(internal::Core& core, HealthBoard& board, size_t region,
                        internal::Core::Done done) {
  api::Request request;
  request.mutable_status()->set_region_only(true);
  core.Call(std::move(request), internal::Target::Any(), kHealthCheckPatience_us,
            [&core, &board, region](const internal::Answer& answer) {
              board.Note(region, ProblemOfHealthCheck(answer), core.ports().clock->Monotonic());
            });
  const auto again = [&board, region](internal::Core& same, internal::Core::Done rest) {
    CheckHealthForever(same, board, region, std::move(rest));
  };
  AfterPause(core, again, std::move(done));
}

void RunInBackground(const Client& client, RegionTask task) {
  const internal::LimitScope unlimited(nullptr);
  Client::Impl::Make<Nothing>(Client::Impl::Of(client), std::move(task), internal::NothingOf,
                              Client::Impl::kUnreported)
      .Then([](const Result<Nothing>&) {});
}

void StartHealthChecks(const Client& checker, HealthBoard& board, size_t region) {
  RunInBackground(checker, [&board, region](internal::Core& core, internal::Core::Done done) {
    board.Start(core.ports().clock->Monotonic());
    CheckHealthForever(core, board, region, std::move(done));
  });
}

// The checks reach the same nodes with the same credentials, but have their own limits.
Options OptionsOfChecker(const Options& options) {
  Options checker;
  checker.endpoints = options.endpoints;
  checker.addresses = options.addresses;
  checker.cluster_id = options.cluster_id;
  checker.tls = options.tls;
  checker.access_key = options.access_key;
  checker.key_file = options.key_file;
  checker.key_source = options.key_source;
  checker.try_timeout = kHealthCheckTry;
  checker.busy_poll = {};
  return checker;
}

absl::Status ValidateRegionLabels(const std::vector<RegionOptions>& regions) {
  if (regions.empty()) return absl::InvalidArgumentError("there is no region");
  std::set<std::string_view> names;
  for (const RegionOptions& region : regions) {
    if (region.name.empty()) return absl::InvalidArgumentError("a region has no name");
    if (!names.insert(region.name).second) {
      return absl::InvalidArgumentError(absl::StrCat("region ", region.name, " is given twice"));
    }
  }
  return absl::OkStatus();
}

}  // namespace

struct Regions::Parts {
  explicit Parts(const std::vector<RegionOptions>& regions) : board(regions) {}

  HealthBoard board;  // It outlives the checkers, and the callbacks of the clients.
  std::vector<std::string> names;
  std::vector<Client> clients;
  std::vector<Client> checkers;
  internal::ProcessMark process;
};

absl::StatusOr<Regions> Regions::Connect(std::vector<RegionOptions> regions) {
  if (absl::Status valid = ValidateRegionLabels(regions); !valid.ok()) return valid;
  auto parts = std::make_unique<Parts>(regions);
  for (RegionOptions& region : regions) {
    absl::StatusOr<Client> checker = Client::Connect(OptionsOfChecker(region.options));
    absl::StatusOr<Client> client = Client::Connect(std::move(region.options));
    if (const absl::Status& bad = client.ok() ? checker.status() : client.status(); !bad.ok()) {
      return absl::Status(bad.code(), absl::StrCat("region ", region.name, ": ", bad.message()));
    }
    parts->names.push_back(region.name);
    parts->clients.push_back(*std::move(client));
    parts->checkers.push_back(*std::move(checker));
  }
  for (size_t i = 0; i < regions.size(); ++i) {
    RunInBackground(parts->clients[i], LearnNodesOfRegion);
    RunInBackground(parts->checkers[i], LearnNodesOfRegion);
    StartHealthChecks(parts->checkers[i], parts->board, i);
  }
  while (!parts->board.settled()) (void)parts->checkers[0].Sleep(kFirstChoicePause).Wait();
  return Regions(std::move(parts));
}

Regions::Regions(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Regions::Regions(Regions&&) noexcept = default;

Regions& Regions::operator=(Regions&& other) noexcept {
  if (this == &other) return *this;
  Stop();
  parts_ = std::move(other.parts_);
  return *this;
}

Regions::~Regions() { Stop(); }

// A callback that ends here may still call Current(), so all clients stop before any is destroyed.
void Regions::Stop() {
  if (!parts_) return;
  if (parts_->process.inherited()) return internal::Abandon(parts_);
  for (const Client& client : parts_->clients) Client::Impl::Of(client)->Stop();
}

Client& Regions::Current() { return parts_->clients[parts_->board.current()]; }

Client* Regions::Find(std::string_view name) {
  for (size_t i = 0; i < parts_->names.size(); ++i) {
    if (parts_->names[i] == name) return &parts_->clients[i];
  }
  return nullptr;
}

std::vector<RegionHealth> Regions::Health() const {
  if (!parts_->process.inherited()) return parts_->board.Rows();
  std::vector<RegionHealth> rows;
  rows.reserve(parts_->names.size());
  for (const std::string& name : parts_->names) {
    rows.push_back({.name = name, .problem = internal::kUsedAfterFork});
  }
  rows[parts_->board.current()].current = true;
  return rows;
}

Operation<Nothing> DismissLostTable(Client& client, std::string table, CallOptions options) {
  api::Request request;
  request.mutable_region()->set_table(std::move(table));
  request.mutable_region()->set_dismiss(true);
  return Client::Impl::Ask<Nothing>(Client::Impl::Of(client), std::move(request),
                                    internal::Target::Group(0), options.deadline,
                                    internal::NothingOf);
}

Operation<Nothing> ReviewHazards(Client& client, std::string table,
                                 api::RegionRequest::Review review, CallOptions options) {
  api::Request request;
  request.mutable_region()->set_table(std::move(table));
  *request.mutable_region()->mutable_review() = std::move(review);
  return Client::Impl::Ask<Nothing>(Client::Impl::Of(client), std::move(request),
                                    internal::Target::Group(0), options.deadline,
                                    internal::NothingOf);
}

}  // namespace fastpath::client
