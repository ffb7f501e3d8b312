// The operations, by the file that holds them. Shapes are built at their first use.
#pragma once

#include "node/gateway/call.h"

namespace fastpath::node::gateway {

// By the value of X-Amz-Target. Null: unknown or not implemented.
const Operation* FindOperation(std::string_view target);
// Why FindOperation has nothing for this X-Amz-Target: names the feature that is missing.
std::string WhyUnknown(std::string_view target);

// items.cc
const Shape& PutItemShape();
const Shape& GetItemShape();
const Shape& UpdateItemShape();
const Shape& DeleteItemShape();
absl::Status PutItem(Call& call);
absl::Status GetItem(Call& call);
absl::Status UpdateItem(Call& call);
absl::Status DeleteItem(Call& call);

// pages.cc
const Shape& QueryShape();
const Shape& ScanShape();
absl::Status Query(Call& call);
absl::Status Scan(Call& call);

// batches.cc
const Shape& BatchGetItemShape();
const Shape& BatchWriteItemShape();
absl::Status BatchGetItem(Call& call);
absl::Status BatchWriteItem(Call& call);

// transactions.cc
const Shape& TransactGetItemsShape();
const Shape& TransactWriteItemsShape();
absl::Status TransactGetItems(Call& call);
absl::Status TransactWriteItems(Call& call);

// tables.cc
const Shape& CreateTableShape();
const Shape& UpdateTableShape();
const Shape& ListTablesShape();
const Shape& TableNameOnlyShape();  // DescribeTable, DeleteTable and their like.
// Reads the parameters of a CreateTable. `async`: the option of its global indexes.
absl::Status ReadNewTable(const dom::object& parameters, bool async, api::Table& table);
absl::Status CreateTable(Call& call);
absl::Status DescribeTable(Call& call);
absl::Status UpdateTable(Call& call);
absl::Status DeleteTable(Call& call);
absl::Status ListTables(Call& call);

// table_settings.cc
Shape ResourceArnShape();
const Shape& UpdateTimeToLiveShape();
const Shape& TagResourceShape();
const Shape& UntagResourceShape();
const Shape& ListTagsOfResourceShape();
absl::Status UpdateTimeToLive(Call& call);
absl::Status DescribeTimeToLive(Call& call);
absl::Status TagResource(Call& call);
absl::Status UntagResource(Call& call);
absl::Status ListTagsOfResource(Call& call);

// backups/continuous.cc
const Shape& UpdateContinuousBackupsShape();
absl::Status DescribeContinuousBackups(Call& call);
absl::Status UpdateContinuousBackups(Call& call);

// missing_features.cc
const Shape& DeleteResourcePolicyShape();
const Shape& DescribeContributorInsightsShape();
const Shape& DescribeGlobalTableShape();
const Shape& DisableKinesisStreamingDestinationShape();
const Shape& GetResourcePolicyShape();
const Shape& ListContributorInsightsShape();
const Shape& ListGlobalTablesShape();
const Shape& UpdateContributorInsightsShape();
absl::Status DeleteResourcePolicy(Call& call);
absl::Status DescribeContributorInsights(Call& call);
absl::Status DescribeGlobalTable(Call& call);  // Also DescribeGlobalTableSettings.
absl::Status DescribeKinesisStreamingDestination(Call& call);
absl::Status DescribeTableReplicaAutoScaling(Call& call);
absl::Status DisableKinesisStreamingDestination(Call& call);
absl::Status GetResourcePolicy(Call& call);
absl::Status ListContributorInsights(Call& call);
absl::Status ListGlobalTables(Call& call);
absl::Status UpdateContributorInsights(Call& call);

// partiql/execute_*.cc
namespace partiql {
const Shape& ExecuteStatementShape();
const Shape& BatchExecuteStatementShape();
const Shape& ExecuteTransactionShape();
absl::Status ExecuteStatement(Call& call);
absl::Status BatchExecuteStatement(Call& call);
absl::Status ExecuteTransaction(Call& call);
}  // namespace partiql

// streams/shards.cc, streams/records.cc
namespace streams {
const Shape& ListStreamsShape();
const Shape& DescribeStreamShape();
const Shape& GetShardIteratorShape();
const Shape& GetRecordsShape();
absl::Status ListStreams(Call& call);
absl::Status DescribeStream(Call& call);
absl::Status GetShardIterator(Call& call);
absl::Status GetRecords(Call& call);
}  // namespace streams

// account.cc
const Shape& NoParametersShape();
absl::Status DescribeLimits(Call& call);
absl::Status DescribeEndpoints(Call& call);

}  // namespace fastpath::node::gateway
