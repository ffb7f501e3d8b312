// One operation of the core, from Call to its end. Private to the sources of Core.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "client/internal/core.h"
#include "partition/requests/traits.h"

namespace fastpath::client::internal {

struct Core::Op {
  enum class State {  // The operation waits for:
    kWaiting,         // Room among the operations in flight.
    kBarrier,         // The barrier of a table that it reads.
    kMap,             // The map.
    kDial,            // Its link to open.
    kSent,            // An answer.
    kBackoff,         // The next try.
  };

  OpId id = 0;
  api::Request request;
  requests::RequestTraits traits;  // It describes `request`, and points into it.
  Target target;
  Done done;
  std::shared_ptr<CallRecord> record;  // May be null.
  size_t bytes = 0;
  Micros started = 0;
  Micros deadline = 0;
  Micros try_timeout = 0;
  Micros pause = 0;  // Before the first try.

  State state = State::kWaiting;
  bool admitted = false;
  bool shared = false;    // It is counted in the cores' shared state.
  bool parked = false;    // It was throttled, and no longer counts as in flight.
  Micros wake_at = 0;     // Its live entry in wakeups_.
  uint64_t sequence = 0;  // In the core's session; 0: none there, or not admitted yet.
  Micros remember = 0;    // How long servers remember the caller's session; 0: it has none.

  // The current try.
  Link* link = nullptr;  // Set in kDial and kSent.
  uint32_t node = 0;     // The node that is asked; 0: unknown.
  uint32_t group = 0;
  uint64_t epoch = 0;
  bool routed = false;    // `group` is set.
  bool rerouted = false;  // An earlier try went to another group, or had another session.
  Micros sent_at = 0;
  uint64_t owner_changes = 0;  // Links::owner_changes() when it was sent.
  uint64_t known_map = 0;      // For the map of meta's leader: our map's version at the first try.

  std::optional<uint64_t> hash;  // Of its key, once known.
  int tries = 0;
  int backoffs = 0;
  int redirects = 0;  // Since the last backoff.
  int timeouts = 0;
  int internal_errors = 0;
  uint32_t stopped_voters = 0;  // A bit for each of its group's voters that has reported poison.
  int map_checks = 0;           // Maps requested in a row because ours does not place its key.
  bool maybe_executed = false;  // Some try may have taken effect, or still may.
  bool stamped = false;         // Its session has a not_after.
  bool session_renewed = false;
  bool asked_for_row = false;
  bool leader_first = false;  // An eventual read whose first try went to the leader by choice.
  // Our map lacks the table. A follower may have missed its deletion, so the leader is asked.
  bool table_unknown = false;
  api::Code at_deadline = api::DEADLINE;  // The code to report at the deadline.
  std::string last_error;
  std::string unreached;  // The last node that could not be reached, with the reason and advice.
  std::unique_ptr<api::Reply> throttled;  // The last answer, if a budget refused that try.

  // For a fresh read:
  api::Fresh fresh = api::FRESH_NO;
  uint64_t began = 0;      // Only barriers with a higher serial count.
  Micros fresh_until = 0;  // Then it fails with NOT_FRESH. 0: no table is known to be fresh.
  bool passed = false;     // Its last try relied on a barrier.
  bool vetted = false;     // A server has asked for a barrier, so the caller may make this read.
  bool unsent = false;     // It ends once it has passed, since it only waits for a write's items.
  // The read goes on without a barrier, and fails with this if the server asks for one.
  std::shared_ptr<const api::Reply> excuse;
  // The passes that hold only for its keys, by table. Nothing: its own barrier is under way.
  std::map<std::string, std::optional<api::BarrierResult>, std::less<>> keyed;

  bool mutates() const { return traits.effect.writes; }
  // Whether it carries a session, so that it takes effect once.
  bool counted() const { return traits.effect.session != nullptr; }
  api::Session& session() { return *traits.effect.session(request); }  // Requires counted().
  bool eventual() const { return traits.serving.by == requests::Serving::By::kAnyReplica; }
  bool foreign() const { return remember != 0; }  // Its session is the caller's.
  // Includes the try, so that a late answer differs from the answer to the current try.
  uint64_t frame_id() const { return id << 8 | static_cast<uint8_t>(tries); }
};

}  // namespace fastpath::client::internal
