// Notes that a mapping may overwrite or protect attributes of a table, although its record does not
// list them yet. `allow-overwrite` and `load` write the note, and the daemon removes it once the
// record has them. It is an item of `fastpath_pair`:
//
//   PAIR/consent/NAME   {of_space: N, prefixes: L of S, led: L of S, everywhere: L of S, given:
//   BOOL}
//
// Threads: any; calls block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

struct Consent {
  uint32_t space = 0;                 // It holds only for this table,
  std::vector<std::string> prefixes;  // and for keys with these beginnings.
  std::vector<std::string> led;       // The mapping may write these attributes under such keys.
  std::vector<std::string> everywhere =
      {};              // It may protect these in all items, or expire by them.
  bool given = false;  // An operator gave it, so the table has foreign values.
  bool operator==(const Consent&) const = default;
};

absl::Status SaveConsent(Records& records, const std::string& mapping, const Consent& consent);
absl::StatusOr<std::optional<Consent>> ReadConsent(Records& records, const std::string& mapping);
absl::Status EndConsent(Records& records, const std::string& mapping);

// A mapping of any pair that has a record or a note for a table, also if it has left its file.
struct TableSource {
  std::string pair;
  std::string mapping;
  std::vector<std::string> led;            // The attributes that it may have written.
  std::vector<std::string> prefixes = {};  // As MappingRecord's.
  std::string shape = {};                  // As its record's fingerprint has it.
  std::optional<Consent> consent = {};     // Only for a note.
};
absl::StatusOr<std::vector<TableSource>> ListSources(client::Client& client, uint32_t space);

}  // namespace fastpath::hybrid
