// Gives the rows of a snapshot to the projector, for a copy or a load.
//
// Threads: one. Ownership: all that it refers to outlives it.
#pragma once

#include <functional>
#include <stop_token>

#include "absl/status/statusor.h"
#include "client/hybrid/join/plan.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/rows/binding.h"

namespace fastpath::hybrid {

// Call it in the snapshot's transaction, after its settings and before a query's rows are read. The
// transaction can then go on after a failure.
absl::Status ExpectFailingRows(Postgres& postgres);

struct CopyRows {
  Projector& projector;
  const BindingPtr& binding;
  Position position;  // Of the snapshot.
  std::stop_token stop;
  std::function<void(Projector::End)> done = [](Projector::End) {};  // For each row.

  // Waits for room. Then submits the row, or sets it aside.
  absl::Status Submit(Row row) const;
  // Does not wait, so the caller must limit its open rows.
  absl::Status SubmitNow(Row row) const;

  struct Page {
    int rows = 0;  // Also those that were set aside.
    Texts last;    // The key after which to go on. Empty: the table has ended.
  };
  // Call it after the query's rows could not be read, and RowIsAtFault (query_rows.h). Copies the
  // next rows of the root after the key `after` (empty: the first ones), and sets aside those for
  // which the query fails.
  absl::StatusOr<Page> PastFailures(Postgres& postgres, const JoinPlan& plan,
                                    const Texts& after) const;
};

}  // namespace fastpath::hybrid
