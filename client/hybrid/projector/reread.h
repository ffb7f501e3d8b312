// The stream leaves out large values that a change did not touch. If the item lacks such a value,
// because it had expired, was deleted, or is not copied yet, this class reads the row again.
//
// It reads in a snapshot that has the change. So it gets the missing value, or a newer one whose
// own change is still to come. The result takes the position just before the change. There the
// item's fence lets it set the missing attributes and nothing else.
//
// Threads: Read on any; answers come on the reader's own thread. Memory grows with the requests.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/binding.h"
#include "client/project.h"

namespace fastpath::hybrid {

// A change that left values out.
struct PartialRow {
  BindingPtr binding;
  Row row;
  uint32_t transaction = 0;
};
using PartialRowPtr = std::shared_ptr<const PartialRow>;

// Whether the snapshot shows what the transaction did. `snapshot`: as pg_current_snapshot() prints
// it, "xmin:xmax:xip,xip". `transaction`: the lower 32 bits of its number, as the stream has them.
bool Sees(std::string_view snapshot, uint32_t transaction);

// An SQL condition for the row with the same identity: "id" = '7' AND ...
std::string WhereRow(const Postgres& postgres, const Relation& relation, const Row& row);

class Rereader {
 public:
  // Nothing: the row is gone or has another key, and the stream will bring that change.
  // InvalidArgument: no item can hold it.
  using Done = absl::AnyInvocable<void(absl::StatusOr<std::optional<client::Projection>>)>;

  explicit Rereader(const PostgresOptions& postgres);
  ~Rereader() { Stop(); }
  // Open requests are never answered.
  void Stop();

  // Answers all open requests with nothing. The next stream repeats their changes. After a failover
  // PostgreSQL may not have their transactions at all.
  void GiveUp();

  // `told`: the write that the change became.
  void Read(PartialRowPtr row, const client::Projection& told, Done done);

 private:
  struct Request {
    PartialRowPtr row;
    client::Key key;
    std::string position;
    Done done;
    uint64_t round = 0;
  };
  void Run();
  // False: try again later.
  bool Answer(Request& request);

  const PostgresOptions options_;
  std::optional<Postgres> postgres_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Request> requests_;
  uint64_t round_ = 0;  // Requests of earlier rounds are given up.
  bool stop_ = false;
  std::thread thread_;  // The last: it uses the others.
};

}  // namespace fastpath::hybrid
