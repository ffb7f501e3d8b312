#include "client/hybrid/setup/admission.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/settings.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/bulletin.h"
#include "client/hybrid/rows/choices.h"

namespace fastpath::hybrid {
namespace {

constexpr char kUseWarning[] =
    ". The items then follow that file, and lose the rows and attributes that it lacks";
constexpr int kDefinitionTries = 10;
constexpr size_t kPlaceFileBytes = 500;
constexpr uint64_t kRenewPlaceEveryS = 3600;
constexpr uint64_t kUpgradeLastsS = 86'400;
constexpr int64_t kBulletinHoldsS = 2;

// Links are not followed: a deploy that turns a link edits the file of one place.
std::string FileOfPlace(const std::string& file) {
  std::error_code ignored;
  const std::string path = std::filesystem::absolute(file, ignored).lexically_normal().string();
  return AsUtf8(path.substr(path.size() - std::min(path.size(), kPlaceFileBytes)));
}

}  // namespace

Admission::Admission(Records& records, const PairConfig& config, const std::string& file,
                     const std::stop_token& stop, uint32_t rollback_after_s)
    : records_(records),
      config_(config),
      postgres_{.url = config.postgres.url,
                .password_file = config.postgres.password_file,
                .stop_token = stop},
      file_(FileOfPlace(file)),
      contender_(Place{host_, file_}.Name(), rollback_after_s) {}

absl::Status Admission::Read() {
  absl::StatusOr<PairDefinition> pair = ReadDefinition(records_);
  if (!pair.ok()) return pair.status();
  absl::StatusOr<std::optional<PairRecord>> record = records_.ReadPair();
  if (!record.ok()) return record.status();
  pair_ = *std::move(pair);
  record_ = *std::move(record);
  if (own_ &&
      pair_.counter < std::max({own_->started, own_->mappings.number, own_->database.number})) {
    own_.reset();  // The pair's state was deleted or restored.
  }
  ++pair_.counter;
  return absl::OkStatus();
}

absl::Status Admission::Identify() {
  const absl::StatusOr<DatabaseIdentity> database = IdentifyDatabase(postgres_, config_.postgres);
  if (database.ok()) database_ = *database;
  return database.status();
}

Admission::Place Admission::KnownPlace() const {
  if (own_) return *own_;
  for (const Place& place : pair_.places) {
    if (place.host == host_ && place.file == file_) return place;
  }
  return {.host = host_, .file = file_, .born = pair_.counter};
}

bool Admission::HasPairsDatabase() const {
  if (!database_ || !record_) return false;
  if (!pair_.database.text.empty()) return database_->IsSame(pair_.database.text);
  return database_->system == record_->system && !database_->slot_is_elsewhere;
}

// An upgraded or restored database keeps its address or its publication. Containers of two
// services can be one place, so a place vouches only for the database that it last reached.
absl::StatusOr<bool> Admission::IsForeign(const Place& place) {
  if (!database_ || !record_ || had_pairs_database_ || HasPairsDatabase()) return false;
  if (place.matched && database_->IsSame(place.database.text)) return false;
  if (database_->slot_is_elsewhere) return true;
  if (!database_->has_publication && pair_.address != DigestOfAddress(config_)) return true;
  if (!pair_.mappings.text.empty()) return pair_.mappings.text != DigestOfMappings(config_);
  const absl::StatusOr<bool> same = HasRecordedMappings(records_, config_);
  if (!same.ok()) return same.status();
  return !*same;
}

std::string Admission::ForeignWords() const {
  return absl::StrCat("the pair ", records_.pair(),
                      " of this Fastpath cluster follows another database. Remedy: "
                      "for a second pair, name another `slot` in [postgres], and other tables in "
                      "`into`. If the pair has moved to "
                      "this database, stop its daemons and run `fastpath-pair use`",
                      kUseWarning);
}

// At the first upgrade every place is new, so the order of their edits is unknown.
absl::StatusOr<bool> Admission::MayBeForgotten(const Place& place) {
  const bool edited =
      !place.mappings.text.empty() && place.mappings.text != DigestOfMappings(config_);
  // An edit of a forgotten file need not add what the file has missed.
  if (record_ && edited && !pair_.mappings.text.empty() && IsBehind(place) &&
      pair_.mappings.text != DigestOfMappings(config_))
    return SwitchesPromisesOff(records_, config_);
  if (!record_ || place.mappings.number != 0 || edited) return false;
  if (!pair_.mappings.text.empty()) {
    if (!place.mappings.text.empty()) return true;  // An earlier look has found that.
    const absl::StatusOr<std::string> active = records_.ReadActive();
    if (!active.ok()) return active.status();
    if (active->empty()) return false;  // It is a deploy, and no standby.
    if (pair_.mappings.text == DigestOfMappings(config_)) return false;
    absl::StatusOr<bool> another_service = SharesNoMapping(records_, config_);
    if (another_service.value_or(true)) return another_service;
    if (pair_.inherited_s + kUpgradeLastsS < static_cast<uint64_t>(NowS())) return false;
  }
  return SwitchesPromisesOff(records_, config_);
}

// A server that appears at another address while the pair's own one works may be a copy for tests.
absl::StatusOr<bool> Admission::MayBeClone(const Place& place) {
  if (!record_ || !database_ || place.database.number != 0 || pair_.database.text.empty() ||
      database_->text == pair_.database.text || pair_.address == DigestOfAddress(config_))
    return false;
  if (place.database.text == database_->text) return true;  // An earlier look has found that.
  const absl::StatusOr<std::string> active = records_.ReadActive();
  if (!active.ok()) return active.status();
  const auto bulletin = ReadBulletin(records_.client(), records_.pair());
  if (!bulletin.ok()) return bulletin.status();
  const Bulletin last = bulletin->value_or(Bulletin());
  return !active->empty() && last.following && last.at_s + kBulletinHoldsS >= NowS();
}

bool Admission::HasLeft(const std::string& database) const {
  return record_ && std::ranges::count(pair_.left, database) > 0;
}

bool Admission::IsBehind(const Place& place) const {
  return !rollout::MayRun(pair_.MappingsHistory().Judge(place.mappings));
}

absl::Status Admission::NoteMappings(Place& place, bool claim) {
  const absl::StatusOr<bool> forgotten = MayBeForgotten(place);
  if (!forgotten.ok()) return forgotten.status();
  rollout::Contender::Sight sight{
      .text = DigestOfMappings(config_), .now_ms = NowUs() / 1000, .refused = *forgotten};
  sight.insists = pair_.WasRedeployed(place, &Place::mappings, sight.text);
  rollout::History history;
  const auto look = [&] {
    history = pair_.MappingsHistory();
    tried_ = contender_;
    return tried_.Look(history, sight);
  };
  // Only a rollback depends on these further reads.
  const rollout::Standing standing = look();
  if (standing == rollout::Standing::kWaiting || standing == rollout::Standing::kRollback) {
    const absl::StatusOr<std::string> active = records_.ReadActive();
    if (!active.ok()) return active.status();
    const absl::StatusOr<bool> harms = SwitchesPromisesOff(records_, config_);
    if (!harms.ok()) return harms.status();
    sight.successor_lives = !claim && !active->empty();
    sight.harmless = !record_ || !*harms;
    look();
    place.passed = pair_.counter;
  }
  successor_lives_ = sight.successor_lives;
  place.mappings = tried_.edit();
  pair_.TakeMappings(history);
  return absl::OkStatus();
}

Admission::Verdict Admission::UnlessWaiting(Verdict verdict) const {
  if (!verdict.admitted || tried_.standing() != rollout::Standing::kWaiting) return verdict;
  return {
      false,
      absl::StrCat(
          "has replaced mappings, which would switch off `fresh` or write-behind. It waits until "
          "no daemon has been active for the time of --rollback-after. Give it the current file. "
          "If its file is the right one, run `fastpath-pair use` with it",
          kUseWarning),
      successor_lives_};
}

Admission::Verdict Admission::Compare(const Place& place) const {
  const auto outdated = [](const char* why) {
    return Verdict{false, absl::StrCat("is outdated, and does not take over: ", why,
                                       ". Give it the current file. If its file is the right one, "
                                       "run `fastpath-pair use` with it",
                                       kUseWarning)};
  };
  if (!record_) return {true, ""};
  if (!clones_.doubt().empty()) return outdated(clones_.doubt().c_str());
  if (tried_.standing() == rollout::Standing::kOutdated) {
    return outdated(place.mappings.number == 0
                        ? "its file would switch off `fresh`, write-behind or all mappings (a "
                          "second service needs another `slot`)"
                        : "the pair has newer mappings");
  }
  if (pair_.mappings.text.empty()) return {true, ""};
  const bool same_mappings = place.mappings.text == pair_.mappings.text;
  if (place.database.text.empty()) {
    if (!same_mappings && pair_.address != DigestOfAddress(config_))
      return {false, "does not take over until its database has answered"};
  } else if (place.database.IsOlderThan(pair_.database) || HasLeft(place.database.text)) {
    return outdated(place.database.number == 0
                        ? "its server is another one than the pair follows"
                        : "the pair has left the server that it last reached");
  } else if (place.database.text != pair_.database.text) {
    return {true, "reaches another server than the pair, and a takeover would switch to it"};
  }
  return {true,
          same_mappings ? "" : "has other mappings than the pair, and a takeover would apply them"};
}

// Returns whether the definition has changed.
bool Admission::Adopt(Place& place) {
  const bool same_mappings = pair_.mappings.text == place.mappings.text;
  const bool same_database = pair_.database.text == place.database.text;
  if (!same_mappings) {
    pair_.inherited_s = record_ && pair_.mappings.text.empty() ? static_cast<uint64_t>(NowS()) : 0;
    rollout::History history = pair_.MappingsHistory();
    tried_.Apply(history);
    pair_.TakeMappings(history);
  }
  if (!same_database) pair_.MoveTo(place.database);
  if (!same_database && !record_) {  // Their first start was refused.
    for (Place& other : pair_.places) other.matched = false;
    pair_.left.clear();
  }
  place.matched = true;
  const std::string address = DigestOfAddress(config_);
  const bool gets_ids = HasDrafts(config_.mappings) && !std::exchange(pair_.row_ids, true);
  return std::exchange(pair_.address, address) != address || !same_mappings || !same_database ||
         gets_ids;
}

absl::Status Admission::Save(Place place) {
  place.seen_s = static_cast<uint64_t>(NowS());
  pair_.Keep(place);
  absl::Status status = SaveDefinition(records_, pair_);
  if (status.ok()) own_ = std::move(place);
  return status;
}

absl::Status Admission::NoteValues(Place& place, bool claim) {
  const absl::StatusOr<bool> foreign = IsForeign(place);
  if (!foreign.ok()) return foreign.status();
  if (*foreign) return absl::FailedPreconditionError(ForeignWords());
  if (absl::Status status = NoteMappings(place, claim); !status.ok()) return status;
  const absl::StatusOr<bool> clone = MayBeClone(place);
  if (!clone.ok()) return clone.status();
  if (database_) {
    const bool anew = !own_ && pair_.WasRedeployed(place, &Place::database, database_->text);
    place.database.Note(database_->text, pair_.counter, anew);
  }
  if (*clone || (database_ && !clones_.doubt().empty())) place.database.number = 0;
  if (!own_) place.started = pair_.counter;
  place.matched |= HasPairsDatabase();
  return absl::OkStatus();
}

absl::StatusOr<Admission::Verdict> Admission::DecideOnce(bool claim) {
  if (absl::Status status = Read(); !status.ok()) return status;
  const auto asker = claim ? CloneGuard::Asker::kHolder : CloneGuard::Asker::kStandby;
  if (absl::Status status = clones_.Examine(pair_, database_, asker); !status.ok()) return status;
  Place place = KnownPlace();
  if (absl::Status status = NoteValues(place, claim); !status.ok()) return status;
  const bool adopted = claim && UnlessWaiting(Compare(place)).admitted && Adopt(place);
  had_pairs_database_ |= HasPairsDatabase();
  Verdict verdict = UnlessWaiting(Compare(place));
  place.warning = verdict.warning;
  if (!verdict.admitted) place.passed = pair_.counter;
  const bool due =
      !place.warning.empty() || place.seen_s + kRenewPlaceEveryS < static_cast<uint64_t>(NowS());
  if (adopted || due || own_ != place) {
    if (absl::Status status = Save(std::move(place)); !status.ok()) return status;
  }
  contender_ = tried_;
  return verdict;
}

absl::StatusOr<Admission::Verdict> Admission::Decide(bool claim) {
  for (int tries = 1;; ++tries) {
    absl::StatusOr<Verdict> verdict = DecideOnce(claim);
    if (!absl::IsAborted(verdict.status()) || tries == kDefinitionTries) return verdict;
  }
}

// While PostgreSQL is down, the last known database counts. Claim asks again in any case.
absl::StatusOr<Admission::Verdict> Admission::Look() {
  // The pair's table may be gone for a restore.
  if (absl::Status status = Read(); !status.ok()) return absl::UnavailableError(status.message());
  const bool unsure = !database_ || !clones_.doubt().empty() ||
                      (!pair_.database.text.empty() && database_->text != pair_.database.text);
  if (database_ && HasLeft(database_->text))  // `url` may also name the present primary.
    PassOverLastHost(SettingsFor(postgres_, Link::kQueries).value_or(Settings()));
  const absl::Status identified = unsure ? Identify() : absl::OkStatus();
  absl::StatusOr<Verdict> verdict = Decide(/*claim=*/false);
  if (verdict.ok() && !verdict->admitted && !identified.ok())
    absl::StrAppend(&verdict->warning, ". It ", Words(identified));
  return verdict;
}

absl::StatusOr<Admission::Verdict> Admission::Claim() {
  if (absl::Status status = Identify(); !status.ok()) return status;
  return Decide(/*claim=*/true);
}

void Admission::Leave() {
  if (!own_ || own_->warning.empty() || !Read().ok()) return;
  Place place = KnownPlace();
  place.warning.clear();
  Save(std::move(place)).IgnoreError();  // Otherwise the warning lapses.
}

absl::StatusOr<bool> Admission::ReadIfKnown() {
  const auto table = records_.client().Get(client::Key(kPairTable, records_.pair())).Wait();
  if (table.code() == api::TABLE_NOT_FOUND || (table.ok() && !table->item)) return false;
  if (!table.ok()) return ToStatus(table.failure(), "read the pair's state");
  if (absl::Status status = Read(); !status.ok()) return status;
  return true;
}

absl::StatusOr<std::string> Admission::WhyKeptOut() {
  const absl::StatusOr<bool> known = ReadIfKnown();
  if (!known.ok()) return known.status();
  if (!*known) return std::string();
  Place place = KnownPlace();
  // `status` at the pair's own places does not wait for a PostgreSQL that is down.
  const bool current =
      pair_.address == DigestOfAddress(config_) && place.database.text == pair_.database.text;
  if (!database_ && !current) Identify().IgnoreError();
  if (absl::Status status = clones_.Examine(pair_, database_, CloneGuard::Asker::kCommand);
      !status.ok())
    return status;
  const absl::Status noted = NoteValues(place);
  if (absl::IsFailedPrecondition(noted)) return Words(noted);
  if (!noted.ok()) return noted;
  const Verdict verdict = Compare(place);
  return verdict.admitted ? "" : "a daemon with this file " + verdict.warning;
}

absl::StatusOr<std::string> Admission::WhyOtherDatabase(bool may_be_next) {
  const absl::StatusOr<bool> known = ReadIfKnown();
  if (!known.ok()) return known.status();
  if (!*known) return std::string();
  if (absl::Status status = Identify(); !status.ok()) return status;
  if (absl::Status status = clones_.Examine(pair_, database_, CloneGuard::Asker::kCommand);
      !status.ok())
    return status;
  if (!clones_.doubt().empty()) {
    return absl::StrCat(
        "this file may not run the pair: ", clones_.doubt(),
        ". If the pair has moved to this server, stop its daemons and run `fastpath-pair use`",
        kUseWarning);
  }
  const Place place = KnownPlace();
  const absl::StatusOr<bool> foreign = IsForeign(place);
  if (!foreign.ok()) return foreign.status();
  const bool former =
      database_ && (HasLeft(database_->text) || (place.database.text == database_->text &&
                                                 place.database.IsOlderThan(pair_.database)));
  if (!may_be_next && place.mappings.text == DigestOfMappings(config_) && IsBehind(place))
    return std::string("this file is outdated: use the one of the active daemon");
  return *foreign || former || (!may_be_next && !HasPairsDatabase()) ? ForeignWords() : "";
}

absl::Status Admission::Impose() {
  absl::Status status = Identify();
  if (!status.ok() || !database_) return status;
  for (int tries = 0; tries < kDefinitionTries; ++tries) {
    if (status = Read(); !status.ok()) return status;
    const absl::StatusOr<std::string> active = records_.ReadActive();
    if (!active.ok()) return active.status();
    status = clones_.Examine(pair_, database_, CloneGuard::Asker::kCommand);
    if (!status.ok()) return status;
    const std::string digest = DigestOfMappings(config_);
    if (!active->empty() && (pair_.mappings.text != digest ||
                             pair_.database.text != database_->text || !clones_.doubt().empty())) {
      return absl::FailedPreconditionError(
          absl::StrCat("a daemon with another file is active: end it first (", *active, ")"));
    }
    if (status = clones_.Overrule(pair_); !status.ok()) return status;
    rollout::History history = pair_.MappingsHistory();
    history.Replace({digest, pair_.counter});
    pair_.TakeMappings(history);
    pair_.MoveTo({database_->text, pair_.counter});
    pair_.address = DigestOfAddress(config_);
    pair_.inherited_s = 0;
    if (status = SaveDefinition(records_, pair_); !absl::IsAborted(status)) break;
  }
  return status;
}

absl::Status CheckOwnDatabase(client::Client& client, const PairConfig& config,
                              const std::string& file) {
  Records records(client, config.postgres.slot);
  const absl::StatusOr<std::string> active = records.ReadActive();
  if (absl::IsUnavailable(active.status())) return active.status();
  const absl::StatusOr<std::string> why =
      Admission(records, config, file).WhyOtherDatabase(active.value_or("").empty());
  return !why.ok() || why->empty() ? why.status() : absl::FailedPreconditionError(*why);
}

absl::Status CheckMayApply(client::Client& client, const PairConfig& config,
                           const std::string& file) {
  const absl::Status own = CheckOwnDatabase(client, config, file);
  return own.ok() ? CheckChosen(client, config) : own;
}

}  // namespace fastpath::hybrid
