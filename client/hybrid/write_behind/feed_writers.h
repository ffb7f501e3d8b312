// Commits the owed rows of one table of Fastpath, each into the table of its mapping. Mappings that
// share the table fail one by one. In the daemon they also commit on other threads, and the feed
// does not wait for a slow one.
//
// Threads: the feed's; calls block. Ownership: the FeedLinks outlive it.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/write_behind/lost_versions.h"
#include "client/hybrid/write_behind/owed_metrics.h"
#include "client/hybrid/write_behind/write_rows.h"

namespace fastpath::hybrid {

// A group without a leader holds up the others for this long.
inline constexpr std::chrono::milliseconds kFeedCallLimit{2000};

// One thread at a time uses them.
struct FeedLinks {
  // Takes the links of the thread that runs it. False: it has failed.
  using Commit = std::function<bool(FeedLinks&)>;

  client::Client& client;
  OwedMetrics& metrics;
  PostgresOptions options;
  // If set, it runs the commits of each mapping one by one, on other threads.
  std::function<void(const std::string& mapping, Commit)> hand_over = nullptr;
  std::optional<Postgres> postgres = std::nullopt;

  absl::Status Connect();  // Unless it is connected.
};

// Some owed rows of one mapping.
struct OwedBatch {
  struct Entry {
    client::OwedRow row;
    RowTimes times;
    uint64_t since_us = 0;  // The row's, by the clock.
    // The feed's number of the row. It holds only if the batch is not `late`.
    size_t place = 0;
    RowOutcome outcome = {};
  };
  std::vector<Entry> entries;
  bool late = false;  // An earlier call of FeedWriters::Write has begun it.
};

class FeedWriters {
 public:
  // Uses the mappings that have this `into`.
  FeedWriters(FeedLinks& links, std::string table, const std::vector<Mapping>& mappings);

  const std::vector<Mapping>& mappings() const { return mappings_; }
  bool leads_rows() const { return led_ == Led::kRows; }
  bool shared() const { return writers_.size() > 1; }
  // Every mapping was tried, and none has failed or is still committing.
  bool calm() const;
  absl::Status failure() const;  // From the latest try of any mapping.

  // Call it after the rows were read, and before Write.
  absl::Status Prepare();
  // Returns the batches that have ended. All other rows stay owed. `step` counts from 0 in each
  // pass, and `retry` tells the passes through set-aside rows from the others.
  absl::StatusOr<std::vector<OwedBatch>> Write(OwedBatch rows, size_t step, bool retry);
  // For a table that Fastpath leads. FailedPrecondition: some of its columns are not written.
  absl::Status CheckColumns();

 private:
  using Clock = std::chrono::steady_clock;
  struct Result {
    OwedBatch batch;
    absl::Status status;
    bool slow = false;
  };
  // A mapping has one batch at a time for each kind of pass. So it may miss steps. Later passes go
  // on with those, or rows that change all the time would keep the others out.
  struct Slot {
    std::future<Result> running;
    size_t next_step = 0;
    bool missed = false;  // In the current pass.
  };
  struct Writer {
    const Mapping* mapping;
    std::vector<std::string> prefixes;
    std::shared_ptr<const EntityTable> table = nullptr;  // Null: it could not be read.
    Clock::time_point read_due = {};
    bool checked = false;  // A batch has tried whether `table` can be written.
    bool slow = false;
    absl::Status failure = {};
    std::array<Slot, 2> slots = {};
  };

  // Reads the writer's table if that is due. Returns only errors of the connection.
  absl::Status Describe(Writer& writer);
  absl::StatusOr<size_t> WriterOf(const client::Key& key);
  std::future<Result> Begin(Writer& writer, OwedBatch batch);
  static void Collect(Writer& writer, Slot& slot, bool late, std::vector<OwedBatch>& ended);

  FeedLinks& links_;
  const std::string table_;
  std::vector<Mapping> mappings_;
  std::vector<Writer> writers_;
  std::optional<Led> led_;  // Nothing before Prepare has succeeded.
  api::Table target_;
  std::minstd_rand random_;
};

}  // namespace fastpath::hybrid
