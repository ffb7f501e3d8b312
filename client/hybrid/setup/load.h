// `fastpath-pair load`: fills Fastpath once from a server that cannot be followed yet. It needs no
// replication slot and no publication, and writes nothing into PostgreSQL.
//
// The rows have positions of generation 0, so every row that the pair brings later is newer. The
// server's clock orders loads among themselves, so a table can be loaded again.
//
// Threads: one.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/projector/records.h"
#include "client/hybrid/projector/reread.h"

namespace fastpath::hybrid {

struct Loaded {
  uint64_t rows = 0;
  uint64_t expected = 0;   // PostgreSQL's estimate.
  uint64_t set_aside = 0;  // Fastpath cannot hold them; the log says why.
};

class Loader {
 public:
  using MakeSeeds = std::function<std::unique_ptr<Seeds>(client::Client&)>;

  Loader(const PairConfig& config, client::Client client, const std::atomic<bool>& stop,
         const MakeSeeds& make_seeds);
  ~Loader();

  // Copies all rows of the mapping's table, as of one moment, and removes items whose rows are gone
  // since the last load. Calls `tell` every second. FailedPrecondition: the pair follows it
  // already.
  absl::StatusOr<Loaded> Load(const Mapping& mapping, std::function<void(const Loaded&)> tell);

 private:
  struct Source;  // The table in its snapshot.

  absl::Status Open(const Mapping& mapping, Source& source);
  absl::Status Copy(Source& source, const std::function<void(const Loaded&)>& tell);
  absl::Status CopyPastFailures(Source& source);

  const std::atomic<bool>& stop_;
  const PostgresOptions postgres_;
  Counters counters_;
  std::optional<client::Client> client_;
  Records records_;
  Rereader rereader_;
  const std::unique_ptr<Seeds> seeds_;
  Projector projector_;
};

}  // namespace fastpath::hybrid
