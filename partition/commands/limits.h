// DynamoDB's limits on items, and the messages and codes of their refusals. Thread-safe: no state.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "partition/api.pb.h"
#include "partition/command.pb.h"

namespace fastpath::partition {

// Why a request is refused: a code that is not OK, and a message for the client.
struct Refusal {
  api::Code code = api::OK;
  std::string message;
};

// Refuses a command at apply.
void Refuse(command::Outcome& outcome, api::Code code, std::string_view message);

// Limits of one transaction.
inline constexpr int kTransactItemLimit = 100;
inline constexpr size_t kTransactLimitBytes = 4'000'000;
inline constexpr size_t kTokenLimitBytes = 36;
// Bounds the items in a cancellation's reasons; further items are left out. So the answer fits a
// client frame, and the decision fits a log entry.
inline constexpr size_t kReasonItemsLimitBytes = 2u << 20;

inline constexpr char kOneItemTwiceMessage[] =
    "Transaction request cannot include multiple operations on one item";
inline constexpr char kTokenMismatchMessage[] =
    "the token stands for another transaction of the last ten minutes";
inline constexpr std::string_view kCancelledMessage =
    "Transaction cancelled, please refer cancellation reasons for specific reasons";
inline constexpr std::string_view kConditionFailedMessage = "The conditional request failed";
inline constexpr std::string_view kItemTooLargeMessage =
    "Item size has exceeded the maximum allowed size";

// Debian's absl::string_view is not std::string_view.
inline std::string ToStd(absl::string_view text) { return std::string(text.data(), text.size()); }

std::string TableNotFoundMessage(std::string_view table);
std::string NoProjectionsMessage(std::string_view table);
std::string ReadOnlyMessage(std::string_view table);

// Checks a complete encoded item.
std::optional<Refusal> CheckItem(std::string_view encoded);

}  // namespace fastpath::partition
