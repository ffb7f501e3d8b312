// Counters.
//
//   Counter visits(client, Key("pages", "home"), "visits");
//   auto now = visits.Add().Wait();                 // The new value.
//
//   ShardedCounter likes(client, "counters", "video-9", 16);
//   auto added = likes.Add().Wait();
//   auto sum = likes.Read().Wait();
//
// Counter: one attribute of one item, which may have other attributes. Add and Read are
// linearizable. An Add that is ok counted exactly once; one that is refused did not count; one that
// is unknown counted once or not at all. Retries and new leaders do not change this, because Add is
// a write under the client's session. The item: {KEY, ATTRIBUTE: N}.
//
// ShardedCounter: for a counter that is too hot for one leader. It has N items {KEY: S ("NAME#0" to
// "NAME#N-1"), "n": N}, spread over the groups. Add counts on a random one, with the guarantee of
// Counter. Read reads all of them, strongly and in parallel, and returns the sum.
// - While nothing is added, Read is exact.
// - Otherwise each shard is read at a different moment between the start and the end of Read. The
//   sum has every Add that was acknowledged before the start, no Add that began after the end, and
//   any of the others. If only positive numbers are added, successive Reads never decrease. With
//   numbers of both signs, the sum can be one that the counter never had.
// - The number of shards can grow once every reader knows the new number. With fewer shards,
//   counts would be lost.
//
// In a global table, the attribute must be a declared counter: "n" for a ShardedCounter. Otherwise
// increments are lost, and the cluster's status warns. Add and Read see only the increments that
// have reached their region, so two Adds may return the same number.
//
// Each call is one round trip (Read of a ShardedCounter: one to each group, in parallel).
//
// Threads: any. Ownership: the client outlives operations; it is not moved.
#pragma once

#include <cstdint>
#include <string>

#include "client/client.h"
#include "client/primitives/random.h"

namespace fastpath::client {

class Counter {
 public:
  Counter(Client& client, Key key, Path attribute = "n")
      : client_(&client), key_(std::move(key)), attribute_(std::move(attribute)) {}

  Operation<model::Number> Add(Literal delta = 1, CallOptions options = {});
  // 0 if there is no such attribute. INVALID: it is no number.
  Operation<model::Number> Read(CallOptions options = {});

 private:
  Client* client_;
  Key key_;
  Path attribute_;
};

class ShardedCounter {
 public:
  static constexpr uint32_t kMostShards = 100;  // As many as one BatchGet reads.

  ShardedCounter(Client& client, std::string table, std::string name, uint32_t shards = 16,
                 RandomSource random = SystemRandom());

  Operation<Nothing> Add(Literal delta = 1, CallOptions options = {});
  // Refused as a whole if a shard could not be read by the deadline.
  Operation<model::Number> Read(CallOptions options = {});

 private:
  Key ShardAt(uint64_t shard) const;

  Client* client_;
  std::string table_;
  std::string name_;
  uint32_t shards_;
  RandomSource random_;
  absl::Status status_;
};

}  // namespace fastpath::client
