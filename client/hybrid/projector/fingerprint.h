// A fingerprint of all catalogue rows that decide what a mapping receives. The mapping's record has
// the one with which its items were made. ALTER TABLE and ALTER PUBLICATION change rows, or hide
// their changes, without an event in the stream. So every difference needs a copy, unless this file
// knows it to be harmless (client/hybrid/DESIGN.md "Changes of the catalogue").
//
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/functional/function_ref.h"
#include "client/hybrid/projector/proof.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// Requires a proof with rules. `timeline`: the server's.
Fingerprint FingerprintOf(const Proof& proof, uint32_t timeline);

using IsEmpty = absl::FunctionRef<bool(const Family::Member&)>;
// Why items that were made under `before` may be wrong now. Empty: they are right. `is_empty` is
// asked only about partitions that were attached since.
std::string WhyDistrusted(const Fingerprint& before, const Proof& proof, uint32_t timeline,
                          IsEmpty is_empty);

// Whether an unbroken stream has shown each row that got its key since `before`.
bool ShowsNewRows(const Fingerprint& before, const Proof& proof, IsEmpty is_empty);
// Whether no column of a draft, or of the id, was rewritten or replaced since `before`.
bool KeptDraftColumns(const Fingerprint& before, const Proof& proof);
// Whether `before` was made under today's rules, by a daemon that ended the drafts of deleted rows.
bool EndedSameDrafts(const Fingerprint& before, const Mapping& mapping);

// Whether the mapping read this column of its table under `before`, by any name.
bool WasRead(const Fingerprint& before, const Proof& proof, const std::string& column);

// Whether a copy that began under `before` can go on after its last key.
bool SameOrder(const Fingerprint& before, const Fingerprint& now);

}  // namespace fastpath::hybrid
