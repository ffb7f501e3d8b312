// `fastpath-pair load`: fills Fastpath once from a server that cannot be followed yet. It needs no
// replication slot and no publication, and writes nothing into PostgreSQL.
//
// The rows have positions of generation 0, so every row that the pair brings later is newer. The
// server's clock orders loads among themselves, so a table can be loaded again.
//
// It gives way to sessions that wait for it (projector/give_way.h), and then goes on after the last
// key, in a new snapshot. It begins again if the table has no key, or other columns or files.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

struct Loaded {
  uint64_t rows = 0;
  uint64_t expected = 0;   // PostgreSQL's estimate. 0: it has none.
  uint64_t set_aside = 0;  // Fastpath cannot hold them; the log says why.
};

class Loader {
 public:
  Loader(const PairConfig& config, client::Client client);
  ~Loader();

  // Copies all rows of the mapping's table, and removes items whose rows are gone since the last
  // load. Calls `tell` every second. FailedPrecondition: the pair follows it already, or it needs
  // consent.
  absl::StatusOr<Loaded> Load(const Mapping& mapping, std::function<void(const Loaded&)> tell);

 private:
  struct Source;  // The table, and how far it is copied.
  using Tell = std::function<void(const Loaded&)>;

  absl::Status Open(const Mapping& mapping);
  absl::Status Prepare(const BindingPtr& binding);  // Its table in Fastpath.
  // Copies the remaining rows in one snapshot. Aborted: it gave way, or the table has changed.
  absl::Status Attempt(const Mapping& mapping, Source& source, const Tell& tell);
  // Binds the mapping in the snapshot. Begins at the first row unless the copy can go on.
  absl::Status BindIn(Postgres& postgres, const Mapping& mapping, const std::string& files,
                      Source& source);
  absl::Status Copy(Postgres& postgres, Source& source, const Tell& tell);
  absl::Status CopyPastFailures(Postgres& postgres, Source& source);

  // No stop is ever requested: a signal ends the program, and a load can be repeated.
  const std::stop_token stop_ = {};
  const PostgresOptions postgres_;
  Counters counters_;
  std::optional<client::Client> client_;
  Records records_;
  Rereader rereader_;
  Projector projector_;
};

}  // namespace fastpath::hybrid
