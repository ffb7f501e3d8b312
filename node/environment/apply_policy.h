// Decides when a follower learns of commits and when it applies them. No write waits for either, so
// both are delayed to make larger batches (node/DESIGN.md "When followers apply").
//
// A commit can wait in three places:
// 1. The leader's Transport delays the commit notice by up to kNoticeDelay_us.
// 2. The follower's Shard holds each group's latest notice until the first tick from DueAt() on.
// 3. The follower's Replica holds committed entries until the first tick from DueAt() on, or until
//    kEntryLimit of them wait. Appends carry the commit index too, and bypass 1 and 2.
//
// Pure; thread-safe.
#pragma once

#include <cstddef>

#include "raft/ports.h"
#include "raft/types.h"

namespace fastpath::node::apply_policy {

// Within this time a notice can share a frame with the next append or with other groups' notices.
inline constexpr Micros kNoticeDelay_us = 2'000;
// The time between two batches of a group, unless kWorthApplying notices or entries wait.
inline constexpr Micros kGatherTime_us = 100'000;
inline constexpr size_t kWorthApplying = 64;
// So many entries are applied without waiting for a tick. Within a large batch a session's answer
// is often recorded and dropped again, and then never written.
inline constexpr size_t kEntryLimit = 256;

// A commit notice is a message that only carries the leader's commit index.
inline bool IsCommitNotice(const raft::Message& message) {
  return message.type == raft::MessageType::kHeartbeat && message.round == 0;
}

// Whether a replica may hold notices and entries back, while so many reads wait for a newer state.
constexpr bool MayHold(size_t waiting_reads) { return waiting_reads == 0; }

// When a group's `held` notices or entries are due. 0: at the next tick.
constexpr Micros DueAt(size_t held, Micros last_batch_at) {
  return held >= kWorthApplying ? 0 : last_batch_at + kGatherTime_us;
}

}  // namespace fastpath::node::apply_policy
