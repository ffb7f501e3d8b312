// Finds the items that Fastpath stores and DynamoDB refuses (cluster/manual/reference/DYNAMODB.md
// "Accepted here, refused by DynamoDB").
//
// Threads: any; calls block.
#pragma once

#include "client/tools/mirror/sides.h"

namespace fastpath::client::mirror {

// Reads the whole target, and names those items in a note, if the source is in DynamoDB.
absl::Status NoteItemsTooLarge(const Setup& setup, const Sides& sides);

}  // namespace fastpath::client::mirror
