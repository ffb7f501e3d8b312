#include "client/hybrid/postgres/refusals.h"

#include <libpq-fe.h>

#include <algorithm>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

constexpr char kCodeAndNames[] = "fastpath.dev/code-and-names";

// The first that begins a code describes it.
constexpr std::pair<std::string_view, std::string_view> kMeaningsOfCodes[] = {
    {"21", "more than one row"},
    {"22001", "value too long"},
    {"22003", "number out of range"},
    {"22007", "invalid date or time"},
    {"22008", "date or time out of range"},
    {"22012", "division by zero"},
    {"22021", "invalid byte sequence"},
    {"22023", "invalid parameter value"},
    {"22P02", "invalid input syntax"},
    {"22P05", "character that the encoding lacks"},
    {"22", "invalid value"},
    {"23502", "not-null violation"},
    {"23503", "foreign key violation"},
    {"23505", "unique violation"},
    {"23514", "check violation"},
    {"23P01", "exclusion violation"},
    {"23", "constraint violation"},
    {"42501", "permission denied"},
    {"54", "limit exceeded"},
};

// Cardinality, data, constraints, triggers, routines in several languages, views, PL/pgSQL.
constexpr std::string_view kClassesAboutRows[] = {"21", "22", "23", "27", "2F",
                                                  "38", "39", "44", "P0"};

std::string_view FieldOfError(const pg_result* error, int code) {
  const char* const value = PQresultErrorField(error, code);
  return value == nullptr ? "" : value;
}

// Such a function chooses any code and any words.
bool IsRaised(const pg_result* error) {
  const std::string_view source = FieldOfError(error, PG_DIAG_SOURCE_FILE);
  return FieldOfError(error, PG_DIAG_SOURCE_FUNCTION) == "exec_stmt_raise" ||
         source.starts_with("plpy_") || source == "plperl.c" || source == "pltcl.c";
}

}  // namespace

std::string CodeAndNames(const pg_result* error) {
  const std::string_view state = FieldOfError(error, PG_DIAG_SQLSTATE);
  std::string words = "SQLSTATE " + std::string(state);
  const auto* const meaning = std::ranges::find_if(
      kMeaningsOfCodes, [&](const auto& known) { return state.starts_with(known.first); });
  if (IsRaised(error)) {
    words += " (raised by a trigger or function)";
  } else if (meaning != std::end(kMeaningsOfCodes)) {
    absl::StrAppend(&words, " (", std::string(meaning->second), ")");
  }
  for (const auto& [code, kind] : {std::pair(PG_DIAG_CONSTRAINT_NAME, ", constraint "),
                                   std::pair(PG_DIAG_COLUMN_NAME, ", column ")}) {
    const std::string_view name = FieldOfError(error, code);
    if (!name.empty()) absl::StrAppend(&words, kind, InQuotes(name));
  }
  return words;
}

bool MayQuoteRow(const pg_result* error) {
  const std::string_view state = FieldOfError(error, PG_DIAG_SQLSTATE);
  const std::string_view message = FieldOfError(error, PG_DIAG_MESSAGE_PRIMARY);
  if (IsRaised(error)) return !message.starts_with("fastpath-pair: ");  // See modes/guards.h.
  if (FieldOfError(error, PG_DIAG_SOURCE_FILE).starts_with("guc") &&
      FieldOfError(error, PG_DIAG_CONTEXT).empty())
    return false;  // It is about a setting.
  return std::ranges::any_of(kClassesAboutRows,
                             [&](std::string_view kind) { return state.starts_with(kind); });
}

void AttachCodeAndNames(const pg_result* error, absl::Status& status) {
  status.SetPayload(kCodeAndNames, absl::Cord(CodeAndNames(error)));
}

absl::Status OnlyCodeAndNames(const absl::Status& status) {
  const auto words = status.GetPayload(kCodeAndNames);
  if (!words) return status;
  return {status.code(), "PostgreSQL refuses it with " + std::string(*words)};
}

std::optional<std::string> WithoutOldMessage(std::string_view reason) {
  const size_t server = reason.find(" (PostgreSQL at ");
  if (server == reason.npos) return std::nullopt;
  const size_t message = reason.find("): ", server);
  if (message != reason.npos && reason.substr(message).starts_with("): SQLSTATE "))
    return std::nullopt;
  return std::string(reason.substr(0, server)) + ": PostgreSQL has refused it";
}

}  // namespace fastpath::hybrid
