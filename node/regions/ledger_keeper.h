// Keeps the region's ledger of copies (copy_ledger.h) on meta's leader, for one term.
//
// Threads: the shard's executor. Every `meta` must be the serving leader.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "node/regions/copy_ledger.h"
#include "node/regions/memo_mirror.h"

namespace fastpath::node {

class LedgerKeeper {
 public:
  LedgerKeeper(const Environment& environment, const Replica& meta);

  void Update(const api::Map& map, const PeerLedgers& peers);
  void Tick(Replica& meta) { memos_.Tick(meta); }
  // Call it before a removal from a global table. A forced one leaves no trace in the map of which
  // side has gone.
  void NoteRemoval(const std::string& table, const std::string& region);
  void Dismiss(Replica& meta, const std::string& table, const api::AuditEntry& audit,
               ReplyDone done);
  void NoteLost(const std::string& table);  // It ignores a table that is not among `unknown()`.

  const CopyLedger& unknown() const { return unknown_; }  // See UnknownCopies.
  const CopyLedger& ledger() const { return ledger_; }
  std::vector<api::RegionResult::Lost> Lost(const api::Map& map) const;

 private:
  void Save();

  const Environment env_;
  MemoMirror memos_;
  CopyLedger ledger_;
  CopyLedger unknown_;
  std::set<std::string> quitting_;  // The ledger's tables whose last removal named this region.
};

}  // namespace fastpath::node
