// The daemon's part in the modes (state/mode.h): confirms each change to the command that waits for
// it, notices when other mappings have to be projected, and judges compared reads.
//
// Threads: two of its own, since judging may wait long. Ownership: all references outlive it.
#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

struct ModeKeeperOptions {
  PostgresOptions postgres;
  PairConfig config;  // The whole file.
  Modes modes;        // Those by which the mappings were prepared.
  std::string owner;
  std::function<bool()> enforced;  // The tables in Fastpath have the settings of `modes`.
};

class ModeKeeper {
 public:
  ModeKeeper(ModeKeeperOptions options, client::Client& client, Records& records,
             Counters& counters);
  ~ModeKeeper();

  // The token is stopped once the daemon has to prepare everything again.
  std::stop_token changed() const { return changed_.get_token(); }

 private:
  void Follow();
  void Judge();
  absl::Status Judge(const Mapping& mapping);
  bool Rest() const;  // False: the keeper ends.

  const ModeKeeperOptions options_;
  client::Client& client_;
  Records& records_;
  Counters& counters_;
  std::stop_source changed_;
  std::stop_source stop_;
  Worker following_{stop_};
  Worker judging_{stop_};
};

}  // namespace fastpath::hybrid
