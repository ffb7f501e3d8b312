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

// The third column names the slots that the stream awaits in vain. Their setting is new in 17.
constexpr char kHazardsQuery[] = R"(SELECT pg_catalog.current_setting('synchronous_standby_names'),
  pg_catalog.current_setting('server_encoding'),
  (SELECT pg_catalog.string_agg(awaited, ', ') FROM pg_catalog.regexp_split_to_table(
      pg_catalog.lower(pg_catalog.current_setting('synchronized_standby_slots', true)), '[ ,"]+') awaited
    WHERE awaited <> '' AND awaited NOT IN (
      SELECT slot_name FROM pg_catalog.pg_replication_slots WHERE active)))";

}  // namespace

bool NamesThePair(std::string_view standbys) {
  const Names names =
      absl::StrSplit(absl::AsciiStrToLower(std::string(standbys)), absl::ByAnyChar(" \t\r\n,()\""));
  return Has(names, "*") || Has(names, "fastpath-pair");
}

absl::StatusOr<ServerHazards> ReadServerHazards(Postgres& postgres) {
  const absl::StatusOr<Rows> rows = postgres.Query(kHazardsQuery, "read the server's settings");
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
  if (!rows->null(0, 2)) {
    found.hazards.push_back(
        {.what = absl::StrCat("synchronized_standby_slots holds the stream of all tables back, ",
                              "because no standby reads the slot ", std::string(rows->text(0, 2))),
         .remedy = "start that standby, or take its slot out of the setting"});
  }
  return found;
}

}  // namespace fastpath::hybrid
