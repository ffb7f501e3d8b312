// The arithmetic of counters in global tables. Thread-safe: functions without state.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace fastpath::partition::regions {

// Billionths, in two's complement. Sums wrap, so a share's total may grow for ever: only its
// differences count.
using Amount = unsigned __int128;

// Clients write counts below 10^24. The sum of several regions' counts may be larger.
inline constexpr int kWrittenCountDigits = 24;
inline constexpr int kStoredCountDigits = 29;

// Null unless the encoded value is a number below 10^digits, with at most nine decimals.
std::optional<Amount> AmountOfValue(std::string_view value, int digits);
// Returns an encoded number. It saturates just below 10^29, so that it has at most 38 digits.
std::string ValueOfAmount(Amount amount);

}  // namespace fastpath::partition::regions
