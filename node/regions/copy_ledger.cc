#include "node/regions/copy_ledger.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/regions/sites.h"
#include "partition/model/global_table.h"

namespace fastpath::node {
namespace {

constexpr int kDepartedLimit = 16;

const api::Table& LivingTable(const api::Map& map, const std::string& name) {
  const api::Table* table = TableNamed(map, name);
  const bool lives = table != nullptr && table->state() != api::DELETING;
  return lives ? *table : api::Table::default_instance();
}

const api::Region* FindDeparted(const LedgerEntry& entry, const std::string& region) {
  const auto found = std::ranges::find(entry.departed(), region, &api::Region::name);
  return found == entry.departed().end() ? nullptr : &*found;
}

const api::Region* FindListed(const LedgerEntry& entry, const std::string& region) {
  const api::Region* member = model::FindRegion(entry.regions(), region);
  return member != nullptr ? member : FindDeparted(entry, region);
}

bool IsSoundCopy(const LedgerEntry& entry) { return entry.complete() && !entry.lost(); }

// The peer's sound copy of the same table. Null: it has none, or only a namesake.
const LedgerEntry* SoundCopyIn(const std::string& region, const PeerLedger& peer,
                               const LedgerEntry& own) {
  const auto theirs = peer.entries.find(own.table());
  if (theirs == peer.entries.end() || !IsSoundCopy(theirs->second)) return nullptr;
  const api::Region* member = model::FindRegion(own.regions(), region);
  const bool same = member != nullptr && member->cluster_id() == peer.cluster_id &&
                    member->space() == theirs->second.space();
  // The members may have changed since the own copy was lost.
  return same || (own.lost() && theirs->second.has_regions()) ? &theirs->second : nullptr;
}

bool HasGivenUp(const std::string& region, const PeerLedger& peer, const LedgerEntry& own) {
  const api::Region* member = model::FindRegion(own.regions(), region);
  return member != nullptr && member->cluster_id() == peer.cluster_id &&
         !peer.entries.contains(own.table());
}

bool WasRemoved(const LedgerEntry& entry, const PeerLedgers& peers) {
  const api::Region& own = *model::FindRegion(entry.regions(), entry.regions().own());
  return std::ranges::any_of(peers, [&](const auto& peer) {
    const LedgerEntry* theirs = SoundCopyIn(peer.first, peer.second, entry);
    const api::Region* departed = theirs == nullptr ? nullptr : FindDeparted(*theirs, own.name());
    return departed != nullptr && model::SameRegion(*departed, own);
  });
}

void FollowMember(const api::Table& table, const PeerLedgers& peers, LedgerEntry& entry) {
  const bool complete = table.restoring().empty() && !table.regions().leaving();
  if (!complete && (entry.lost() || entry.dismissed())) return;
  if (entry.space() != table.space()) entry.clear_departed();
  entry.set_table(table.name());
  entry.set_space(table.space());
  *entry.mutable_regions() = table.regions();
  entry.set_complete(complete);
  entry.clear_dismissed();
  entry.clear_lost();  // WasRemoved must hear only the present members.
  entry.set_lost(table.regions().diverged() || (complete && WasRemoved(entry, peers)));
}

// A former member need not be told once it has joined again, or has given its copy up.
void ForgetInformed(const PeerLedgers& peers, LedgerEntry& entry) {
  const auto informed = [&](const api::Region& departed) {
    const auto peer = peers.find(departed.name());
    return model::FindRegion(entry.regions(), departed.name()) != nullptr ||
           (peer != peers.end() && peer->second.cluster_id == departed.cluster_id() &&
            !peer->second.entries.contains(entry.table()));
  };
  model::RegionList& all = *entry.mutable_departed();
  all.erase(std::remove_if(all.begin(), all.end(), informed), all.end());
}

// False: the entry is no longer needed.
bool TidyEntry(const api::Map& map, const PeerLedgers& peers, LedgerEntry& entry) {
  if (entry.lost() || entry.dismissed()) return true;
  const api::Table& table = LivingTable(map, entry.table());
  if (!table.has_regions()) entry.clear_regions();
  ForgetInformed(peers, entry);
  return table.has_regions() ||
         (table.space() == entry.space() && entry.complete() && !entry.departed().empty());
}

LedgerEntry LostEntryFor(const std::string& region, const PeerLedger& peer,
                         const LedgerEntry& theirs) {
  LedgerEntry entry;
  entry.set_table(theirs.table());
  entry.set_lost(true);
  *entry.mutable_regions()->mutable_members() = theirs.regions().members();
  if (theirs.has_regions()) return entry;
  api::Region& heir = *entry.mutable_regions()->add_members();
  heir.set_name(region);
  heir.set_cluster_id(peer.cluster_id);
  heir.set_space(theirs.space());
  return entry;
}

}  // namespace

void NoteDepartures(const api::Map& map, const std::set<std::string>& quitting,
                    CopyLedger& ledger) {
  for (auto& [name, entry] : ledger) {
    const api::Table& table = LivingTable(map, name);
    if (!table.has_regions() && quitting.contains(name)) entry.clear_complete();
    if (!IsSoundCopy(entry) || table.space() != entry.space()) continue;
    for (const api::Region& member : entry.regions().members()) {
      if (member.id() == entry.regions().own()) continue;
      if (model::FindRegion(table.regions(), member.name()) != nullptr) continue;
      if (entry.departed_size() == kDepartedLimit) entry.mutable_departed()->DeleteSubrange(0, 1);
      *entry.add_departed() = member;
    }
  }
}

void UpdateLedger(const std::string& own, const api::Map& map, const PeerLedgers& peers,
                  CopyLedger& ledger) {
  for (const api::Table& table : map.tables()) {
    if (!table.has_regions() || table.state() == api::DELETING) continue;
    FollowMember(table, peers, ledger[table.name()]);
  }
  for (auto it = ledger.begin(); it != ledger.end();) {
    it = TidyEntry(map, peers, it->second) ? std::next(it) : ledger.erase(it);
  }
  for (const auto& [region, peer] : peers) {
    for (const auto& [name, theirs] : peer.entries) {
      const api::Region* listed = FindListed(theirs, own);
      const bool replaced = listed != nullptr && listed->cluster_id() != map.cluster_id();
      if (!replaced || !IsSoundCopy(theirs) || ledger.size() >= kLedgerLimit) continue;
      ledger.try_emplace(name, LostEntryFor(region, peer, theirs));
    }
  }
}

CopyLedger UnknownCopies(const std::string& own, const PeerLedgers& peers,
                         const CopyLedger& ledger) {
  CopyLedger unknown;
  for (const auto& [region, peer] : peers) {
    for (const auto& [name, theirs] : peer.entries) {
      if (ledger.size() + unknown.size() >= kLedgerLimit) return unknown;
      const api::Region* listed = model::FindRegion(theirs.regions(), own);
      if (listed == nullptr || !IsSoundCopy(theirs)) continue;
      if (const auto known = ledger.find(name); known != ledger.end()) {
        const LedgerEntry& entry = known->second;
        const bool paired =
            listed->space() == entry.space() && SoundCopyIn(region, peer, entry) != nullptr;
        if (paired || entry.lost() || entry.dismissed()) continue;
      }
      unknown.try_emplace(name, LostEntryFor(region, peer, theirs));
    }
  }
  return unknown;
}

bool TellsMoreThanMap(const LedgerEntry& entry) {
  return entry.lost() || entry.dismissed() || !entry.departed().empty();
}

bool ConcernsRegion(const LedgerEntry& entry, const std::string& region) {
  return !entry.dismissed() && FindListed(entry, region) != nullptr;
}

// Programs use no copy that joins or leaves, so such copies matter only if there are no others.
// A region that has lost a table may also have missed the deletion of another, as on older disks.
bool HasAllCopies(const std::string& region, const PeerLedger& peer, const CopyLedger& ledger) {
  const bool lost =
      std::ranges::any_of(ledger, [](const auto& entry) { return entry.second.lost(); });
  bool any = false;
  for (const auto& [name, entry] : ledger) {
    if (!entry.has_regions() || entry.dismissed()) continue;
    if (lost && HasGivenUp(region, peer, entry)) continue;
    const bool has = SoundCopyIn(region, peer, entry) != nullptr;
    if (!has && (entry.complete() || entry.lost())) return false;
    any = any || has;
  }
  return any;
}

std::string ProblemOfLost(const std::string& own, const api::Map& map, const LedgerEntry& entry) {
  const std::string& name = entry.table();
  const api::Table& table = LivingTable(map, name);
  if (IsJoining(table)) return "this region's new copy is not complete yet";
  if (table.regions().diverged()) {
    return absl::StrCat("this region's copy has diverged. In a sound region, run `fastpath region ",
                        "rejoin ", name, " ", own,
                        "`. That replaces the copy, and keeps its unsent writes only in files");
  }
  if (table.has_regions()) {
    return absl::StrCat("another region has removed this one, so its writes stay here. Run ",
                        "`fastpath region remove ", name, " ", own,
                        " --force` here. The table then keeps its items, but its unsent writes "
                        "never reach the others");
  }
  return absl::StrCat("this region was a member, and now has no current copy. Add it again in ",
                      "another region, or run `fastpath region dismiss ", name, "` here");
}

}  // namespace fastpath::node
