// The changes of an archive's state that need neither the cluster nor the files.
//
// Threads: any; no state.
#pragma once

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "client/backup/archive/archive.pb.h"

namespace fastpath::client::backup {

// Takes a description that was read after the changes up to `until_s`, and before `now_s`.
void NoteDescription(ArchiveState& state, api::Table table, uint64_t until_s, uint64_t now_s);
// The attribute by which items expired at that time. Empty: there was none, or it is not certain.
std::string TtlAttributeAt(const ArchiveState& state, uint64_t at_s);

// Ends the last stretch, at `limit_s` at the latest.
void EndStretch(ArchiveState& state, uint64_t limit_s);
// Forgets these bases, and the ended stretches that have no others. False: there were none.
bool DropBases(ArchiveState& state, absl::FunctionRef<bool(const ArchiveBase&)> dropped);
// Forgets each base that is followed by one from before the window. The window ends at the latest
// restorable time, or at `now_s` if that is earlier. False: there was none.
bool DropOldBases(ArchiveState& state, uint64_t now_s);
// The number of the first file of changes that a restore may need.
uint64_t FirstNeededFile(const ArchiveState& state);
// Forgets the runs and bad files before `first_file`, and the TTL attributes from before the first
// base.
void DropOldNotes(ArchiveState& state, uint64_t first_file);

}  // namespace fastpath::client::backup
