// A node's settings and limits. Plain values.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "partition/apply/suspects.h"
#include "partition/commands/command_version.h"
#include "partition/placement/splits.h"
#include "raft/raft.h"
#include "storage/raft_log.h"

namespace fastpath::node {

struct Limits {
  size_t requests_per_connection = 4096;  // Further requests get OVERLOADED at once.
  size_t requests = 32768;                // In flight on this node.
  size_t request_bytes = 256u << 20;      // Total size of the requests in flight.
  size_t pages = 256;                     // Query, scan and export pages being read.
  size_t vector_bytes = 16u << 20;        // The cache of searched vectors. FitInto sets it.
  // Totals over all connections: unread replies, and unfinished frames. Past `reply_bytes`
  // requests are refused, and connections with waiting replies are not read. Past twice as much
  // answers are replaced by OVERLOADED, or by UNKNOWN if the request may have taken effect. Past
  // `partial_bytes` a client that sends more of an unfinished frame is disconnected.
  size_t reply_bytes = 256u << 20;
  size_t partial_bytes = 256u << 20;
  size_t connections = 10000;
  size_t peer_connections = 1024;
  // Writes are refused while the oldest one in flight is older than this: more
  // of them would only wait longer.
  Micros write_age_us = 1'000'000;
  size_t writes_at_least = 256;  // This many writes are admitted regardless of age.
  // Unsent replies of one connection. Past the soft limit requests are refused.
  // Past the hard limit answers are refused too. A connection that stays past it is closed.
  size_t reply_soft_bytes = 8u << 20;
  size_t reply_hard_bytes = 32u << 20;
  size_t peer_buffer_bytes = 64u << 20;  // Raft messages to one node beyond it are dropped.
  size_t snapshots_out = 16;
  size_t snapshots_in = 16;
  size_t snapshot_chunk_bytes = 256u << 10;
  size_t snapshot_window = 4;  // Chunks sent and not yet acknowledged.
  // The engine is flushed when this much was logged since it last persisted.
  uint64_t flush_log_bytes = 256u << 20;
  // The most that the engine's flushes and compactions write before they free anything.
  uint64_t rewrite_bytes = uint64_t{2} << 30;
  // Log that is kept for members that are behind. The first limit is per group, for a member that
  // does not answer. The second is for all groups; past it each group keeps its share. A
  // member that needs more gets a snapshot.
  size_t catchup_limit_bytes = 64u << 20;
  size_t catchup_total_bytes = size_t{4} << 30;
  // Stream records of all replicas here. Past it the longest streams lose their oldest records.
  size_t stream_bytes = size_t{4} << 30;
  // A group's limits outside apply grow with its share of the keys. Tests turn that off, to reach
  // the limits with little data.
  bool follow_key_share = true;
};

struct BalanceOptions {
  // All copies that this node sends for moves. Repairs are not held back.
  uint64_t bytes_per_second = 32u << 20;
  Micros replace_after = 300'000'000;  // A voter that is silent for so long is replaced.
  bool slow_only_warns = false;
};

struct SplitOptions {
  bool manual = false;  // Only an operator orders splits.
  placement::SplitLimits limits;
  uint32_t window_s = 30;  // Reads and writes are averaged over so long.
  // A call that cannot follow splits postpones them for at least so long.
  Micros postpone = 600'000'000;
  // Strain or added nodes must last so long before groups split for them. Tests lower it.
  uint32_t lasting_s = 600;
};

// Another cluster with which this one may share global tables.
struct RegionPeer {
  std::vector<std::string> endpoints;  // Client addresses of some of its nodes.
  // The addresses to dial instead of those that its nodes advertise, as behind NAT or a tunnel.
  std::map<std::string, std::string, std::less<>> addresses;
  std::string ca_file;    // Empty: no TLS.
  std::string cert_file;  // These two are for a peer that requires a certificate.
  std::string key_file;
  std::string crl_file;
  std::string access_key_file;
  std::string access_key;  // That file's line at the start. Empty: the peer requires no key.
};

struct RegionOptions {
  std::string name;                         // Empty: the cluster is in no region.
  std::map<std::string, RegionPeer> peers;  // By their regions' names.
  // The links from one peer hold up to twice this (regions/link_memory.h). FitInto lowers it.
  size_t link_bytes = 32u << 20;
  Micros compare_every = 3'600'000'000;  // The rest between two passes. 0: never compare.
  std::string pair = {};  // Its state counts for the region's health. Empty: no pair's does.
};

struct NodeOptions {
  std::string client_listen = "127.0.0.1:7400";
  std::string peer_listen = "127.0.0.1:7401";
  // The addresses that others are told; empty: the address of `listen`.
  std::string client_advertise;
  std::string peer_advertise;
  std::string http_advertise;
  std::vector<std::string> seeds;  // Peer addresses of nodes to join.
  bool bootstrap = false;          // Create a cluster if no seed is in one. Implied without seeds.
  // A new cluster starts with so many data groups. Nothing: it chooses (placement/growth.h).
  std::optional<uint64_t> groups;
  uint32_t replication_factor = 3;
  std::string host;     // The machine. Empty: not known. See io/machine.h for its default.
  uint64_t volume = 0;  // As in api::StatusResult.
  std::string zone;
  bool strict_zones = false;              // No group gets a majority of its voters in one zone.
  std::vector<std::string> leader_zones;  // Leaders go to the first of these that is live.
  bool storage_encrypted = false;         // As the operator declares it. The node cannot tell.
  bool dev = false;                       // It is a `fastpathd dev`. No key sets this.
  BalanceOptions balance;
  SplitOptions split;
  RegionOptions region;
  std::map<std::string, std::string> admin_keys;  // Secrets by id. They have all rights here.
  bool require_keys = false;                      // Also while the cluster does not.
  // The highest command version that this program applies. Tests of upgrades lower it.
  uint32_t command_version = partition::kCommandVersion;
  uint32_t held_version = 0;  // As in the file HOLD_VERSION. 0: there is none.
  // From this build's crashes during apply, by cluster id. A recovered cluster reuses indexes.
  std::map<std::string, partition::Suspects> suspects;
  // An idle group with a journal commits a time entry so often, which advances the journal's bound.
  Micros journal_time_every = 10'000'000;
  Micros check_every = 7 * 86'400'000'000;  // Each group's replicas are compared so often.
  // After its start, a node leaves the existing archives alone for so long.
  Micros archive_start_wait = 0;
  Limits limits;
  // Timeouts and limits; ids and seed are filled in per replica.
  raft::Options raft = {.quiet_after = 2'000'000};
  storage::RaftLog::Options log;
};

}  // namespace fastpath::node
