// One replica's view of its group at a Pin, from which a backup reads pages.
//
// Threads: the executor of the engine. Ownership: shared with the reads under way. The engine
// outlives it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/catalog/catalog.h"
#include "partition/commands/limits.h"
#include "storage/engine.h"

namespace fastpath::partition {

struct GroupState;

struct Pinned {
  // Requires that the engine has exactly this state now.
  Pinned(const GroupState& state, storage::Engine* engine, Stamp held);

  storage::Engine* const engine;
  const storage::View view;
  const Stamp stamp;  // Of the hold. Items that have expired by then are left out.
  const Catalog catalog;
  std::map<std::string, std::string>
      intents;                     // From data keys to the transactions that write them.
  api::BackupResult transactions;  // The answer to the Pin.
};

struct PinnedPage {
  std::optional<Refusal> refusal;
  api::BackupResult result;
};
using GotPinnedPage = absl::AnyInvocable<void(absl::StatusOr<PinnedPage>)>;
// The stored rows come first, without those that committed transactions replace. Then each of
// those has a page of its own. Requires a request with `read`.
void ReadPinned(std::shared_ptr<const Pinned> pin, const api::BackupRequest& request,
                GotPinnedPage done);

}  // namespace fastpath::partition
