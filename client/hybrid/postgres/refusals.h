// PostgreSQL's errors without the values of rows. Its messages and details quote values, also of
// columns that no mapping copies, and the pair's errors reach logs, Fastpath and backups.
//
// Thread-safe: no state.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

struct pg_result;

namespace fastpath::hybrid {

// For example: SQLSTATE 23514 (check violation), constraint "positive"
std::string CodeAndNames(const pg_result* error);
// Whether the error is about data, or a function of the application has raised it.
bool MayQuoteRow(const pg_result* error);

// A status keeps the CodeAndNames of its error, so that OnlyCodeAndNames can drop all other words.
void AttachCodeAndNames(const pg_result* error, absl::Status& status);
absl::Status OnlyCodeAndNames(const absl::Status& status);

// Replaces the stored reason of a row if an earlier release put PostgreSQL's message into it.
// Nothing: it has no such message.
std::optional<std::string> WithoutOldMessage(std::string_view reason);

}  // namespace fastpath::hybrid
