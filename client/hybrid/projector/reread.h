// The stream leaves out large values that a change did not touch. This class reads the row again if
// the item lacks such a value, because it had expired, was deleted, or is not copied yet. It also
// does so if the row is set aside: then the item's value may be an old one.
//
// It reads in a snapshot that has the change. So it gets the left-out value, or a newer one whose
// own change is still to come.
//
// Threads: Read on any; answers come on the reader's own threads. Memory grows with the requests.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/look_aheads.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/workers/turns.h"
#include "client/project.h"

namespace fastpath::hybrid {

// A row of which some values are unknown.
struct PartialRow {
  BindingPtr binding;
  Row row;                   // Datum::Kind::kUnchanged for each unknown value.
  uint32_t transaction = 0;  // That changed it. 0: it is a row of a copy.
};
using PartialRowPtr = std::shared_ptr<const PartialRow>;

// For a change that left values out.
PartialRowPtr PartialRowOf(BindingPtr binding, const RowChange& change, uint32_t transaction);
// These two keep only the key.
PartialRowPtr KeyOfRow(BindingPtr binding, const Row& row);
PartialRowPtr KeyOfChange(BindingPtr binding, const RowChange& change, uint32_t transaction);

// Whether the snapshot shows what the transaction did. `snapshot`: as pg_current_snapshot() prints
// it, "xmin:xmax:xip,xip". `transaction`: the lower 32 bits of its number, as the stream has them.
bool Sees(std::string_view snapshot, uint32_t transaction);

class Rereader {
 public:
  // Nothing: the row is gone, or has another key or id, and the stream will bring that change.
  //   Cancelled           the request was given up
  //   InvalidArgument     no item can hold the row
  //   FailedPrecondition  PostgreSQL refuses to read it
  using Done = absl::AnyInvocable<void(absl::StatusOr<std::optional<client::Projection>>)>;

  // Runs before such an answer for a mapping with drafts, so that waits cover that change too.
  using LookedAhead = std::function<void(const std::string& mapping, const LookAhead&)>;

  explicit Rereader(const PostgresOptions& postgres, LookedAhead looked_ahead = nullptr);
  // Open requests are never answered.
  void Stop() { turns_.Stop(); }

  // The result gets `position`. Tries until PostgreSQL answers; for a row of a copy only once.
  // `drop` gives the request up: after a failover PostgreSQL may not have its transaction at all.
  void Read(PartialRowPtr row, const Position& position, std::stop_token drop, Done done);
  // The same for the drafts of the row with this id. It does not give up for a row of a copy.
  void ReadDrafts(PartialRowPtr row, std::string id, const Position& position, std::stop_token drop,
                  Done done);

 private:
  struct Request {
    PartialRowPtr row;
    Position position;
    std::stop_token drop;
    Done done;
    bool patient = false;
    std::string id = {};  // Empty: any row with the key will do.
  };
  using Connection = std::optional<Postgres>;
  using Requests = Turns<Request, Connection>;

  void Serve(Connection& postgres, Requests::Turn& turn) const;
  // Unavailable: try again later.
  absl::StatusOr<std::optional<client::Projection>> Answer(Connection& postgres,
                                                           const Request& request) const;
  // The answer for a row that is no longer there.
  absl::StatusOr<std::optional<client::Projection>> Gone(Connection& postgres,
                                                         const Request& request) const;
  absl::StatusOr<Rows> Select(Connection& postgres, const PartialRow& row,
                              const std::vector<size_t>& columns) const;

  const PostgresOptions options_;
  const LookedAhead looked_ahead_;
  Requests turns_;
};

}  // namespace fastpath::hybrid
