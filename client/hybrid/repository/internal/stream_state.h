// The state of the pair's stream, as a repository learns it: from the replication slot, and from
// the pair's records (state/records.h).
//
// Threads: any; calls block. `pin` is null, or an open transaction whose connection is to be used.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"
#include "client/hybrid/repository/internal/transaction.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid::repository {

struct SlotFacts {
  bool usable = false;  // It exists, and is not lost.
  bool has_reader = false;
  bool may_decode = false;  // The repository's role may copy it.
  Lsn confirmed = 0;
};

struct PairState {
  PairRecord positions;
  uint32_t known_before = 0;  // The seeder has had the mapping's rows of all earlier transactions.
};

// Compares PostgreSQL's transaction numbers. A `limit` of 0 is unknown, and nothing precedes it.
inline bool Precedes(uint32_t transaction, uint32_t limit) {
  return limit != 0 && static_cast<int32_t>(limit - transaction) > 0;
}

// Requires statements that are safe to repeat.
Expected<std::vector<Rows>> AskPostgres(const Request& request, Transaction* pin,
                                        std::vector<Statement> statements);
Expected<SlotFacts> ReadSlotFacts(const Request& request, Transaction* pin);
Expected<PairState> ReadPairState(const Request& request);
Expected<std::optional<MappingRecord>> ReadMappingState(const Request& request);

// Returns the reason if the stream may have missed a DELETE before the transaction `origin`, and no
// repair has made up for it yet. Otherwise the text is empty.
Expected<std::string> FindGap(const Request& request, Transaction* pin, uint32_t origin);
// Returns the reason why the pair has not read the latest commits.
std::string WhyPairIsBehind(const Request& request, Transaction* pin);

}  // namespace fastpath::hybrid::repository
