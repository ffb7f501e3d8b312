#include "client/hybrid/state/records.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/batch.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/record_fields.h"
#include "client/pages.h"
#include "client/primitives/random.h"
#include "client/primitives/table.h"

namespace fastpath::hybrid {

using client::Attr;
using client::AttrNotExists;
using client::Item;
using client::Literal;
using client::Value;

namespace {

constexpr char kKey[] = "key";
constexpr std::array<const char*, 3> kStates = {"filling", "live", "stopped"};

Fingerprint FingerprintAt(const Item& item) {
  Fingerprint read{TextAt(item, "shape"), TextsAt(item, "partitions"), TextsAt(item, "labels")};
  for (const std::string& fact : TextsAt(item, "facts")) {
    read.facts.insert(absl::StrSplit(fact, absl::MaxSplits('=', 1)));
  }
  return read;
}

Literal FactList(const Fingerprint& fingerprint) {
  std::vector<std::string> facts;
  for (const auto& [name, value] : fingerprint.facts)
    facts.push_back(absl::StrCat(name, "=", value));
  return TextList(facts);
}

std::string WitnessText(Lsn confirmed, const Witness& witness) {
  return absl::StrCat(confirmed, " ", witness.commit, " ", witness.committed);
}

std::optional<Witness> WitnessAt(const Item& item, Lsn confirmed) {
  const std::vector<std::string> parts = absl::StrSplit(TextAt(item, "witness"), ' ');
  if (parts.size() != 3 || NumberOf<Lsn>(parts[0]) != confirmed) return std::nullopt;
  return Witness{NumberOf<Lsn>(parts[1]), NumberOf<int64_t>(parts[2])};
}

// A record from before row ids lists its drafts in `seeded` and `once_seeded`.
DraftRecord DraftsAt(const Item& item) {
  return {.names = TextsAt(item, "drafts"),
          .added = TextsAt(item, "added"),
          .adopts = TruthAt(item, "adopts"),
          .had_any = TruthAt(item, "had_drafts") || !TextsAt(item, "seeded").empty() ||
                     !TextsAt(item, "once_seeded").empty(),
          .doubted_us = static_cast<int64_t>(NumberAt(item, "doubted_us")),
          .may_be_parked = TruthAt(item, "may_be_parked")};
}

MappingRecord MappingOf(const Item& item) {
  MappingRecord record;
  const std::string state = TextAt(item, "state");
  for (size_t i = 0; i < kStates.size(); ++i) {
    if (state == kStates[i]) record.state = static_cast<MappingRecord::State>(i);
  }
  record.run = TextAt(item, "run");
  record.generation = static_cast<uint32_t>(NumberAt(item, "generation"));
  record.fingerprint = FingerprintAt(item);
  record.shape_at = NumberAt(item, "shape_at");
  record.space = static_cast<uint32_t>(NumberAt(item, "space"));
  record.begun = NumberAt(item, "begun");
  record.rows = NumberAt(item, "rows");
  record.expected = NumberAt(item, "expected");
  record.reason = TextAt(item, "reason");
  record.drafts = DraftsAt(item);
  record.secrets = TextsAt(item, "secrets");
  record.whole = TruthAt(item, "whole");
  record.verified_s = NumberAt(item, "verified");
  record.differences = NumberAt(item, "differences");
  record.drifted = TruthAt(item, "drifted");
  record.last = TextsAt(item, "last");
  record.tolerated = TextsAt(item, "tolerated");
  record.cause = TextAt(item, "cause");
  record.repair = TextAt(item, "repair");
  record.prefixes = TextsAt(item, "prefixes");
  record.overwrote = static_cast<uint32_t>(NumberAt(item, "overwrote"));
  record.led = TextsAt(item, "led");
  record.retired = TextsAt(item, "retired");
  if (const auto sweep = Position::Decode(TextAt(item, "sweep")); sweep.ok()) {
    record.sweep = *sweep;
  }
  return record;
}

absl::StatusOr<std::optional<PairRecord>> PairOf(const Item& item) {
  const absl::StatusOr<Lsn> confirmed = ParseLsn(TextAt(item, "confirmed"));
  if (!confirmed.ok()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the item \"", TextAt(item, kKey), "\" of the table ", kPairTable,
                     " is damaged: `confirmed` is ", std::string(confirmed.status().message())));
  }
  return PairRecord{TextAt(item, "system"),
                    static_cast<uint32_t>(NumberAt(item, "timeline")),
                    static_cast<uint32_t>(NumberAt(item, "generation")),
                    *confirmed,
                    NumberAt(item, "modes"),
                    WitnessAt(item, *confirmed),
                    NumberAt(item, "reach"),
                    {NumberAt(item, "ahead"), TextsAt(item, "except")}};
}

// The status of a write whose condition is that the record has not changed.
absl::Status Outcome(const client::Result<client::WriteAnswer>& result, const std::string& trying) {
  if (result.ok()) return absl::OkStatus();
  if (result.code() == api::CONDITION_FAILED) {
    return absl::AbortedError(absl::StrCat("cannot ", trying, ": somebody else changed it"));
  }
  return ToStatus(result.failure(), trying);
}

}  // namespace

absl::Status ToStatus(const client::Failure& failure, const std::string& trying) {
  const std::string message = absl::StrCat("cannot ", trying, " (Fastpath): ", failure.message);
  switch (failure.code) {
    case api::INVALID:
    case api::TOO_LARGE:
    case api::TABLE_NOT_FOUND:
    case api::TABLE_EXISTS:
    case api::UNIMPLEMENTED:
      return absl::FailedPreconditionError(message);
    default:
      return absl::UnavailableError(message);
  }
}

Lsn PairRecord::ServedFor(const std::string& mapping) const {
  return std::ranges::count(ahead.except, mapping) > 0 ? confirmed
                                                       : std::max(confirmed, ahead.position);
}

absl::Status Records::Open() {
  const auto made = client::EnsureTable(*client_, client::PrimitiveTable(kPairTable)).Wait();
  return made.ok() ? absl::OkStatus() : ToStatus(made.failure(), "make the table fastpath_pair");
}

// ------------------------------------------------------------------- the pair

absl::StatusOr<std::optional<PairRecord>> Records::ReadPair() {
  const auto got = client_->Get(KeyOf(pair_)).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read the pair's state");
  if (!got->item) return std::nullopt;
  return PairOf(*got->item);
}

absl::StatusOr<std::string> Records::ReadActive() {
  const auto got = client_->Get(KeyOf(LeaseName())).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "check whether a daemon follows the pair");
  return got->item ? TextAt(*got->item, "holder") : std::string();
}

absl::Status Records::Forget() {
  absl::StatusOr<std::vector<std::string>> names = List(pair_ + "/", client::Condition());
  if (!names.ok()) return names.status();
  names->push_back(pair_);  // Last, so that an interrupted call can be repeated.
  for (const std::string& name : *names) {
    const auto gone = client_->Delete(KeyOf(name)).Wait();
    if (!gone.ok()) return ToStatus(gone.failure(), "delete the pair's state");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<PairRecord>> Records::TakePair(const std::string& owner) {
  const auto taken =
      client_
          ->Update(KeyOf(pair_), client::Update().Set("owner", owner),
                   client::UpdateOptions(client::AttrExists(kKey)).Return(api::ALL_NEW))
          .Wait();
  if (taken.code() == api::CONDITION_FAILED) return std::nullopt;
  if (!taken.ok()) return ToStatus(taken.failure(), "take the pair over");
  return PairOf(*taken->item);
}

absl::Status Records::SavePair(const PairRecord& record, const std::string& owner) {
  Item item = client::MakeItem({{kKey, pair_},
                                {"system", record.system},
                                {"timeline", record.timeline},
                                {"generation", record.generation},
                                {"confirmed", LsnText(record.confirmed)},
                                {"reach", record.reach},
                                {"owner", owner}});
  if (record.witness)
    item.Set("witness", Value::String(WitnessText(record.confirmed, *record.witness)));
  return Outcome(client_->Put(kPairTable, item).Wait(), "save the pair's state");
}

client::Operation<client::WriteAnswer> Records::SaveConfirmed(Lsn before, Lsn confirmed,
                                                              const Witness& witness,
                                                              const Ahead& ahead,
                                                              const std::string& owner) {
  const client::Update update = client::Update()
                                    .Set("confirmed", LsnText(confirmed))
                                    .Set("saved", confirmed)
                                    .Set("ahead", ahead.position)
                                    .Set("except", TextList(ahead.except))
                                    .Set("witness", WitnessText(confirmed, witness));
  const client::Condition ours = Attr("owner") == owner;
  if (before == 0) return client_->Update(KeyOf(pair_), update, ours);
  // The upper bound keeps a late try from lowering the position.
  return client_->Update(KeyOf(pair_), update,
                         ours && Attr("saved") >= before && Attr("saved") <= confirmed);
}

absl::Status Records::NoteSnapshot(const Position& position) {
  const auto noted = client_
                         ->Update(KeyOf(pair_), client::Update().Set("reach", position.commit),
                                  Attr("generation") == position.generation &&
                                      (AttrNotExists("reach") || Attr("reach") < position.commit))
                         .Wait();
  if (noted.ok() || noted.code() == api::CONDITION_FAILED) return absl::OkStatus();
  return ToStatus(noted.failure(), "note the position of a snapshot");
}

absl::Status Records::ConfirmModes(uint64_t revision, const std::string& owner) {
  const client::Update update = client::Update().Set("modes", revision);
  return Outcome(client_->Update(KeyOf(pair_), update, Attr("owner") == owner).Wait(),
                 "confirm the modes");
}

// --------------------------------------------------------------- its mappings

absl::StatusOr<std::optional<MappingRecord>> Records::ReadMapping(const std::string& name) {
  const auto got = client_->Get(KeyOf(MappingName(name))).Wait();
  if (!got.ok()) return ToStatus(got.failure(), absl::StrCat("read the state of mapping ", name));
  if (!got->item) return std::nullopt;
  return MappingOf(*got->item);
}

absl::StatusOr<std::optional<std::pair<PairRecord, MappingRecord>>> Records::ReadPairAndMapping(
    const std::string& name, std::chrono::milliseconds limit) {
  std::vector<Item> items;
  for (const std::string& key : {pair_, MappingName(name)}) {
    auto got = client_->Get(KeyOf(key), client::GetOptions().Deadline(limit)).Wait();
    if (got.code() == api::TABLE_NOT_FOUND || (got.ok() && !got->item)) return std::nullopt;
    if (!got.ok()) return ToStatus(got.failure(), "read the pair's state");
    items.push_back(*std::move(got->item));
  }
  const absl::StatusOr<std::optional<PairRecord>> pair = PairOf(items.front());
  if (!pair.ok()) return pair.status();
  return std::pair(**pair, MappingOf(items.back()));
}

absl::StatusOr<std::vector<std::optional<MappingRecord>>> Records::ReadMappings(
    const std::vector<std::string>& names) {
  std::vector<std::optional<MappingRecord>> records;
  while (records.size() < names.size()) {
    std::vector<client::Key> keys;
    for (size_t i = records.size(); i < names.size() && keys.size() < client::kBatchGetLimit; ++i) {
      keys.push_back(KeyOf(MappingName(names[i])));
    }
    const auto got = client_->BatchGet(keys).Wait();
    if (!got.ok()) return ToStatus(got.failure(), "read the states of the mappings");
    if (!got->unprocessed.empty()) {
      return ToStatus(got->unprocessed.front().why, "read the states of the mappings");
    }
    for (const client::BatchItem& each : got->items) {
      records.push_back(each.item ? std::optional(MappingOf(*each.item)) : std::nullopt);
    }
  }
  return records;
}

absl::StatusOr<std::vector<std::string>> Records::ListFollowed() {
  return ListMappings(Attr("state") != kStates[2]);
}

absl::StatusOr<std::vector<std::string>> Records::ListMappings() {
  return ListMappings(client::AttrExists("space"));
}

absl::StatusOr<std::vector<std::string>> Records::ListMappings(const client::Condition& filter) {
  const std::string prefix = MappingName("");
  absl::StatusOr<std::vector<std::string>> names = List(prefix, filter);
  if (!names.ok()) return names;
  for (std::string& name : *names) name.erase(0, prefix.size());
  return names;
}

absl::StatusOr<std::vector<std::string>> Records::List(const std::string& prefix,
                                                       const client::Condition& filter) {
  std::vector<std::string> names;
  client::Pages pages(*client_, kPairTable,
                      client::ScanOptions()
                          .Filter(Attr(kKey).BeginsWith(prefix) && filter)
                          .Projection({client::Path(kKey)}));
  while (!pages.done()) {
    const auto page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), "read the pair's state");
    for (const Item& item : page->items) names.push_back(TextAt(item, kKey));
  }
  return names;
}

absl::StatusOr<std::vector<TableWriter>> Records::ListWriters() {
  std::vector<TableWriter> writers;
  client::Pages pages(
      *client_, kPairTable,
      client::ScanOptions()
          .Filter(Attr(kKey).Contains("/mapping/") && client::AttrExists("shape"))
          .Projection({client::Path(kKey), client::Path("space"), client::Path("prefixes"),
                       client::Path("state"), client::Path("cause")}));
  while (!pages.done()) {
    const auto page = pages.Next().Wait();
    if (page.code() == api::TABLE_NOT_FOUND) break;
    if (!page.ok()) return ToStatus(page.failure(), "read the states of all pairs");
    for (const Item& item : page->items) {
      const std::pair<std::string, std::string> names =
          absl::StrSplit(TextAt(item, kKey), "/mapping/");
      MappingRecord record = MappingOf(item);
      if (record.cause == cause::kLeft) continue;
      writers.push_back({names.first, names.second, record.space, std::move(record.prefixes),
                         record.state == MappingRecord::State::kStopped});
    }
  }
  return writers;
}

absl::StatusOr<std::string> Records::OtherPairOf(uint32_t space) {
  const absl::StatusOr<std::vector<TableWriter>> writers = ListWriters();
  if (!writers.ok()) return writers.status();
  for (const TableWriter& writer : *writers) {
    if (writer.pair != pair_ && writer.space == space && !writer.stopped) return writer.pair;
  }
  return std::string();
}

absl::Status Records::Begin(const std::string& name, MappingRecord& record) {
  record.state = MappingRecord::State::kFilling;
  record.run = client::NewToken();
  record.begun = record.rows = record.verified_s = record.differences = 0;
  record.drifted = false;
  record.last.clear();
  record.cause.clear();
  record.reason.clear();
  Item item = client::MakeItem({{kKey, MappingName(name)},
                                {"state", kStates[0]},
                                {"run", record.run},
                                {"generation", record.generation},
                                {"shape", record.fingerprint.shape},
                                {"shape_at", record.shape_at},
                                {"space", record.space},
                                {"partitions", TextList(record.fingerprint.partitions)},
                                {"labels", TextList(record.fingerprint.labels)},
                                {"facts", FactList(record.fingerprint)},
                                {"tolerated", TextList(record.tolerated)},
                                {"repair", record.repair},
                                {"led", TextList(record.led)},
                                {"retired", TextList(record.retired)},
                                {"prefixes", TextList(record.prefixes)},
                                {"expected", record.expected},
                                {"drafts", TextList(record.drafts.names)},
                                {"added", TextList(record.drafts.added)},
                                {"adopts", record.drafts.adopts},
                                {"had_drafts", record.drafts.had_any},
                                {"doubted_us", record.drafts.doubted_us},
                                {"may_be_parked", record.drafts.may_be_parked},
                                {"secrets", TextList(record.secrets)},
                                {"whole", record.whole}});
  if (record.sweep) item.Set("sweep", Value::Binary(record.sweep->Encode()));
  if (record.overwrote != 0) item.Set("overwrote", Literal(record.overwrote).value());
  return Outcome(client_->Put(kPairTable, item).Wait(),
                 absl::StrCat("begin the backfill of mapping ", name));
}

absl::Status Records::SaveFingerprint(const std::string& name, const MappingRecord& record) {
  client::Update update;
  update.Set("shape", record.fingerprint.shape)
      .Set("partitions", TextList(record.fingerprint.partitions))
      .Set("labels", TextList(record.fingerprint.labels))
      .Set("facts", FactList(record.fingerprint))
      .Set("tolerated", TextList(record.tolerated))
      .Set("led", TextList(record.led))
      .Set("prefixes", TextList(record.prefixes))
      .Set("secrets", TextList(record.secrets))
      .Set("space", record.space);
  return Outcome(
      client_->Update(KeyOf(MappingName(name)), update, Attr("run") == record.run).Wait(),
      absl::StrCat("save the fingerprint of mapping ", name));
}

absl::Status Records::SaveStep(const std::string& name, const MappingRecord& record) {
  client::Update update;
  update.Set("begun", record.begun)
      .Set("rows", record.rows)
      .Set("expected", record.expected)
      .Set("last", TextList(record.last));
  if (record.sweep) update.Set("sweep", client::Binary(record.sweep->Encode()));
  return Outcome(
      client_->Update(KeyOf(MappingName(name)), update, Attr("run") == record.run).Wait(),
      absl::StrCat("save the progress of mapping ", name));
}

absl::Status Records::Finish(const std::string& name, const MappingRecord& record) {
  client::Condition same = AttrNotExists("sweep");
  if (record.sweep) same = Attr("sweep") == client::Binary(record.sweep->Encode());
  return Outcome(client_
                     ->Update(KeyOf(MappingName(name)),
                              client::Update()
                                  .Set("state", kStates[1])
                                  .Set("led", TextList(record.led))
                                  .Set("prefixes", TextList(record.prefixes))
                                  .Set("retired", TextList(record.retired))
                                  .Set("whole", true)
                                  .Remove("added")
                                  .Remove("adopts")
                                  .Remove("doubted_us")
                                  .Remove("may_be_parked")
                                  .Remove("repair")
                                  .Remove("sweep")
                                  .Remove("last"),
                              Attr("run") == record.run && std::move(same))
                     .Wait(),
                 absl::StrCat("finish the backfill of mapping ", name));
}

absl::Status Records::Stop(const std::string& name, MappingRecord& record) {
  record.state = MappingRecord::State::kStopped;
  record.run = client::NewToken();
  record.whole = false;
  client::Update update;
  update.Set("state", kStates[2])
      .Set("run", record.run)
      .Set("whole", false)
      .Set("generation", record.generation)
      .Set("cause", record.cause)
      .Set("reason", record.reason);
  if (!record.fingerprint.facts.empty())  // They may name further secrets.
    update.Set("facts", FactList(record.fingerprint)).Set("tolerated", TextList(record.tolerated));
  return Outcome(client_->Update(KeyOf(MappingName(name)), update).Wait(),
                 absl::StrCat("note that mapping ", name, " is stopped"));
}

absl::Status Records::SaveVerified(const std::string& name, const std::string& run,
                                   uint64_t verified_s, uint64_t differences, bool drifted) {
  const client::Update update = client::Update()
                                    .Set("verified", verified_s)
                                    .Set("differences", differences)
                                    .Set("drifted", drifted);
  return Outcome(client_->Update(KeyOf(MappingName(name)), update, Attr("run") == run).Wait(),
                 absl::StrCat("note that mapping ", name, " was verified"));
}

absl::Status Records::WantSweep(const std::string& name, const Position& position) {
  const Literal bytes = client::Binary(position.Encode());
  const client::Key key = KeyOf(MappingName(name));
  const client::Update missing = client::Update().Set("whole", false);
  auto result = client_
                    ->Update(key, client::Update(missing).Set("sweep", bytes),
                             AttrNotExists("sweep") || Attr("sweep") < bytes)
                    .Wait();
  if (result.code() == api::CONDITION_FAILED) result = client_->Update(key, missing).Wait();
  return Outcome(result, absl::StrCat("note that rows of mapping ", name, " are to be removed"));
}

// ------------------------------------------------------------- rows set aside

std::string Records::AsideName(const std::string& mapping, const std::string& row) const {
  return absl::StrCat(pair_, "/aside/", mapping, "/", row);
}

client::Operation<client::WriteAnswer> Records::SetAside(const Aside& aside) {
  const Literal position = client::Binary(aside.position.Encode());
  Item item = client::MakeItem({{kKey, AsideName(aside.mapping, aside.row)},
                                {"mapping", aside.mapping},
                                {"row", aside.row},
                                {"position", position},
                                {"reason", aside.reason}});
  if (aside.key.partition) item.Set("partition", Literal(*aside.key.partition).value());
  if (aside.key.sort) item.Set("sort", Literal(*aside.key.sort).value());
  if (aside.key.place) item.Set("place", Value::Binary(*aside.key.place));
  std::vector<Value> hashes;
  hashes.reserve(aside.key.values.size());
  for (const uint64_t hash : aside.key.values) hashes.push_back(Literal(hash).value());
  item.Set("values", Value::List(std::move(hashes)));
  item.Set("item", Value::List(aside.key.item));
  item.Set("value_places", Value::Binary(aside.key.value_places));
  return client_->Put(kPairTable, item, AttrNotExists(kKey) || Attr("position") <= position);
}

client::Operation<client::WriteAnswer> Records::Clear(const std::string& name,
                                                      const Position& position) {
  return client_->Delete(KeyOf(name), Attr("position") < client::Binary(position.Encode()));
}

}  // namespace fastpath::hybrid
