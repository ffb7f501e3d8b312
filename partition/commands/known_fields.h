// Checks that this binary understands all of a message. A command with an unknown field or
// enumerator must stop the replica (partition/DESIGN.md "Command versions"). A request with one
// must not reach the log.
//
// Thread-safe: no state.
#pragma once

#include "partition/api.pb.h"
#include "partition/command.pb.h"

namespace fastpath::partition {

// Explicit code checks ordinary writes. Only rare expressions and commands need reflection.
bool FullyKnown(const command::Command& command);
bool FullyKnown(const command::Transact::Commit& commit);
bool FullyKnown(const command::Merge& merge);
bool FullyKnown(const api::WriteRequest& request);
bool FullyKnown(const api::TransactWriteRequest& request);
bool FullyKnown(const api::QueryRequest& request);
bool FullyKnown(const api::ScanRequest& request);
// Any message, by reflection.
bool FullyKnownTree(const google::protobuf::Message& message);

}  // namespace fastpath::partition
