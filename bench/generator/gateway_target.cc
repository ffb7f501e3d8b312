#include "bench/generator/gateway_target.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "bench/generator/keys.h"
#include "bench/generator/sdk_callers.h"
#include "client/client.h"

namespace fastpath::bench {
namespace {

// $0 is the table, $1 the partition key, and $2 the value or whether the read is strong.
constexpr char kPutItemJson[] =
    R"({"TableName": "$0", "Item": {"k": {"S": "$1"}, "s": {"S": "order#1"}, "v": {"B": "$2"}}})";
constexpr char kGetItemJson[] =
    R"({"TableName": "$0", "Key": {"k": {"S": "$1"}, "s": {"S": "order#1"}}, "ConsistentRead": $2})";
constexpr char kQueryJson[] =
    R"j({"TableName": "$0", "KeyConditionExpression": "#n0 = :v0 AND begins_with(#n1, :v1)", )j"
    R"("ExpressionAttributeNames": {"#n0": "k", "#n1": "s"}, )"
    R"("ExpressionAttributeValues": {":v0": {"S": "$1"}, ":v1": {"S": "order#"}}, )"
    R"("ConsistentRead": $2})";

class GatewayTarget : public SdkCallers {
 public:
  GatewayTarget(FastpathOptions options, uint16_t port, const std::string& keys_file, size_t lanes)
      : SdkCallers(port, keys_file, lanes), options_(std::move(options)) {}

  void Begin(size_t lane, const Operation& operation) override {
    const std::string key = KeyName(operation.key);
    const bool strong = !options_.eventual;
    if (!operation.read) {
      const std::string value =
          absl::Base64Escape({operation.value.data(), operation.value.size()});
      Call(lane, "PutItem", absl::Substitute(kPutItemJson, options_.table, key, value));
    } else if (options_.read_by == ReadBy::kGet) {
      Call(lane, "GetItem", absl::Substitute(kGetItemJson, options_.table, key, strong), key);
    } else {
      Call(lane, "Query", absl::Substitute(kQueryJson, options_.table, key, strong), key);
    }
  }

 private:
  const FastpathOptions options_;
};

absl::Status CreateSortedTable(const FastpathOptions& options) {
  client::Options settings;
  settings.endpoints = options.endpoints;
  auto client = client::Client::Connect(settings);
  if (!client.ok()) return client.status();
  api::Table table;
  table.set_name(options.table);
  table.mutable_partition_key()->set_name("k");
  table.mutable_partition_key()->set_type(api::S);
  table.mutable_sort_key()->set_name("s");
  table.mutable_sort_key()->set_type(api::S);
  const auto made = client->CreateTable(table).Wait();
  if (made.ok() || made.code() == api::TABLE_EXISTS) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("cannot make the table: ", made.message()));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Target>> MakeGateway(const FastpathOptions& options, uint16_t port,
                                                    const std::string& keys_file, size_t lanes,
                                                    bool create) {
  if (options.read_by == ReadBy::kIndexQuery) {
    return absl::InvalidArgumentError("the table of --gateway has no index");
  }
  if (absl::Status made = create ? CreateSortedTable(options) : absl::OkStatus(); !made.ok()) {
    return made;
  }
  return std::make_unique<GatewayTarget>(options, port, keys_file, lanes);
}

}  // namespace fastpath::bench
