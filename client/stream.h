// Pages of a table's change stream. A stream has one open shard in each data group. A shard's
// records are numbered without gaps, and hold each item's changes in the order of its writes. When
// a group splits, its shard closes, and two successors continue its numbers.
//
//   client.SetStream("orders", api::Stream::NEW_IMAGE).Wait();
//   auto page = client.ReadStream("orders", group).Wait();
//   page = client.ReadStream("orders", group, StreamOptions().After(*page).WaitFor(1s)).Wait();
//
// Value types.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/item.h"
#include "partition/api.pb.h"

namespace fastpath::client {

// This table holds all consumer groups. The first subscription creates it.
inline constexpr char kConsumerTable[] = "fastpath_streams";

struct StreamRecord {
  uint64_t sequence = 0;
  uint64_t stamp = 0;  // Log time; also the version of the new item.
  api::StreamRecord::Kind kind = api::StreamRecord::INSERT;
  Key key;
  std::optional<Item> old_item;  // Each image is there if the item was, and the view has it.
  std::optional<Item> new_item;
  api::StreamRecord::Cause cause = api::StreamRecord::CLIENT;
  std::string transaction;  // Bytes, equal in all records of a transaction. Empty: there was none.
  std::string source;       // For a projected row.
  uint64_t shift_us = 0;    // Not 0 after `fastpath cluster repair-time`.
  uint64_t restore_time = 0;  // Only in a journal; see api::StreamRecord.
  // The stamp that the write had in its own region. It names the write in all regions of a table.
  uint64_t written = 0;
  // The time of the change: microseconds since the Unix epoch.
  uint64_t time() const { return stamp - shift_us; }
};

struct StreamPage {
  std::vector<StreamRecord> records;
  uint32_t space = 0;    // Identifies the stream.
  uint64_t after = 0;    // The next page starts after this sequence.
  uint64_t last = 0;     // The sequence of the shard's newest record.
  uint64_t trimmed = 0;  // The records up to this sequence are gone.
  bool closed = false;   // No record will follow `last`.
  // The buckets that the group owned when it answered.
  std::optional<api::BucketRange> covered;
  // If a split closed the shard: the two shards that follow it. Read each from After(last), once
  // this one is done.
  std::vector<uint32_t> successors;
  uint32_t parent = 0;         // This shard continues that one. 0: the stream began here, or later.
  bool before_stream = false;  // The shard is from before or after the stream, so it is empty.
  uint64_t bound = 0;          // Only of a journal; see api::ReadStreamResult.
  api::Witness witness = {};   // Store it with `after` (client/witness.h).
  // Not 0: a newer stream with this space has replaced this one. It begins in the shards that have
  // no successors here. Changes between the two streams are in neither.
  uint32_t replaced_by = 0;
  bool locked = false;    // Only of a journal, like `bound`.
  uint64_t log_time = 0;  // The group's, when it answered.
  // For StreamOptions::other_tables; see api::ReadStreamResult.
  std::vector<uint32_t> other_spaces = {};
  std::vector<uint64_t> other_lasts = {};

  bool more() const { return after < last; }
};

struct StreamOptions {
  StreamOptions() {}
  StreamOptions& Newest() { return from = api::ReadStreamRequest::NEWEST, Witness({}); }
  // Begins with the first record whose time() is this or later. A future time is refused INVALID.
  StreamOptions& FromTime(uint64_t time_us) {
    return from = api::ReadStreamRequest::OLDEST, from_time = time_us, Witness({});
  }
  StreamOptions& After(uint64_t sequence) {
    return from = api::ReadStreamRequest::AFTER, after = sequence, Witness({});
  }
  StreamOptions& After(const StreamPage& page) {
    return After(page.after).Space(page.space).Witness(page.witness);
  }
  // It belongs to the position, so call After first.
  StreamOptions& Witness(const api::Witness& value) { return witness = value, *this; }
  StreamOptions& Space(uint32_t value) { return space = value, *this; }
  // Reads the table's journal instead of its stream.
  StreamOptions& Journal(const api::Table& table) {
    return journal = true, Space(table.journal().space());
  }
  StreamOptions& Limit(uint32_t value) { return limit = value, *this; }
  StreamOptions& WaitFor(std::chrono::milliseconds value) { return wait = value, *this; }
  StreamOptions& KeysOnly(bool value = true) { return keys_only = value, *this; }
  StreamOptions& Eventual(bool value = true) { return eventual = value, *this; }
  StreamOptions& FollowSplits(bool value = true) { return follows_splits = value, *this; }
  StreamOptions& FollowStreams(bool value = true) { return follows_streams = value, *this; }
  StreamOptions& Deadline(std::chrono::milliseconds value) { return deadline = value, *this; }

  api::ReadStreamRequest::From from = api::ReadStreamRequest::OLDEST;
  uint64_t after = 0;
  // 0: the present stream. Otherwise that one, or one of the table's `earlier_streams`. Any other
  // space is refused STREAM_NOT_FOUND.
  uint32_t space = 0;
  uint32_t limit = 0;  // A page has at most 1,000 records and about 1 MiB.
  // How long to wait if there is no record yet: at most 5 s, or half the deadline.
  std::chrono::milliseconds wait{0};
  bool keys_only = false;
  // Any replica may answer. Otherwise `last` counts every write that the group had acknowledged
  // before the call.
  bool eventual = false;
  std::chrono::milliseconds deadline{0};
  // The program reads a shard's `successors` after it. Otherwise the call postpones all splits, and
  // is refused GROUP_SPLIT if the group has split since the stream was opened.
  bool follows_splits = false;
  bool journal = false;
  api::Witness witness;
  // The program heeds `replaced_by`. Otherwise a read at the end of an earlier stream is refused
  // STREAM_NOT_FOUND.
  bool follows_streams = false;
  std::vector<std::string> other_tables;  // Only for a journal; see api::ReadStreamRequest.
  uint64_t from_time = 0;                 // Counts only with OLDEST.
};

}  // namespace fastpath::client
