#include "client/hybrid/daemon/wait_watch.h"

#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/workers/pace.h"

namespace fastpath::hybrid {
namespace {

// A step is one mapping's watch, so requests for all of many mappings cannot keep PostgreSQL busy.
constexpr std::chrono::microseconds kWatchEvery{200};
constexpr int kWatchBurst = 1000;
constexpr std::chrono::milliseconds kAfterFailedWatch{100};
constexpr char kWatchingCatalogue[] = "watch the catalogue, for programs that wait";

}  // namespace

absl::StatusOr<Rows> RunWatches(Postgres& postgres, WatchStatements& statements, WaitRoom& room,
                                const std::set<std::string>& mappings, std::string first,
                                const std::string& trying) {
  const auto begun = WaitRoom::Clock::now();
  std::vector<const std::string*> watched;
  for (const std::string& mapping : mappings) {
    const CatalogueWatchPtr watch = room.FindWatch(mapping);
    if (watch == nullptr) continue;
    absl::StrAppend(&first, "; ", statements.SqlOf(*watch));
    watched.push_back(&mapping);
  }
  const absl::StatusOr<std::vector<Rows>> results = postgres.QueryEach(first, trying);
  if (!results.ok()) return results.status();
  for (size_t i = 0; i < watched.size(); ++i) {
    const Rows& row = results->at(i + 1);
    std::string versions;
    for (int column = 0; column < row.columns(); ++column) versions += row.text(0, column);
    room.Watched(*watched[i], std::move(versions), begun);
  }
  return results->front();
}

WaitWatch::WaitWatch(const PostgresOptions& postgres, WaitRoom& room)
    : options_(postgres), room_(room) {
  options_.stop_token = worker_.token();
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

// After a failure the requests get their answers with the monitor's next look.
void WaitWatch::Run(const std::stop_token& stop) {
  Pace pace(kWatchEvery, kWatchBurst);
  while (pace.Await(stop)) {
    const std::set<std::string> mappings = room_.AwaitUnwatched(stop);
    if (mappings.empty()) continue;
    for (size_t i = 0; i < mappings.size(); ++i) pace.Step();
    const bool kept = postgres_.has_value();  // The server may have ended the idle connection.
    if (Watch(mappings).ok()) {
      room_.Recheck();
      continue;
    }
    postgres_.reset();
    if (!kept) SleepFor(kAfterFailedWatch, stop);
  }
}

absl::Status WaitWatch::Watch(const std::set<std::string>& mappings) {
  if (!postgres_) {
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    if (!made.ok()) return made.status();
    postgres_ = *std::move(made);
    statements_ = {};
    const absl::StatusOr<Rows> set =
        postgres_->Query(WatchStatements::Settings(), kWatchingCatalogue);
    if (!set.ok()) return set.status();
  }
  return RunWatches(*postgres_, statements_, room_, mappings, "SELECT", kWatchingCatalogue)
      .status();
}

}  // namespace fastpath::hybrid
