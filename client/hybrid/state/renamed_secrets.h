// A column that stayed out as a secret is not copied just because it has got a harmless name. The
// file must then name it. The mapping's fingerprint remembers such columns. Never-change:
//
//   secret T N    the column number N of the table T stayed out by its name, or stopped the mapping
//   plain T       "N:H" for each other column: its number, and the digest of its name
//   hidden H      the digests of the names of these columns, in the table whose name has digest H
//   names H       the same for all its columns
//
// Pure, except for CheckNoRenamedSecret.
#pragma once

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/mapping/mapping.h"
#include "client/hybrid/postgres/families.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// Only adds facts.
void NoteSecretColumns(const BoundMapping& rules, const Family& table, Fingerprint& fingerprint);
Hazards RenamedSecrets(const Mapping& mapping, const Family& table, const Fingerprint& saved);
bool StayedOutAsSecret(const Relation& table, const std::string& column, const Fingerprint& saved);

// For programs that do not follow the catalogue. It blocks. FailedPrecondition: there is one.
absl::Status CheckNoRenamedSecret(Postgres& postgres, client::Client& client,
                                  const Mapping& mapping);

}  // namespace fastpath::hybrid
