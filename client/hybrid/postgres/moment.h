// Dates and times as PostgreSQL prints them with datestyle ISO in the time zone UTC:
// "2024-01-02", "2024-01-02 03:04:05.678", "2024-01-02 03:04:05.678+00".
//
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace fastpath::hybrid {

struct Moment {
  std::string date;      // "2024-01-02"; a year of more than four digits keeps them.
  std::string time;      // "03:04:05"; empty: a date alone.
  std::string fraction;  // Digits of the second's fraction, at most six.
  bool zoned = false;
  int64_t seconds = 0;  // Since the Unix epoch, rounded down.
  int32_t micros = 0;   // Added to `seconds`: 0 to 999,999.

  // ISO 8601 with `digits` digits of the second's fraction, so that the texts of a column sort as
  // its times do. InvalidArgument: the year has more than four digits.
  absl::StatusOr<std::string> ToIso(int digits) const;
};

// InvalidArgument: infinite, before the year 1, or not as PostgreSQL prints it with these settings.
absl::StatusOr<Moment> ParseMoment(std::string_view text);
// These two sort after and before all texts in ISO 8601, as they do in PostgreSQL.
inline bool IsEndless(std::string_view text) { return text == "infinity" || text == "-infinity"; }

// Rewrites each timestamptz in the text as PostgreSQL would print it in UTC.
std::string TimesInUtc(std::string_view text);

}  // namespace fastpath::hybrid
