// Notes that some items are a mapping's own, although they lack its fences. Its next sweep
// *adopts* them: it removes those whose rows are gone. The note is an item of `fastpath_pair`:
//
//   PAIR/adopt/NAME   {token: S, restored: BOOL, asked: BOOL, formers: L of S}
//
// Notes of 0.6 have one name, in `former`.
//
// Threads: any; calls block.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

struct Adoption {
  bool restored = false;  // The table has come back without fences.
  bool asked = false;     // An operator says that all items which look like rows are rows.
  std::vector<std::string> formers = {};  // The mapping has written items under these names.
  std::string token = {};                 // It changes with the note. Empty: there is no note.
};

// Adds the reasons to the mapping's note. Former names replace those that it has.
absl::Status NoteAdoption(Records& records, const std::string& mapping, const Adoption& reasons);
absl::StatusOr<Adoption> ReadAdoption(Records& records, const std::string& mapping);
// Removes the note, unless it has changed since it was read.
absl::Status EndAdoption(Records& records, const std::string& mapping, const Adoption& read);

// Whether a mapping of another pair writes the table. Its items lack this pair's fences too.
absl::StatusOr<bool> OtherPairWrites(Records& records, const std::string& table);

}  // namespace fastpath::hybrid
