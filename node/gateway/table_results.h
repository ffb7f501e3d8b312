// A table as DynamoDB describes it, and how its resources are named.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/gateway/call.h"
#include "partition/api.pb.h"
#include "partition/model/json.h"

namespace fastpath::node::gateway {

// The region that the caller signs for.
std::string RegionOf(const Call& call);
// "arn:aws:dynamodb:REGION:000000000000:table/NAME"
std::string ArnOf(const Call& call, const std::string& table);
// An empty region stands for the default one.
std::string ArnInRegion(std::string_view region, const std::string& table);
// Requires an ARN that one of these two functions has made.
std::string RegionOfArn(std::string_view arn);
// The name in a table's ARN. InvalidArgument: it is not one of a table.
absl::StatusOr<std::string> TableOfArn(std::string_view arn);

// By the name of an index; the table's own is under "". A size that is missing is reported as 0.
using MeasuredSizes = std::map<std::string, api::TableSizeResult>;

// The value of TableStatus.
std::string TableStatusOf(const api::Table& table);
// The members of a TableDescription, inside an object. `status`: TableStatus.
void WriteTable(model::JsonWriter& json, const api::Table& table, const std::string& arn,
                std::string_view status, const MeasuredSizes& sizes);

// The member KeySchema.
void WriteTableKeySchema(model::JsonWriter& json, const api::Table& table);
// The member ProvisionedThroughput, as a backup tells it.
void WriteThroughput(model::JsonWriter& json, const api::Throughput& throughput);
// The members with the lists of indexes, without their states and sizes.
void WriteIndexDefinitions(model::JsonWriter& json, const api::Table& table);
// A time as a JSON number of seconds.
std::string SecondsText(uint64_t micros);

// For a refusal because the cluster has no room for another table or index.
Error ClusterLimitExceeded(const std::string& message);
Error GlobalIndexNotFound(const api::Table& table, const std::string& index);
// For operations on tables, whose ResourceNotFoundException names the table.
Error TableError(const Answer& answer, std::string_view table);

}  // namespace fastpath::node::gateway
