#include "node/gateway/table_results.h"

#include <cinttypes>
#include <cstdio>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace fastpath::node::gateway {
namespace {

constexpr char kAccount[] = "000000000000";  // The only one.
constexpr char kDefaultRegion[] = "us-east-1";
constexpr std::string_view kTablePart = ":table/";
constexpr uint64_t kMicrosPerSecond = 1'000'000;

// A UUID that no other table ever has, made from the table's space id, which is never reused.
std::string TableId(const api::Table& table) {
  char id[37];
  std::snprintf(id, sizeof(id), "%08" PRIx32 "-0000-4000-8000-%012" PRIx64, table.space(),
                table.created() & 0xffffffffffff);
  return id;
}

std::string SecondsText(uint64_t micros) {
  const uint64_t millis = micros % kMicrosPerSecond / 1000;
  return absl::StrCat(micros / kMicrosPerSecond, ".", millis / 100, millis / 10 % 10, millis % 10);
}

// As the caller declared it; it limits nothing.
void WriteThroughput(model::JsonWriter& json, const api::Table& table) {
  const api::Throughput& throughput = table.throughput();
  json.Name("ProvisionedThroughput").BeginObject();
  json.Name("NumberOfDecreasesToday").Number(0);
  json.Name("ReadCapacityUnits").Number(throughput.read_units());
  json.Name("WriteCapacityUnits").Number(throughput.write_units()).EndObject();
  json.Name("BillingModeSummary").BeginObject();
  if (throughput.provisioned()) {
    json.Name("BillingMode").String("PROVISIONED").EndObject();
    return;
  }
  json.Name("BillingMode").String("PAY_PER_REQUEST");
  const uint64_t since = table.has_throughput() ? throughput.changed() : table.created();
  json.Name("LastUpdateToPayPerRequestDateTime").Raw(SecondsText(since)).EndObject();
}

void WriteKeyAttribute(model::JsonWriter& json, const api::KeyAttribute& attribute) {
  json.BeginObject().Name("AttributeName").String(attribute.name());
  json.Name("AttributeType").String(api::KeyType_Name(attribute.type())).EndObject();
}

void WriteKeyElement(model::JsonWriter& json, const std::string& name, std::string_view type) {
  json.BeginObject().Name("AttributeName").String(name);
  json.Name("KeyType").String(type).EndObject();
}

void WriteKeys(model::JsonWriter& json, const api::Table& table) {
  const bool sorted = !table.sort_key().name().empty();
  json.Name("AttributeDefinitions").BeginArray();
  WriteKeyAttribute(json, table.partition_key());
  if (sorted) WriteKeyAttribute(json, table.sort_key());
  json.EndArray().Name("KeySchema").BeginArray();
  WriteKeyElement(json, table.partition_key().name(), "HASH");
  if (sorted) WriteKeyElement(json, table.sort_key().name(), "RANGE");
  json.EndArray();
}

}  // namespace

std::string ArnOf(const Call& call, const std::string& table) {
  const std::string& region = call.sender.caller.region;
  return absl::StrCat("arn:aws:dynamodb:", region.empty() ? kDefaultRegion : region, ":", kAccount,
                      std::string(kTablePart), table);
}

absl::StatusOr<std::string> TableOfArn(std::string_view arn) {
  const size_t place = arn.find(kTablePart);
  if (arn.rfind("arn:", 0) != 0 || place == std::string_view::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat("Invalid TableArn: Invalid ResourceArn provided as input ", std::string(arn)));
  }
  return std::string(arn.substr(place + kTablePart.size()));
}

void WriteTable(model::JsonWriter& json, const api::Table& table, const std::string& arn,
                std::string_view status, const api::TableSizeResult* size) {
  json.BeginObject().Name("TableName").String(table.name()).Name("TableStatus").String(status);
  json.Name("TableArn").String(arn);
  // If the answer to a first DeleteTable was lost, nothing else is known of the table.
  if (table.space() == 0) {
    json.EndObject();
    return;
  }
  WriteKeys(json, table);
  json.Name("CreationDateTime").Raw(SecondsText(table.created()));
  WriteThroughput(json, table);
  json.Name("TableSizeBytes").Number(size == nullptr ? 0 : size->bytes());
  json.Name("ItemCount").Number(size == nullptr ? 0 : size->items());
  json.Name("TableId").String(TableId(table));
  json.Name("DeletionProtectionEnabled").Bool(table.deletion_protection()).EndObject();
}

Error TableError(const Answer& answer, std::string_view table) {
  const bool refused = answer.outcome == Outcome::kRefused;
  if (!refused || answer.reply.code() != api::TABLE_NOT_FOUND) return ErrorOf(answer);
  return ServiceError(
      "ResourceNotFoundException",
      absl::StrCat("Requested resource not found: Table: ", std::string(table), " not found"));
}

}  // namespace fastpath::node::gateway
