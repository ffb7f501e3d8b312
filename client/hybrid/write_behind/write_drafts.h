// Writes pending drafts into the rows that have their ids and lower versions. The number of
// statements does not depend on the number of rows.
//
// Threads: the connection's.
#pragma once

#include "client/hybrid/write_behind/write_rows.h"

namespace fastpath::hybrid {

// As WriteRows, inside the caller's transaction. Ended drafts are not its concern.
absl::StatusOr<std::vector<RowOutcome>> WriteDrafts(Postgres& postgres, const EntityTable& table,
                                                    const OwedRows& rows,
                                                    IfLocked if_locked = IfLocked::kWait);

// The save that gives the draft's item its row's columns. Nothing: its row is gone.
absl::StatusOr<std::optional<client::Update>> UpdateToColumns(Postgres& postgres,
                                                              const EntityTable& table,
                                                              const client::OwedRow& draft);

// Gives the row a higher version than the draft's, so that its item takes the columns again. If
// the item has them already, the row gets the same version, since a higher one would end the draft.
// Requires a draft with an id, and no transaction.
absl::Status OvertakeDraft(Postgres& postgres, const EntityTable& table,
                           const client::OwedRow& draft, bool equals_columns);

}  // namespace fastpath::hybrid
