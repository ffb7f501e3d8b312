#include "client/hybrid/daemon/survey.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/rows/births.h"
#include "client/hybrid/state/left_columns.h"
#include "client/hybrid/state/renamed_secrets.h"

namespace fastpath::hybrid {
namespace {

// The catalogue's rows do not tell everything that lets a statement work, such as a new right.
constexpr std::chrono::seconds kRetryRefusedEvery{10};
constexpr int kProofTries = 3;
// More transactions than can be open, or begin, during a look.
constexpr uint32_t kTransactionsOfALook = 1'000'000;
constexpr int kLookLockLimitMs = 200;

absl::Status LimitLockWaits(Postgres& postgres, int limit_ms) {
  return postgres.Query(absl::StrCat("SET lock_timeout = ", limit_ms), "prepare a connection")
      .status();
}

struct Present {
  std::string snapshot;
  Lsn position = 0;  // The end of the log.
  int64_t time_us = 0;
};

absl::StatusOr<Present> ReadPresent(Postgres& postgres) {
  const absl::StatusOr<Rows> now = postgres.Query(
      absl::StrCat(
          "SELECT pg_catalog.pg_current_snapshot(), pg_catalog.pg_current_wal_insert_lsn(), (",
          kSelectNowUs, ")"),
      "look at the catalogue");
  if (!now.ok()) return now.status();
  const absl::StatusOr<Lsn> position = ParseLsn(now->text(0, 1));
  if (!position.ok()) return position.status();
  return Present{std::string(now->text(0, 0)), *position, NumberOf<int64_t>(now->text(0, 2))};
}

void AddRenamedSecrets(const Mapping& mapping, const Fingerprint& saved, Proof& proof) {
  for (const Family& table : proof.catalogue.families) {
    const Hazards renamed = RenamedSecrets(mapping, table, saved);
    proof.hazards.insert(proof.hazards.begin(), renamed.begin(), renamed.end());
  }
}

}  // namespace

Survey::Survey(PostgresOptions postgres, std::string publication, std::vector<Mapping> mappings,
               Tolerates tolerates, Saved saved, Notices& notices)
    : options_(std::move(postgres)),
      publication_(std::move(publication)),
      mappings_(std::move(mappings)),
      tolerates_(std::move(tolerates)),
      saved_(std::move(saved)),
      notices_(notices),
      findings_(mappings_.size()) {}

absl::Status Survey::Connect() {
  if (postgres_) return absl::OkStatus();
  absl::StatusOr<Postgres> made = Postgres::Connect(options_);
  if (!made.ok()) return made.status();
  postgres_ = *std::move(made);
  // A look waits neither for a migration nor for a standby.
  if (absl::Status set = LimitLockWaits(*postgres_, kLookLockLimitMs); !set.ok()) return set;
  return postgres_->Query("SET synchronous_commit = local", "prepare a connection").status();
}

absl::Status Survey::Look(bool mend) {
  absl::Status status = Connect();
  if (status.ok()) status = ReadAndMend(mend);
  if (!status.ok()) postgres_.reset();
  if (!status.ok()) findings_.assign(mappings_.size(), {});  // Their proofs may not count.
  if (!status.ok() || !mend) {
    snapshot_.clear();
    retry_at_ = {};
  }
  return status;
}

absl::Status Survey::ReadAndMend(bool mend) {
  const absl::StatusOr<Present> now = ReadPresent(*postgres_);
  if (!now.ok()) return now.status();
  position_ = now->position;
  time_us_ = now->time_us;
  const bool retry = Clock::now() >= retry_at_;
  if (retry) retry_at_ = Clock::now() + kRetryRefusedEvery;
  const bool unproved = std::ranges::count(findings_, nullptr, &Finding::proof) > 0;
  const bool again = retry || unproved || mended_.locked;
  if (!again && now->snapshot == snapshot_) return absl::OkStatus();  // Nothing was committed.
  const absl::StatusOr<bool> changed = Read(retry);
  if (!changed.ok()) return changed.status();
  if (mend && (*changed || again)) {
    if (absl::Status status = Mend(retry); !status.ok()) return status;
    if (absl::Status status = GuardDrafts(retry); !status.ok()) return status;
  }
  NoteProblems(mend);
  snapshot_ = now->snapshot;
  return absl::OkStatus();
}

// A proof reads the tables once more. So it counts only if the catalogue is still the same
// afterwards.
absl::StatusOr<bool> Survey::Read(bool retry) {
  CatalogueWish wish = WishFor(*postgres_, publication_, mappings_);
  wish.listed = true;
  bool changed = false;
  bool proved = true;
  for (int tries = 0; proved; ++tries) {
    absl::StatusOr<Catalogue> read = ReadCatalogue(*postgres_, wish);
    if (!read.ok()) return read.status();
    changed |= *read != catalogue_;
    catalogue_ = *std::move(read);
    if (tries == kProofTries) break;
    const absl::StatusOr<bool> made = ProveChanged(retry && tries == 0);
    if (!made.ok()) return made.status();
    proved = *made;
  }
  for (size_t i = 0; proved && i < mappings_.size(); ++i) {
    ProofPtr& proof = findings_[i].proof;
    if (proof != nullptr && proof->catalogue != PartOf(catalogue_, mappings_[i])) proof = nullptr;
  }
  return changed;
}

absl::StatusOr<bool> Survey::ProveChanged(bool retry) {
  bool proved = false;
  bool has_types = false;
  bool met_lock = false;
  AuditVersions audited;
  for (const Finding& finding : findings_) {
    if (finding.proof != nullptr) audited.merge(AuditVersions(finding.proof->audit.versions));
  }
  const absl::StatusOr<AuditVersions> versions = ReadAuditVersions(*postgres_, audited);
  if (!versions.ok()) return versions.status();
  for (size_t i = 0; i < mappings_.size(); ++i) {
    ProofPtr& proof = findings_[i].proof;
    Catalogue part = PartOf(catalogue_, mappings_[i]);
    const bool holds =
        proof != nullptr && proof->catalogue == part && proof->audit.HoldsAt(*versions);
    if (holds && !(retry && proof->Unfinished())) continue;
    if (!std::exchange(has_types, true)) {
      absl::StatusOr<TypeTable> types = ReadTypes(*postgres_);
      if (!types.ok()) return types.status();
      types_ = std::make_shared<const TypeTable>(*std::move(types));
    }
    Mapping mapping = mappings_[i];
    if (const Family* const table = part.Find(mapping.schema, mapping.table))
      mapping.dropped = DroppedColumns(mapping.leave, *table, saved_(i));
    absl::StatusOr<Proof> made = Prove(*postgres_, mapping, std::move(part), *types_);
    if (!made.ok() && !absl::IsFailedPrecondition(made.status())) return made.status();
    if (made.ok()) AddRenamedSecrets(mapping, saved_(i), *made);
    proof = made.ok() ? std::make_shared<const Proof>(*std::move(made)) : nullptr;
    proved |= proof != nullptr;
    // One locked table may be in many queries, and the waits of all mappings need this look.
    if (proof != nullptr || std::exchange(met_lock, true)) continue;
    if (absl::Status set = LimitLockWaits(*postgres_, 1); !set.ok()) return set;
  }
  if (!met_lock) return proved;
  if (absl::Status set = LimitLockWaits(*postgres_, kLookLockLimitMs); !set.ok()) return set;
  return proved;
}

// A table that was taken out may be added again in the second round, without its row filter.
// Fresh reads and waits need recent looks, so a lock that stays is awaited only in a `retry`.
absl::Status Survey::Mend(bool retry) {
  for (int round = 0; round < 2; ++round) {
    std::set<uint32_t> wanted;
    for (size_t i = 0; i < mappings_.size(); ++i) {
      if (findings_[i].proof == nullptr || FirstHazard(i)) continue;
      for (const Family& family : findings_[i].proof->catalogue.families) {
        wanted.insert(family.table().id);
      }
    }
    absl::StatusOr<Mended> mended =
        MendPublication(*postgres_, catalogue_, wanted, retry || !mended_.locked);
    if (!mended.ok()) return mended.status();
    mended_ = *std::move(mended);
    if (!mended_.changed) break;
    if (absl::Status status = Read(/*retry=*/false).status(); !status.ok()) return status;
    if (round == 1) retry_at_ = {};  // Another session changes the tables meanwhile.
  }
  notices_.Warn("publication", mended_.harms);
  return absl::OkStatus();
}

bool Survey::LacksGuard(size_t mapping) const {
  const ProofPtr& proof = findings_[mapping].proof;
  return mappings_[mapping].has_drafts() && proof != nullptr && !FirstHazard(mapping) &&
         !IsGuarded(mappings_[mapping], proof->catalogue.families.front());
}

// The table's writers queue behind a try, so a lock that stays is awaited only in a `retry`.
absl::Status Survey::GuardDrafts(bool retry) {
  const std::map<size_t, absl::Status> before = std::exchange(unguarded_, {});
  bool changed = false;
  for (size_t i = 0; i < mappings_.size(); ++i) {
    if (!LacksGuard(i)) continue;
    const int patience_ms = retry || !before.contains(i) ? kLookLockLimitMs : 1;
    const absl::Status status = SetDraftGuard(*postgres_, mappings_[i], patience_ms);
    if (!status.ok() && !absl::IsFailedPrecondition(status)) return status;
    if (!status.ok()) unguarded_[i] = status;
    if (status.ok()) spdlog::info("drafts_guarded mapping={}", mappings_[i].name);
    changed |= status.ok();
  }
  return changed ? Read(/*retry=*/false).status() : absl::OkStatus();
}

std::optional<Hazard> Survey::FirstHazard(size_t mapping) const {
  for (const Hazard& hazard : findings_[mapping].proof->hazards) {
    if (hazard.doubt.empty() || !tolerates_(mapping, hazard)) return hazard;
  }
  return std::nullopt;
}

void Survey::NoteProblems(bool mend) {
  for (size_t i = 0; i < mappings_.size(); ++i) {
    Finding& finding = findings_[i];
    finding.problem = finding.proof == nullptr ? std::nullopt : FirstHazard(i);
    if (!mend || finding.proof == nullptr || finding.problem) continue;
    for (const Family& family : finding.proof->catalogue.families) {
      if (IsPublished(catalogue_.publication, family)) continue;
      const auto refusal = mended_.refusals.find(family.table().id);
      finding.problem = {
          cause::kPublication,
          refusal != mended_.refusals.end()
              ? refusal->second
              : absl::StrCat("the publication ", publication_, " lacks ", family.table().Shown())};
    }
    if (finding.problem || !LacksGuard(i)) continue;
    const auto refusal = unguarded_.find(i);
    if (refusal == unguarded_.end() || MetLock(refusal->second)) {
      finding.proof = nullptr;  // As for any locked table.
    } else {
      finding.problem = {cause::kTable,
                         absl::StrCat("its drafts need a trigger, whose SQL `fastpath-pair check` "
                                      "prints: ",
                                      Words(refusal->second))};
    }
  }
}

bool Survey::Saw(uint32_t transaction) const {
  return !snapshot_.empty() && Sees(snapshot_, transaction);
}

uint32_t Survey::highest() const {
  const std::string next = snapshot_.substr(snapshot_.find(':') + 1);
  return static_cast<uint32_t>(NumberOf<uint64_t>(next)) + kTransactionsOfALook;
}

bool Survey::IsEmpty(const Family::Member& partition) {
  if (!postgres_) return false;
  const absl::StatusOr<Rows> rows = postgres_->Query(
      absl::StrCat("SELECT pg_catalog.pg_relation_size(", partition.id, "::pg_catalog.oid) = 0"),
      "read the size of a partition");
  if (!rows.ok()) postgres_.reset();
  return rows.ok() && rows->truth(0, 0);
}

}  // namespace fastpath::hybrid
