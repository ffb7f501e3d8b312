#include "client/hybrid/rows/choices.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/mapping/key_slips.h"
#include "client/hybrid/mapping/secrets.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/consents.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/records.h"
#include "partition/model/lost_fences.h"

namespace fastpath::hybrid {
namespace {

struct SafeSetting {
  const char* name;
  bool Mapping::*value;
  bool Defaulted::*defaulted;
  const char* advice;  // What `false` risks, and the way to `true`.
};

constexpr std::array<SafeSetting, 2> kSafeSettings = {{
    {"protect", &Mapping::protect, &Defaulted::protect,
     "A program's write of a mapped attribute vanishes at the row's next change. Before true, stop "
     "such writes. Afterwards run `fastpath-pair verify --repair`."},
    {"fresh", &Mapping::fresh, &Defaulted::fresh,
     "Consistent reads can miss a commit. Before true, let readers handle NotFreshException. It "
     "needs protect = true."},
}};

// What Fastpath has of one mapping.
struct MappingPast {
  const api::Table* table = nullptr;
  std::optional<MappingRecord> record = {};  // Nothing: it has never run.
  EntityMode mode = {};
  bool filled_by_programs = false;
};

// The catalogue's view of the mappings' sources.
class SourceColumns {
 public:
  explicit SourceColumns(const PostgresOptions& options) : options_(options) {}

  // The result is empty for a source that cannot be followed, which other checks report.
  MappingSource Of(const Mapping& mapping) {
    if (!postgres_ && status_.ok()) status_ = Connect();
    if (!status_.ok()) return {};
    absl::StatusOr<MappingSource> source = ReadSource(*postgres_, mapping);
    if (!absl::IsFailedPrecondition(source.status())) status_ = source.status();
    return source.ok() ? *std::move(source) : MappingSource();
  }
  const TypeTable& types() const { return types_; }
  const absl::Status& status() const { return status_; }  // After an error all sources are empty.

 private:
  absl::Status Connect() {
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    if (!made.ok()) return made.status();
    absl::StatusOr<TypeTable> types = ReadTypes(*made);
    if (!types.ok()) return types.status();
    types_ = *std::move(types);
    postgres_ = *std::move(made);
    return postgres_->Query("SET lock_timeout = 500", "prepare a connection").status();
  }

  const PostgresOptions& options_;
  std::optional<Postgres> postgres_;
  TypeTable types_;
  absl::Status status_;
};

// If the record does not list them, the table and the other facts tell them.
Names SettingsThatWereOff(const Mapping& mapping, const MappingRecord& record,
                          const api::Table* known) {
  const auto& facts = record.fingerprint.facts;
  if (facts.contains("off")) return absl::StrSplit(facts.at("off"), ' ', absl::SkipEmpty());
  const api::Table table = known != nullptr ? *known : api::Table();
  const auto& guarded = table.protected_attributes();
  const bool fresh = table.fresh_pair() == mapping.pair;
  Names off = {"leave_secrets"};
  if (!fresh) off.emplace_back("fresh");
  if (!fresh &&
      (guarded.empty() || !NamesWithout(record.led, {guarded.begin(), guarded.end()}).empty()))
    off.emplace_back("protect");
  return off;
}

// A text that only separates columns is no sign of an entity.
bool HasFixedText(const KeyRule& rule) {
  const Names& texts = rule.columns.literals();
  return !texts.front().empty() || !texts.back().empty() ||
         std::ranges::any_of(absl::StrJoin(texts, ""), absl::ascii_isalnum);
}

// Judges one mapping. Mappings with the same finding share a choice.
class Chooser {
 public:
  Chooser(const PairConfig& config, const PostgresOptions& postgres)
      : config_(config), columns_(postgres) {}

  void Judge(const Mapping& mapping, const MappingPast& past) {
    if (past.mode.mode == Mode::kFastpathOnly) return;
    JudgeKeys(mapping, past);
    Names named = past.record ? JudgeSwitches(mapping, past) : Names();
    if (past.record) JudgeNewSecrets(mapping, *past.record);
    JudgeNeighbours(mapping, past, named);
    if (!Has(named, "fresh")) JudgeFresh(mapping, past);
    if (!Has(named, "leave_secrets")) JudgeEmbeddedRows(mapping, past);
  }

  absl::StatusOr<Choices> Take() const {
    if (!columns_.status().ok()) return columns_.status();
    Choices choices;
    for (const Finding& each : findings_) {
      choices.push_back(
          {absl::StrCat(each.place,
                        each.mappings.size() == 1 ? ": mapping " : ": each of the mappings ",
                        absl::StrJoin(each.mappings, ", "), " ", each.why),
           each.lines});
    }
    return choices;
  }

 private:
  struct Finding {
    std::string place;
    Names mappings;
    std::string why;
    Names lines;
  };

  void Add(const Mapping& mapping, const std::string& why, const Names& lines) {
    if (lines.empty()) return;
    auto same = std::ranges::find_if(
        findings_, [&](const Finding& each) { return each.why == why && each.lines == lines; });
    if (same == findings_.end()) same = findings_.insert(same, {mapping.place, {}, why, lines});
    same->mappings.push_back(mapping.name);
  }

  // The keys of a running mapping stay, since its readers use them.
  void JudgeKeys(const Mapping& mapping, const MappingPast& past) {
    if (past.record) {
      const auto& facts = past.record->fingerprint.facts;
      if (!facts.contains("items") || facts.at("items") == FactOfItems(mapping)) return;
    }
    for (const KeyRule& rule : mapping.key) {
      Names names;
      if (rule.columns.constant() && rule.form == Form::kNatural) {
        const MappingSource source = columns_.Of(mapping);
        for (const Column& column : source.rows.relation.columns) names.push_back(column.name);
      }
      const std::string slip = SlipIn(rule, names);
      if (slip.empty()) continue;
      Add(mapping,
          absl::StrCat("has a key ", InQuotes(rule.attribute), " that ", slip,
                       ". Correct it. If the text is meant, give it the long form:"),
          {absl::StrCat(InQuotes(rule.attribute), R"( = { columns = "...", as = "string" })")});
    }
  }

  Names CopiedSecrets(const Mapping& mapping, const MappingRecord& record) {
    Names secrets;
    if (mapping.attributes || std::ranges::none_of(record.led, IsNamedLikeSecret)) return secrets;
    const MappingSource source = columns_.Of(mapping);
    for (const Column& column : source.rows.relation.columns) {
      if (Has(record.led, column.name) && Reads(mapping, column.name) &&
          IsLeftAsSecret(mapping, column, columns_.types()))
        secrets.push_back(column.name);
    }
    return secrets;
  }

  // Returns the settings that it has asked for.
  Names JudgeSwitches(const Mapping& mapping, const MappingPast& past) {
    const Names off = SettingsThatWereOff(mapping, *past.record, past.table);
    Names named;
    Names lines;
    for (const SafeSetting& setting : kSafeSettings) {
      if (!(mapping.defaulted.*setting.defaulted) || !Has(off, setting.name)) continue;
      named.emplace_back(setting.name);
      lines.push_back(absl::StrCat(setting.name, " = false  # ", setting.advice));
    }
    const bool would_leave = !mapping.leave_secrets.has_value() && Has(off, "leave_secrets");
    const Names secrets = would_leave ? CopiedSecrets(mapping, *past.record) : Names();
    if (!secrets.empty()) {
      named.emplace_back("leave_secrets");
      lines.push_back(absl::StrCat("leave_secrets = false  # Every reader of the items gets ",
                                   Printable(absl::StrJoin(secrets, ", ")),
                                   ". Before true, stop reading that from Fastpath."));
    }
    Add(mapping,
        "runs without settings that are on by default, and a default never switches a running "
        "mapping. To keep it as it is, add these lines to it:",
        lines);
    return named;
  }

  // The rules are the same, but the daemon that made the record knew fewer names of secrets.
  void JudgeNewSecrets(const Mapping& mapping, const MappingRecord& record) {
    const auto& facts = record.fingerprint.facts;
    if (mapping.leave_secrets != true || facts.contains("off") || !facts.contains("rules")) return;
    const Names secrets = CopiedSecrets(mapping, record);
    if (secrets.empty()) return;
    const Relation result = mapping.query ? columns_.Of(mapping).rows.relation : Relation();
    if (facts.at("rules") != Shape(mapping, result)) return;
    Add(mapping,
        absl::StrCat("copies columns that are named like secrets (",
                     Printable(absl::StrJoin(secrets, ", ")),
                     "). Name them in `leave`. To keep them, change this line:"),
        {"leave_secrets = false  # Every reader of the items gets the secrets that `leave` does "
         "not name."});
  }

  // `protect` and `fresh` belong to the whole table.
  void JudgeNeighbours(const Mapping& mapping, const MappingPast& past, Names& named) {
    const bool leaves_room = std::ranges::any_of(mapping.key, HasFixedText);
    if (!leaves_room && !past.filled_by_programs) return;
    Names lines;
    if (mapping.defaulted.protect && !Has(named, "protect")) {
      lines.emplace_back(
          "protect = true  # Programs cannot write the mapped attributes' names in any item. With "
          "false, their write of a mapped attribute vanishes at the row's next change.");
    }
    if (mapping.defaulted.fresh && !Has(named, "fresh")) {
      lines.emplace_back(
          "fresh = true  # Consistent reads of any item need the daemon. With false, they can miss "
          "a commit.");
      named.emplace_back("fresh");
    }
    Add(mapping,
        absl::StrCat(leaves_room ? "has a key with a fixed text, so programs may keep items of "
                                   "their own in its table"
                                 : "writes a table that programs have filled (`fastpath-pair "
                                   "check` counts the values that it would take over)",
                     ". These settings reach such items too. Add them, with true or false:"),
        lines);
  }

  void JudgeFresh(const Mapping& mapping, const MappingPast& past) {
    const bool table_expires = past.table != nullptr && !past.table->ttl_attribute().empty();
    const bool gets_ttl =
        past.table != nullptr && !table_expires && !mapping.ttl_attribute().empty();
    if (mapping.fresh && gets_ttl && !past.table->fresh_pair().empty()) {
      return Add(mapping,
                 "has a new `ttl`, which a fresh table does not take. Run it with this line first, "
                 "and then with true:",
                 {"fresh = false  # Meanwhile consistent reads can miss a commit."});
    }
    if (!mapping.defaulted.fresh) return;
    bool expires = table_expires;
    for (const Mapping& other : config_.mappings) {
      if (other.into != mapping.into) continue;
      expires |= !other.ttl_attribute().empty();
      if (other.fresh) continue;
      return Add(mapping,
                 absl::StrCat("shares its table with mapping ", other.name,
                              ", which is not fresh. Make both fresh, or add this line:"),
                 {"fresh = false  # Consistent reads can miss a commit."});
    }
    if (!expires) return;
    Add(mapping,
        "writes a table with a ttl, so it must choose `fresh`. Add this line, with true or false:",
        {"fresh = true  # An expired item counts as deleted, also while its row stays. With false, "
         "consistent reads can miss a commit."});
  }

  // A secret that is added later stops the mapping (join/whole_rows.h).
  void JudgeEmbeddedRows(const Mapping& mapping, const MappingPast& past) {
    if (!mapping.query || mapping.leave_secrets.has_value()) return;
    if (past.record && past.record->fingerprint.facts.contains("off")) return;
    Names secrets;
    const auto embedded = [&](const QueryTable& table) {
      return EmbedsRowsOf(*mapping.query, table.schema, table.name);
    };
    if (std::ranges::none_of(mapping.query->tables, embedded)) return;
    const MappingSource source = columns_.Of(mapping);
    for (const SourceTable& table : source.tables) {
      if (!EmbedsRowsOf(*mapping.query, table.relation.schema, table.relation.name)) continue;
      for (const Column& column : table.relation.columns) {
        if (LooksSecret(column, columns_.types())) secrets.push_back(column.name);
      }
    }
    if (secrets.empty()) return;
    Add(mapping,
        absl::StrCat("copies whole rows with columns that are named like secrets (",
                     Printable(absl::StrJoin(secrets, ", ")),
                     "). List the wanted columns in its query, or add this line:"),
        {"leave_secrets = false  # Every reader of the items gets the secrets."});
  }

  const PairConfig& config_;
  SourceColumns columns_;
  std::vector<Finding> findings_;
};

// Finds the record that a new mapping of a table had under another name.
absl::StatusOr<std::optional<MappingRecord>> FormerRecord(Records& records, const Names& names,
                                                          const Mapping& mapping,
                                                          const api::Table* table) {
  if (table == nullptr || table->fence_space() == 0) return std::nullopt;
  const auto sources = ListSources(records.client(), table->space());
  if (!sources.ok()) return sources.status();
  for (const TableSource& source : *sources) {
    if (source.pair != records.pair() || source.consent || Has(names, source.mapping)) continue;
    absl::StatusOr<std::optional<MappingRecord>> record = records.ReadMapping(source.mapping);
    if (!record.ok()) return record;
    const auto facts = record->value_or(MappingRecord()).fingerprint.facts;
    if (facts.contains("items") && facts.at("items") == FactOfItems(mapping)) return record;
  }
  return std::nullopt;
}

// A restored table has had the pair's rows, and one with fences has them. A consent gives the
// table's items to the pair.
absl::StatusOr<bool> IsFilledByPrograms(client::Client& client, const Mapping& mapping,
                                        const MappingPast& past) {
  if (past.record || past.table == nullptr || past.table->fence_space() != 0 ||
      model::HasLostFences(*past.table) || past.table->state() != api::ACTIVE ||
      !past.table->fresh_pair().empty() || !(mapping.defaulted.protect || mapping.defaulted.fresh))
    return false;
  Records records(client, mapping.pair);
  const absl::StatusOr<std::optional<Consent>> consent = ReadConsent(records, mapping.name);
  if (absl::IsUnavailable(consent.status())) return consent.status();
  if (consent.value_or(std::nullopt).value_or(Consent()).space == past.table->space()) return false;
  return HasItems(client, mapping.into);
}

}  // namespace

std::string Choice::Summary() const {
  Names settings;
  for (const std::string& line : lines) settings.push_back(line.substr(0, line.find("  # ")));
  return absl::StrCat(what, " ", absl::StrJoin(settings, ", "), "; see `fastpath-pair check`");
}

absl::StatusOr<Choices> OpenChoices(client::Client& client, const PostgresOptions& postgres,
                                    const PairConfig& config, const Names& only) {
  if (config.mappings.empty()) return Choices();
  const auto tables = client.ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  Names names;
  for (const Mapping& mapping : config.mappings) names.push_back(mapping.name);
  Records state(client, config.postgres.slot);
  auto records = state.ReadMappings(names);
  const bool first_pair = absl::IsFailedPrecondition(records.status());  // No table has records.
  if (first_pair) records = std::vector<std::optional<MappingRecord>>(names.size());
  if (!records.ok()) return records.status();
  absl::StatusOr<Modes> modes = first_pair ? Modes() : ReadModes(client, config.postgres.slot);
  if (!modes.ok()) return modes.status();
  MarkLeft(*tables, config, *modes);
  Chooser chooser(config, postgres);
  for (size_t i = 0; i < names.size(); ++i) {
    const Mapping& mapping = config.mappings[i];
    if ((!only.empty() && !Has(only, mapping.name)) || modes->HasLeft(mapping.name)) continue;
    const auto table = std::ranges::find(*tables, mapping.into, &api::Table::name);
    MappingPast past{table == tables->end() ? nullptr : &*table, std::move((*records)[i]),
                     modes->Of(mapping.name)};
    if (past.record && past.record->fingerprint.shape.empty()) past.record.reset();
    if (!past.record) {
      auto former = FormerRecord(state, names, mapping, past.table);
      if (!former.ok()) return former.status();
      past.record = *std::move(former);
    }
    const absl::StatusOr<bool> filled = IsFilledByPrograms(client, mapping, past);
    if (!filled.ok()) return filled.status();
    past.filled_by_programs = *filled;
    chooser.Judge(mapping, past);
  }
  return chooser.Take();
}

absl::StatusOr<Choices> ChoicesOfNewPair(const PostgresOptions& postgres,
                                         const PairConfig& config) {
  Chooser chooser(config, postgres);
  for (const Mapping& mapping : config.mappings) chooser.Judge(mapping, {});
  return chooser.Take();
}

absl::Status RefusalOf(const Choices& open) {
  Names parts;
  for (const Choice& choice : open)
    parts.push_back(absl::StrCat(choice.what, "\n    ", absl::StrJoin(choice.lines, "\n    ")));
  return open.empty() ? absl::OkStatus()
                      : absl::FailedPreconditionError(absl::StrJoin(parts, "\n"));
}

absl::Status CheckChosen(client::Client& client, const PairConfig& config) {
  const absl::StatusOr<Choices> open =
      OpenChoices(client, {config.postgres.url, config.postgres.password_file}, config);
  return open.ok() ? RefusalOf(*open) : open.status();
}

std::vector<std::string> SettingsOff(const Mapping& mapping) {
  Names off;
  for (const SafeSetting& setting : kSafeSettings) {
    if (!(mapping.*setting.value)) off.emplace_back(setting.name);
  }
  if (!mapping.leave_secrets.value_or(true)) off.emplace_back("leave_secrets");
  return off;
}

}  // namespace fastpath::hybrid
