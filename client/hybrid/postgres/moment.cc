// The accepted texts:
//
//   moment := date (' ' time ("+00")?)?
//   date   := year '-' 2 digits '-' 2 digits        year: 4 to 7 digits
//   time   := 2 digits ':' 2 digits ':' 2 digits ('.' 1 to 6 digits)?
#include "client/hybrid/postgres/moment.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/civil_time.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kYearDigits = 7;
constexpr int64_t kDaySeconds = 86'400;
constexpr int64_t kUnixEpochDay = 719'162;  // Days from 0001-01-01 to 1970-01-01.

// Takes `least` to `most` digits off the front.
bool TakeDigits(std::string_view& in, size_t least, size_t most, int64_t& value) {
  size_t count = 0;
  value = 0;
  for (; count < most && count < in.size() && in[count] >= '0' && in[count] <= '9'; ++count) {
    value = value * 10 + (in[count] - '0');
  }
  in.remove_prefix(count);
  return count >= least;
}

bool TakeCharacter(std::string_view& in, char wanted) {
  if (in.empty() || in[0] != wanted) return false;
  in.remove_prefix(1);
  return true;
}

// From 0001-01-01, in the Gregorian calendar, as PostgreSQL counts.
int64_t DaysBefore(int64_t year, int64_t month, int64_t day) {
  constexpr int kBeforeMonth[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
  const bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
  const int64_t years = year - 1;
  return years * 365 + years / 4 - years / 100 + years / 400 + kBeforeMonth[month - 1] +
         (leap && month > 2 ? 1 : 0) + day - 1;
}

bool TakeDate(std::string_view& in, Moment& moment) {
  const std::string_view begin = in;
  int64_t year = 0, month = 0, day = 0;
  if (!TakeDigits(in, 4, kYearDigits, year) || !TakeCharacter(in, '-') ||
      !TakeDigits(in, 2, 2, month) || !TakeCharacter(in, '-') || !TakeDigits(in, 2, 2, day)) {
    return false;
  }
  if (year < 1 || month < 1 || month > 12 || day < 1 || day > 31) return false;
  moment.date = begin.substr(0, begin.size() - in.size());
  moment.seconds = (DaysBefore(year, month, day) - kUnixEpochDay) * kDaySeconds;
  return true;
}

bool TakeTime(std::string_view& in, Moment& moment) {
  const std::string_view begin = in;
  int64_t hours = 0, minutes = 0, seconds = 0;
  if (!TakeDigits(in, 2, 2, hours) || !TakeCharacter(in, ':') || !TakeDigits(in, 2, 2, minutes) ||
      !TakeCharacter(in, ':') || !TakeDigits(in, 2, 2, seconds)) {
    return false;
  }
  if (hours > 23 || minutes > 59 || seconds > 59) return false;
  moment.time = begin.substr(0, begin.size() - in.size());
  moment.seconds += hours * 3600 + minutes * 60 + seconds;
  if (!TakeCharacter(in, '.')) return true;
  const std::string_view fraction = in;
  int64_t value = 0;
  if (!TakeDigits(in, 1, 6, value)) return false;
  moment.fraction = fraction.substr(0, fraction.size() - in.size());
  for (size_t digits = moment.fraction.size(); digits < 6; ++digits) value *= 10;
  moment.micros = static_cast<int32_t>(value);
  return true;
}

// offset := ('+' | '-') 2 digits (':' 2 digits){0,2}
bool TakeOffset(std::string_view& in, int64_t& seconds) {
  const bool west = TakeCharacter(in, '-');
  if (!west && !TakeCharacter(in, '+')) return false;
  for (const int unit : {3600, 60, 1}) {
    int64_t count = 0;
    if (!TakeDigits(in, 2, 2, count)) return false;
    seconds += (west ? -count : count) * unit;
    if (!TakeCharacter(in, ':')) break;
  }
  return true;
}

// Takes nothing unless the text begins with a timestamptz.
bool TakeInUtc(std::string_view& text, std::string& out) {
  std::string_view in = text;
  Moment local;
  int64_t offset = 0;
  if (!TakeDate(in, local) || !TakeCharacter(in, ' ') || !TakeTime(in, local) ||
      !TakeOffset(in, offset)) {
    return false;
  }
  absl::CivilSecond at = absl::CivilSecond(1970) + local.seconds;
  if (in.starts_with(" BC")) {  // Such as the first moment of the year 1, seen from America.
    in.remove_prefix(3);
    const std::string_view day = std::string_view(local.date).substr(local.date.size() - 5);
    at = absl::CivilSecond(1 - at.year(), NumberOf<int>(day), NumberOf<int>(day.substr(3)),
                           at.hour(), at.minute(), at.second());
  }
  at -= offset;
  const bool early = at.year() < 1;
  absl::StrAppendFormat(&out, "%04d-%02d-%02d %02d:%02d:%02d%s%s+00%s",
                        early ? 1 - at.year() : at.year(), at.month(), at.day(), at.hour(),
                        at.minute(), at.second(), local.fraction.empty() ? "" : ".", local.fraction,
                        early ? " BC" : "");
  text = in;
  return true;
}

absl::Status RefuseMoment(std::string_view text, const char* why) {
  return absl::InvalidArgumentError(
      absl::StrCat("\"", std::string(text.substr(0, 40)), "\" ", why));
}

}  // namespace

absl::StatusOr<std::string> Moment::ToIso(int digits) const {
  if (date.size() > 10) return RefuseMoment(date, "has a year of more than four digits");
  if (time.empty()) return date;
  std::string shown = fraction;
  shown.resize(std::max(shown.size(), static_cast<size_t>(digits)), '0');
  return absl::StrCat(date, "T", time, shown.empty() ? "" : ".", shown, zoned ? "Z" : "");
}

std::string TimesInUtc(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (TakeInUtc(text, out)) continue;
    out.push_back(text[0]);
    text.remove_prefix(1);
  }
  return out;
}

absl::StatusOr<Moment> ParseMoment(std::string_view text) {
  Moment moment;
  std::string_view rest = text;
  if (IsEndless(text)) return RefuseMoment(text, "is not a point in time");
  if (text.size() > 3 && text.substr(text.size() - 3) == " BC") {
    return RefuseMoment(text, "is before the year 1");
  }
  bool good = TakeDate(rest, moment);
  if (good && !rest.empty()) {
    good = TakeCharacter(rest, ' ') && TakeTime(rest, moment);
    moment.zoned = !rest.empty();
    good = good && (rest.empty() || rest == "+00");
  }
  if (!good) {
    return RefuseMoment(text,
                        "is not a date or time as PostgreSQL prints it with datestyle ISO and "
                        "timezone UTC");
  }
  return moment;
}

}  // namespace fastpath::hybrid
