// Creates, deletes, changes, awaits and measures tables. A table is created once every group has
// it, and deleted once no group has it any more. Pure; on the core's thread.
//
// These requests carry no session. If an earlier try may have been executed, a later try succeeds
// when it finds the table there with the same definition, or finds it gone.
#pragma once

#include <set>
#include <string>

#include "client/internal/core.h"

namespace fastpath::client::internal {

// The answer's table is the created one, ACTIVE; `core` outlives the operation.
void CreateTable(Core& core, api::Table table, Micros timeout, Core::Done done);
// The answer's table is the deleted one, as it last was.
void DeleteTable(Core& core, std::string name, Micros timeout, Core::Done done);

// Changes a table and waits until every group has the change. It does not wait for indexes, unless
// they overlap a change of the TTL attribute.
void ChangeTable(Core& core, api::UpdateTableRequest change, Micros timeout, Core::Done done);

// Polls until the table is ACTIVE, or until it is gone. The table need not exist yet. At the
// deadline it is refused DEADLINE, and the message tells the state of the table.
enum class Until { kActive, kActiveButForIndexes, kGone };
void WaitForTable(Core& core, std::string name, Until until, Micros timeout, Core::Done done);

// For a fresh read of `table` by a core without a map. Meta may lack a leader, so any node is
// asked. If none answers in time, `done` gets NOT_FRESH.
void LearnFirstMap(Core& core, std::string table, Micros timeout,
                   absl::AnyInvocable<void(std::optional<Answer>)> done);

// Adds these tables to what `core` knows, as meta's leader has them: it knows also those that were
// just created. If it cannot be asked, `done` gets the refusal for the caller's operation.
void LearnTables(Core& core, std::set<std::string> names, Micros timeout,
                 absl::AnyInvocable<void(std::optional<Answer>)> done);

// The sum of what each group's leader estimates, in the answer's table_size. Refused if a group did
// not answer. With `index` it measures that index; one that does not exist is empty.
void TableSize(Core& core, std::string name, Micros timeout, Core::Done done,
               std::string index = "");

// Sets `partitioned` and `async` of a read, by the index as the map has it. Returns the former.
bool SetLayout(const api::Index& index, api::IndexRead& read);

}  // namespace fastpath::client::internal
