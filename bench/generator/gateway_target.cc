#include "bench/generator/gateway_target.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "bench/generator/keys.h"

namespace fastpath::bench {
namespace {

// $0 is the table, and $1 the partition key. $2 is further members, or whether the read is strong.
constexpr char kPutItemJson[] =
    R"("TableName": "$0", "Item": {"k": {"S": "$1"}, "s": {"S": "order#1"}$2})";
constexpr char kCountJson[] =
    R"("TableName": "$0", "Key": {"k": {"S": "$1"}, "s": {"S": "order#1"}}, )"
    R"("UpdateExpression": "ADD n :v0", "ExpressionAttributeValues": {":v0": {"N": "1"}})";
constexpr char kGetItemJson[] =
    R"({"TableName": "$0", "Key": {"k": {"S": "$1"}, "s": {"S": "order#1"}}, "ConsistentRead": $2})";
constexpr char kQueryJson[] =
    R"j({"TableName": "$0", "KeyConditionExpression": "#n0 = :v0 AND begins_with(#n1, :v1)", )j"
    R"("ExpressionAttributeNames": {"#n0": "k", "#n1": "s"}, )"
    R"("ExpressionAttributeValues": {":v0": {"S": "$1"}, ":v1": {"S": "order#"}}, )"
    R"("ConsistentRead": $2})";
constexpr char kIndexQueryJson[] =
    R"({"TableName": "$0", "IndexName": "by_g1", "KeyConditionExpression": "g1 = :v0", )"
    R"("ExpressionAttributeValues": {":v0": {"S": "i-$1"}}, "ProjectionExpression": "k, s", )"
    R"("Limit": 10, "ConsistentRead": $2})";
constexpr char kHoldsJson[] = R"j(, "ConditionExpression": "attribute_not_exists(absent)")j";
constexpr char kTransactJson[] =
    R"({"TransactItems": [{"Update": {$0$1}}, {"Put": {$2}}], "ClientRequestToken": "$3"})";

constexpr uint64_t kSecondItemOffset = 1'000'000'000;

class GatewayTarget : public SdkCallers {
 public:
  GatewayTarget(FastpathOptions options, const SdkOptions& sdk, size_t lanes)
      : SdkCallers(sdk, lanes), options_(std::move(options)) {}

  void Begin(size_t lane, const Operation& operation) override {
    const std::string key = KeyName(operation.key);
    if (operation.read) {
      Read(lane, key);
    } else if (options_.work == Work::kCount) {
      Call(lane, "UpdateItem",
           absl::StrCat("{", Count(key), R"(, "ReturnValues": "UPDATED_NEW"})"));
    } else if (options_.work == Work::kTransact) {
      const std::string put = Put(KeyName(operation.key + kSecondItemOffset), operation);
      Call(lane, "TransactWriteItems",
           absl::Substitute(kTransactJson, Count(key), kHoldsJson, put, NewUuid()));
    } else {
      const char* condition = options_.work == Work::kConditionalPut ? kHoldsJson : "";
      Call(lane, "PutItem", absl::StrCat("{", Put(key, operation), condition, "}"));
    }
  }

 private:
  void Read(size_t lane, const std::string& key) {
    const bool get = options_.read_by == ReadBy::kGet;
    const char* query = options_.read_by == ReadBy::kQuery ? kQueryJson : kIndexQueryJson;
    Call(lane, get ? "GetItem" : "Query",
         absl::Substitute(get ? kGetItemJson : query, options_.table, key, !options_.eventual),
         key);
  }

  std::string Count(const std::string& key) const {
    return absl::Substitute(kCountJson, options_.table, key);
  }

  std::string Put(const std::string& key, const Operation& operation) {
    const std::string value = absl::Base64Escape({operation.value.data(), operation.value.size()});
    std::string more = options_.texts == 0 ? absl::StrCat(R"(, "v": {"B": ")", value, R"("})") : "";
    for (size_t i = 0; i < options_.texts; ++i) {
      const size_t bytes = operation.value.size() / options_.texts;
      absl::StrAppend(&more, R"(, "t)", i + 1, R"(": {"S": ")", value.substr(i * bytes, bytes),
                      R"("})");
    }
    for (size_t i = 1; i <= std::max(options_.indexes, options_.index_attributes); ++i) {
      absl::StrAppend(&more, R"(, "g)", i, R"(": {"S": "i-)",
                      options_.change_index_keys ? NewUuid() : key, R"("})");
    }
    return absl::Substitute(kPutItemJson, options_.table, key, more);
  }

  const FastpathOptions options_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Target>> MakeGateway(FastpathOptions options, const SdkOptions& sdk,
                                                    size_t lanes, bool create) {
  if (options.work == Work::kProject || options.work == Work::kTransactGroup) {
    return absl::InvalidArgumentError("with --gateway, --work is put, put-if, count or transact");
  }
  options.sort_key = true;
  if (create) {
    if (const auto native = MakeFastpath(options, 1, true); !native.ok()) return native.status();
  }
  return std::make_unique<GatewayTarget>(std::move(options), sdk, lanes);
}

}  // namespace fastpath::bench
