// Keeps the snapshot in which fills.h reads rows, while fresh mappings are copied. Like a copy's it
// comes from a temporary slot, locks its tables, and gives way to migrations. Its successor is
// ready before it ends.
//
// A new slot would wait for the migration's commit. So a second connection, which locks no table,
// keeps the snapshot, and the other tables are read in it again.
//
// Threads: any; it has two of its own. Ownership: all references outlive it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "client/hybrid/daemon/asked_keys.h"
#include "client/hybrid/daemon/backfill.h"
#include "client/hybrid/projector/give_way.h"
#include "client/hybrid/projector/snapshot.h"
#include "client/hybrid/projector/sweep.h"

namespace fastpath::hybrid {

struct KeptSnapshot {
  KeptSnapshot(const BackfillOptions& options, SlotSnapshot slot, std::string exported)
      : postgres(std::move(slot.postgres)),
        give_way(options.postgres, postgres),
        name(std::move(exported)),
        position{options.generation, slot.position, 0} {}

  const Postgres postgres;
  const GiveWay give_way;  // CREATE INDEX CONCURRENTLY waits for it.
  const std::string name;
  const Position position;
  const std::chrono::steady_clock::time_point made = std::chrono::steady_clock::now();
};

struct FillSnapshot {
  // The stream has passed the snapshot for this mapping.
  struct Part {
    OpenCopyPtr copy;
    bool has_partition_index = false;
    SweepOfItems sweep = nullptr;  // Null: the table has no items of former rows.
  };

  FillSnapshot(const PostgresOptions& options, Postgres connection,
               std::shared_ptr<const KeptSnapshot> in)
      : postgres(std::move(connection)), give_way(options, postgres), kept(std::move(in)) {}

  Postgres postgres;
  const GiveWay give_way;
  const std::shared_ptr<const KeptSnapshot> kept;
  std::map<uint64_t, Part> parts;  // By the copy's number.
  std::stop_source spoiled;        // A stop asks for another snapshot.
};

class FillSnapshots {
 public:
  // It also keeps the copies of `asked` current.
  FillSnapshots(BackfillOptions options, Mappings& mappings, Projector& projector, Records& records,
                Counters& counters, AskedKeys& asked);
  ~FillSnapshots();
  void RequestStop() { stop_.request_stop(); }  // Also ends the snapshots' statements.

  // Returns a snapshot with a part for the copy. It waits only if the copy has not lacked one for
  // long. Cancelled: the copy is no longer open. Only one thread may use the snapshots.
  absl::StatusOr<std::shared_ptr<FillSnapshot>> Await(uint64_t copy, const std::stop_token& stop);

 private:
  using Clock = std::chrono::steady_clock;
  using Copies = std::vector<OpenCopyPtr>;

  void Watch(const std::stop_token& stop);
  void Renew(const std::stop_token& stop);
  bool ServesLocked(uint64_t copy) const;
  Copies CopiesIfDue();
  absl::Status Open(const Copies& copies);
  void Resume(const FillSnapshot& ended, Copies copies);
  absl::Status ReadIn(const std::shared_ptr<const KeptSnapshot>& kept, const Copies& copies);
  absl::Status AddParts(FillSnapshot& snapshot, const Copies& locked);
  absl::Status AddPart(FillSnapshot& snapshot, const OpenCopyPtr& copy);

  std::stop_source stop_;
  BackfillOptions options_;
  Mappings& mappings_;
  Projector& projector_;
  Records& records_;
  Counters& counters_;
  AskedKeys& asked_;
  SlotPatience patience_;

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::shared_ptr<FillSnapshot> current_;
  // For each open copy: when it last had a snapshot, or when it began.
  std::map<uint64_t, Clock::time_point> served_at_;
  Worker watcher_{stop_};
  Worker opener_{stop_};
};

}  // namespace fastpath::hybrid
