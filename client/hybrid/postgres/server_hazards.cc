#include "client/hybrid/postgres/server_hazards.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace fastpath::hybrid {
namespace {

// Every text in these encodings can be sent. SQL_ASCII is read without conversion. In other
// encodings some bytes have no equal in Unicode, and PostgreSQL ends the stream at such a row.
constexpr std::string_view kSafeEncodings[] = {
    "UTF8",   "SQL_ASCII", "LATIN1",  "LATIN2",     "LATIN4", "LATIN5", "LATIN6", "LATIN7",
    "LATIN8", "LATIN9",    "LATIN10", "ISO_8859_5", "KOI8R",  "KOI8U",  "WIN866", "WIN1256"};

}  // namespace

bool NamesThePair(std::string_view standbys) {
  const Names names =
      absl::StrSplit(absl::AsciiStrToLower(std::string(standbys)), absl::ByAnyChar(" \t\r\n,()\""));
  return Has(names, "*") || Has(names, "fastpath-pair");
}

absl::StatusOr<ServerHazards> ReadServerHazards(Postgres& postgres) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      "SELECT pg_catalog.current_setting('synchronous_standby_names'), "
      "pg_catalog.current_setting('server_encoding')",
      "read the server's settings");
  if (!rows.ok()) return rows.status();
  ServerHazards found{.synchronous = NamesThePair(rows->text(0, 0))};
  if (found.synchronous) {
    found.hazards.push_back(
        {.what = absl::StrCat("synchronous_standby_names = '", std::string(rows->text(0, 0)),
                              "' would make the pair a synchronous standby, which acknowledges ",
                              "commits that no real standby has"),
         .remedy = "list the real standbys there by their application_name"});
  }
  if (std::ranges::count(kSafeEncodings, rows->text(0, 1)) == 0) {
    found.hazards.push_back(
        {.what = absl::StrCat("the database's encoding, ", std::string(rows->text(0, 1)),
                              ", allows bytes that Unicode lacks, and one such row would end the ",
                              "stream of all tables"),
         .remedy = "move the data into a database with the encoding UTF8"});
  }
  return found;
}

}  // namespace fastpath::hybrid
