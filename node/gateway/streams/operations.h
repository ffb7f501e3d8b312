// The operations of DynamoDB Streams, which shards.cc and records.cc hold. Shapes are built at
// their first use.
#pragma once

#include "node/gateway/wire/call.h"

namespace fastpath::node::gateway::streams {

const Shape& ListStreamsShape();
const Shape& DescribeStreamShape();
const Shape& GetShardIteratorShape();
const Shape& GetRecordsShape();
absl::Status ListStreams(Call& call);
absl::Status DescribeStream(Call& call);
absl::Status GetShardIterator(Call& call);
absl::Status GetRecords(Call& call);

}  // namespace fastpath::node::gateway::streams
