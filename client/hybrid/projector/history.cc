#include "client/hybrid/projector/history.h"

namespace fastpath::hybrid {

History::History(const PairRecord& record, Lsn slot)
    : confirmed_(record.confirmed),
      // Without a witness nothing is known of commits before the slot's position.
      witness_(record.witness.value_or(Witness{slot - 1, 0})),
      awaited_(witness_.committed != 0 && witness_.commit >= slot),
      proved_(!record.witness || (!awaited_ && slot >= confirmed_)) {}

bool History::OnBegin(const Witness& commit) {
  if (commit.commit < witness_.commit || (!awaited_ && commit.commit == witness_.commit))
    return true;
  if (awaited_) {
    if (commit != witness_) return false;
    awaited_ = false;
    proved_ = commit.commit >= confirmed_;
    return true;
  }
  if (!proved_ && commit.commit < confirmed_) return false;
  proved_ = true;
  witness_ = commit;
  return true;
}

bool History::OnKeepalive(Lsn end) {
  if (awaited_) return end <= witness_.commit;
  proved_ |= end >= confirmed_;
  return true;
}

}  // namespace fastpath::hybrid
