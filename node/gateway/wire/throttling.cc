#include "node/gateway/wire/throttling.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "node/gateway/wire/arns.h"
#include "partition/commands/limits.h"
#include "partition/model/json.h"

namespace fastpath::node::gateway {
namespace {

struct ThrottlingWords {
  const char* exception;
  const char* member;        // The exception's list of reasons.
  const char* limit;         // The last part of a reason.
  const char* cancellation;  // The code of a transaction's item.
  const char* message;       // Null: the node's message, which names the key.
};

ThrottlingWords ThrottlingWordsOf(api::Throttled::Budget budget) {
  if (budget == api::Throttled::MAXIMUM) {
    return {"ThrottlingException", "throttlingReasons", "MaxOnDemandThroughputExceeded",
            "ThrottlingError",
            "Throughput exceeds the maximum OnDemandThroughput configured on table or index"};
  }
  // DynamoDB has no budgets of keys. An account's limit comes closest.
  const bool of_table = budget == api::Throttled::PROVISIONED;
  return {"ProvisionedThroughputExceededException", "ThrottlingReasons",
          of_table ? "ProvisionedThroughputExceeded" : "AccountLimitExceeded",
          "ProvisionedThroughputExceeded",
          of_table ? "The level of configured provisioned throughput for the table was exceeded. "
                     "Consider increasing your provisioning level with the UpdateTable API."
                   : nullptr};
}

Error ThrottledTransaction(const api::Throttled& throttled, const char* code,
                           std::string_view message) {
  std::vector<std::string> codes;
  model::JsonWriter json;
  json.BeginArray();
  for (const bool cause : throttled.items()) {
    json.BeginObject().Name("Code").String(codes.emplace_back(cause ? code : "None"));
    if (cause) json.Name("Message").String(message);
    json.EndObject();
  }
  Error error = ServiceError("TransactionCanceledException",
                             absl::StrCat(std::string(partition::kCancelledMessage), " [",
                                          absl::StrJoin(codes, ", "), "]"));
  error.members = absl::StrCat("\"CancellationReasons\":", json.EndArray().text());
  return error;
}

}  // namespace

Error ThrottledError(const api::Throttled& throttled, std::string_view message) {
  const ThrottlingWords words = ThrottlingWordsOf(throttled.budget());
  if (words.message != nullptr) message = words.message;
  if (!throttled.items().empty())
    return ThrottledTransaction(throttled, words.cancellation, message);
  model::JsonWriter json;
  json.BeginArray().BeginObject();
  json.Name("reason").String(
      absl::StrCat("Table", throttled.write() ? "Write" : "Read", words.limit));
  json.Name("resource").String(ArnInRegion("", throttled.table()));
  Error error = ServiceError(words.exception, message);
  error.members = absl::StrCat("\"", words.member, "\":", json.EndObject().EndArray().text());
  return error;
}

void SetThrottledRegion(std::string_view region, HttpResponse& response) {
  if (response.exception != ThrottlingWordsOf(api::Throttled::PROVISIONED).exception &&
      response.exception != ThrottlingWordsOf(api::Throttled::MAXIMUM).exception) {
    return;
  }
  // The region is the caller's text, so it is escaped. Each string lacks only its last quote.
  const auto opening = [](std::string_view of) {
    std::string text = model::JsonWriter().String(ArnInRegion(of, "")).text();
    text.pop_back();
    return text;
  };
  response.body = absl::StrReplaceAll(response.body, {{opening(""), opening(region)}});
}

}  // namespace fastpath::node::gateway
