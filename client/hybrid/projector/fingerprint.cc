// The facts of a fingerprint. Never-change: another name or value would start copies at an upgrade.
// T is a table's OID, N a column's number; hashed values are marked with #.
//
//   rules         the mapping; of a query also its result's columns
//   items         # the source's name, the target and the key; absent in older records
//   key           the target and the key, with drafts; absent in older records
//   draft #NAME   the number and version of each of Mapping::DraftColumns; absent in older records
//   guard         the version of the trigger on those columns; absent in older records
//   off           the defaults that it goes without (rows/choices.h); absent in older records
//   secrets       # the columns of a query that stay out by default, if there are any
//   order         # the columns by which a copy reads the rows
//   tables        # the tables' OIDs; of a query also the versions of their names, and of functions
//   timeline      only of a query, or with drafts
//   meaning       # the functions and settings that a query uses; absent in older records
//   links         # the versions of the rows that attach the fingerprint's partitions
//   labels        # the versions of the fingerprint's labels
//   published T   the ids of the publication and of the table's entry in it
//   file T        the table's file
//   last T        its highest column number
//   unique T      the unique indexes of the key; not of a query
//   column T N    # name and type, of each column that the mapping reads
//   version T N   of that column's row
//   filled T N    if its old rows have their value from the catalogue: the ids of its default and
//                 of the table of large values
//
// state/left_columns.h and state/renamed_secrets.h add facts about the columns that stay out.
#include "client/hybrid/projector/fingerprint.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/rows/choices.h"
#include "client/hybrid/state/left_columns.h"
#include "client/hybrid/state/renamed_secrets.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

using Facts = std::map<std::string, std::string>;

std::string Hashed(const std::string& text) {
  return absl::StrCat(absl::Hex(model::XxHash64(text, 0)));
}

std::string FactOf(const Facts& facts, const std::string& name) {
  const auto found = facts.find(name);
  return found == facts.end() ? "" : found->second;
}

std::string FileOf(const Family::Member& member) {
  return absl::StrCat(member.id, ":", member.file);
}

// The versions of the rows that attach partitions, by FileOf.
Facts PartitionsOf(const Proof& proof) {
  Facts partitions;
  for (const Family& family : proof.catalogue.families) {
    for (const Family::Member& member : family.members) {
      if (family.partitioned() && member.kind == 'r') partitions[FileOf(member)] = member.link;
    }
  }
  return partitions;
}

Facts LabelsOf(const Proof& proof) {
  Facts labels = proof.audit.labels;
  for (size_t place = 0; place < proof.uses.size(); ++place) {
    for (const Family::Attribute& attribute : proof.catalogue.families[place].columns) {
      if (!Has(proof.uses[place].read, attribute.column.name)) continue;
      labels.insert(attribute.labels.begin(), attribute.labels.end());
    }
  }
  return labels;
}

// One hash keeps the record small. It can be computed again for the same names after others came.
std::string VersionsOf(const Names& names, const Facts& versions) {
  std::string text;
  for (const std::string& name : names) absl::StrAppend(&text, FactOf(versions, name), ",");
  return Hashed(text);
}

std::string ColumnFact(const Family::Attribute& attribute) {
  return Hashed(absl::StrCat(ShapeOf(attribute.column), "\n", attribute.definition, "\n",
                             attribute.generated != 0 ? attribute.default_id : 0));
}

std::string DraftFactOf(const std::string& column) { return "draft " + Hashed(column); }

void AddFilledFact(const Family& family, const Family::Attribute& attribute, Facts& facts) {
  if (!attribute.filled) return;
  facts[absl::StrCat("filled ", family.table().id, " ", attribute.number)] =
      absl::StrCat(attribute.default_id, " ", family.toast);
}

void AddDraftFacts(const Proof& proof, Facts& facts) {
  const Mapping& mapping = proof.rules->mapping();
  const Family& family = proof.catalogue.families.front();
  facts["key"] = Shape(OnlyKeyOf(mapping), Relation());
  for (const Family::Attribute& attribute : family.columns) {
    const std::string& name = attribute.column.name;
    if (!Has(mapping.DraftColumns(), name)) continue;
    const auto rule = std::ranges::find_if(
        mapping.write_behind, [&](const AttributeRule& each) { return each.HasColumn(name); });
    for (const std::string& each :
         rule == mapping.write_behind.end() ? Names{name} : rule->ColumnNames())
      facts[DraftFactOf(each)] = absl::StrCat(attribute.number, " ", attribute.version);
    AddFilledFact(family, attribute, facts);
  }
  for (const Family::Guard& guard : family.guards) {
    if (guard.pair == mapping.pair && guard.mapping == mapping.name &&
        guard.member == family.table().id)
      facts["guard"] = guard.version;
  }
}

void AddTableFacts(const Proof& proof, size_t place, Facts& facts) {
  const Family& family = proof.catalogue.families[place];
  const TableUse& use = proof.uses[place];
  const std::string table = absl::StrCat(" ", family.table().id);
  facts["published" + table] = absl::StrCat(proof.catalogue.publication.id, " ", family.entry.id);
  facts["file" + table] = absl::StrCat(family.table().file);
  facts["last" + table] = absl::StrCat(family.last_column);
  if (!use.queried)
    facts["unique" + table] = absl::StrJoin(UniqueWithin(family, use.identifying), " ");
  for (const Family::Attribute& attribute : family.columns) {
    if (!Has(use.read, attribute.column.name)) continue;
    const std::string column = absl::StrCat(table, " ", attribute.number);
    facts["column" + column] = ColumnFact(attribute);
    AddFilledFact(family, attribute, facts);
    facts["version" + column] = attribute.version;
  }
}

// Compares the facts of one table. Each function returns why its items may be wrong, or "".
class TableComparison {
 public:
  TableComparison(const Facts& before, const Facts& now, const Family& family, const TableUse& use)
      : before_(before), now_(now), family_(family), use_(use) {}

  std::string Why() const {
    const std::string table = family_.table().Shown();
    if (Differs(Name("published"))) {
      return absl::StrCat("the publication, or the place of ", table, " in it, has changed");
    }
    // PostgreSQL refuses SET UNLOGGED only for tables that a publication lists.
    if (Rewritten() && !family_.entry.listed) return absl::StrCat(table, " was rewritten");
    if (LostUniqueness()) return absl::StrCat("the unique index of ", table, " is another one");
    if (!KeptDrafts()) return absl::StrCat("the column of a draft in ", table, " was rewritten");
    const int last = NumberOf<int>(FactOf(before_, Name("last")));
    for (int number = 1; number <= family_.last_column; ++number) {
      if (number <= last ? KeptValues(number) : IsNullInOldRows(number)) continue;
      const Family::Attribute* const attribute = Find(number);
      if (attribute == nullptr) return absl::StrCat("a column of ", table, " was dropped");
      return absl::StrCat(
          "the column \"", attribute->column.name, "\" of ", table,
          number <= last ? " has changed" : " is new, and old rows may have values");
    }
    return "";
  }

  // The catalogue does not show USING, so even a wider integer may have renumbered the rows.
  bool KeptKeys() const {
    return std::ranges::all_of(family_.columns, [&](const Family::Attribute& each) {
      if (!Has(use_.identifying, each.column.name) || KeptValues(each.number)) return true;
      const bool text = each.column.type == oid::kText || each.column.type == oid::kVarchar;
      return !Rewritten() && (!Differs(Name("column", each.number)) ||
                              (text && (Had(each, oid::kText) || Had(each, oid::kVarchar))));
    });
  }

  // As KeptValues. Another column may also have taken the name.
  bool KeptDrafts() const {
    return std::ranges::all_of(family_.columns, [&](const Family::Attribute& each) {
      const std::string name = DraftFactOf(each.column.name);
      if (!before_.contains(name) || !now_.contains(name) || !Differs(name)) return true;
      return NumberOf<int>(FactOf(before_, name)) == each.number &&
             (!Rewritten() || WasVacuumed(each));
    });
  }

  bool MayHaveLeftStream() const {
    return Differs(Name("published")) || (Rewritten() && !family_.entry.listed);
  }

 private:
  std::string Name(const char* fact) const { return absl::StrCat(fact, " ", family_.table().id); }
  std::string Name(const char* fact, int number) const {
    return absl::StrCat(Name(fact), " ", number);
  }
  bool Differs(const std::string& name) const {
    return FactOf(before_, name) != FactOf(now_, name);
  }
  bool Rewritten() const { return Differs(Name("file")); }
  const Family::Attribute* Find(int number) const {
    const auto found = std::ranges::find(family_.columns, number, &Family::Attribute::number);
    return found == family_.columns.end() ? nullptr : &*found;
  }

  bool Had(Family::Attribute attribute, uint32_t type) const {
    attribute.column.type = type;
    attribute.column.modifier = -1;
    return FactOf(before_, Name("column", attribute.number)) == ColumnFact(attribute);
  }

  // Two rows may have had one key, unless one index has been there all the time.
  bool LostUniqueness() const {
    const std::string name = Name("unique");
    if (!Differs(name)) return false;
    const Names then = absl::StrSplit(FactOf(before_, name), ' ');
    return std::ranges::none_of(UniqueWithin(family_, use_.identifying),
                                [&](uint32_t id) { return Has(then, absl::StrCat(id)); });
  }

  // ALTER TYPE ... USING changes the column's row and rewrites the table. SET DEFAULT does only the
  // first, and VACUUM FULL only the second. The row of a key column also changes if the table was a
  // partition for a while. A query may have run while the column had another meaning.
  bool KeptValues(int number) const {
    if (Differs(Name("column", number))) return false;
    if (!Differs(Name("version", number)) || WasVacuumed(*Find(number))) return true;
    return !Rewritten() && !use_.queried && !Has(use_.identifying, Find(number)->column.name);
  }

  // VACUUM FULL writes the default of an added column into the old rows, and notes that in the
  // column's row.
  bool WasVacuumed(const Family::Attribute& attribute) const {
    const Names then = absl::StrSplit(FactOf(before_, Name("filled", attribute.number)), ' ');
    const auto kept = [](const std::string& was, uint32_t id) {
      return id != 0 && NumberOf<uint32_t>(was) == id;
    };
    return then.size() == 2 && !attribute.filled &&
           (kept(then[0], attribute.default_id) || kept(then[1], family_.toast));
  }

  // Proof::Covers notices rows of a column that has been dropped again.
  bool IsNullInOldRows(int number) const {
    if (!now_.contains(Name("column", number))) return true;
    return !Find(number)->filled && !Rewritten() && !use_.queried;
  }

  const Facts& before_;
  const Facts& now_;
  const Family& family_;
  const TableUse& use_;
};

// The stream has all rows of a new partition that was made in its place, or is empty. It does not
// tell that a partition was truncated.
std::string WhyNewPartitions(const Fingerprint& before, const Proof& proof, IsEmpty is_empty) {
  Names known = before.partitions;
  std::ranges::sort(known);
  for (const Family& family : proof.catalogue.families) {
    for (const Family::Member& member : family.members) {
      if (!family.partitioned() || member.kind != 'r') continue;
      if (std::ranges::binary_search(known, FileOf(member))) continue;
      if (member.file == member.id && (member.born || is_empty(member))) continue;
      return absl::StrCat("the partition ", member.Shown(),
                          " was attached with rows, or rewritten");
    }
  }
  return "";
}

// A migration gives partitions other files, so only their OIDs count.
bool MayHaveGainedRows(const Fingerprint& before, const Family& family, IsEmpty is_empty) {
  std::set<uint32_t> known;
  for (const std::string& partition : before.partitions)
    known.insert(NumberOf<uint32_t>(partition));
  return family.partitioned() && std::ranges::any_of(family.members, [&](const auto& member) {
           return member.kind == 'r' && !known.contains(member.id) && !member.born &&
                  !is_empty(member);
         });
}

// For a record without facts: whether a label has the number of an earlier one, but another name.
bool Renamed(const Names& before, const Names& now) {
  std::map<uint32_t, std::string> then;
  for (const std::string& label : before) then[NumberOf<uint32_t>(label)] = label;
  return std::ranges::any_of(now, [&](const std::string& label) {
    const auto old = then.find(NumberOf<uint32_t>(label));
    return old != then.end() && old->second != label;
  });
}

}  // namespace

Fingerprint FingerprintOf(const Proof& proof, uint32_t timeline) {
  const Mapping& mapping = proof.rules->mapping();
  const SourceTable& rows = proof.source.rows;
  Fingerprint made{.shape = Shape(mapping, rows.relation)};
  Facts& facts = made.facts;
  facts["rules"] = mapping.query ? made.shape : Shape(mapping, Relation());
  facts["items"] = FactOfItems(mapping);
  facts["off"] = absl::StrJoin(SettingsOff(mapping), " ");
  const Names& secrets = proof.rules->left_secrets();
  if (mapping.query && !mapping.leave_secrets.has_value() && !secrets.empty())
    facts["secrets"] = Hashed(absl::StrJoin(secrets, "\n"));
  if (mapping.has_drafts()) AddDraftFacts(proof, facts);
  NoteLeftColumns(mapping, proof.catalogue.families.front(), made);
  for (const Family& table : proof.catalogue.families) NoteSecretColumns(*proof.rules, table, made);
  std::string order;
  for (const size_t place : rows.key) order += rows.relation.columns[place].name + "\n";
  facts["order"] = Hashed(order);
  std::string tables = absl::StrJoin(proof.catalogue.functions, ",", absl::PairFormatter(" "));
  for (size_t place = 0; place < proof.uses.size(); ++place) {
    const Family& family = proof.catalogue.families[place];
    absl::StrAppend(&tables, ",", family.table().id, " ", mapping.query ? family.name_version : "");
    AddTableFacts(proof, place, facts);
  }
  facts["tables"] = Hashed(tables);
  if (mapping.query || mapping.has_drafts()) facts["timeline"] = absl::StrCat(timeline);
  if (mapping.query) facts["meaning"] = Hashed(proof.audit.meaning);
  const Facts partitions = PartitionsOf(proof);
  for (const auto& [file, link] : partitions) made.partitions.push_back(file);
  facts["links"] = VersionsOf(made.partitions, partitions);
  const Facts labels = LabelsOf(proof);
  for (const auto& [label, version] : labels) made.labels.push_back(label);
  facts["labels"] = VersionsOf(made.labels, labels);
  return made;
}

std::string WhyDistrusted(const Fingerprint& before, const Proof& proof, uint32_t timeline,
                          IsEmpty is_empty) {
  constexpr char kPartitions[] = "a partition was detached, dropped, truncated or rewritten";
  constexpr char kLabels[] = "a label of an enum has changed";
  const Fingerprint now = FingerprintOf(proof, timeline);
  const Facts partitions = PartitionsOf(proof);
  const auto there = [&](const std::string& file) { return partitions.contains(file); };
  if (!std::ranges::all_of(before.partitions, there)) return kPartitions;
  if (before.facts.empty()) {
    if (before.shape != now.shape) return "the mapping or its columns have changed";
    if (Renamed(before.labels, now.labels)) return kLabels;
    return WhyNewPartitions(before, proof, is_empty);
  }
  const auto differs = [&](const char* name) {
    return FactOf(before.facts, name) != FactOf(now.facts, name);
  };
  if (differs("rules") || differs("secrets"))
    return "the mapping or the columns of its query have changed";
  if (differs("tables")) return "a table or function was replaced or renamed";
  if (before.facts.contains("meaning") && differs("meaning")) {
    return "a function or setting that its query uses has changed";
  }
  // The new primary may lack commits that the stream never showed. A query may have read them, and
  // write-behind may have made them.
  if (differs("timeline")) return "PostgreSQL has failed over";
  if (differs("guard")) return "the trigger on its drafts was changed or missing";
  for (size_t place = 0; place < proof.uses.size(); ++place) {
    const Family& family = proof.catalogue.families[place];
    std::string why = TableComparison(before.facts, now.facts, family, proof.uses[place]).Why();
    if (!why.empty()) return why;
  }
  if (FactOf(before.facts, "links") != VersionsOf(before.partitions, partitions))
    return kPartitions;
  if (FactOf(before.facts, "labels") != VersionsOf(before.labels, LabelsOf(proof))) return kLabels;
  return WhyNewPartitions(before, proof, is_empty);
}

bool ShowsNewRows(const Fingerprint& before, const Proof& proof, IsEmpty is_empty) {
  const Facts now = FingerprintOf(proof, /*timeline=*/0).facts;
  const auto differs = [&](const char* name) {
    return before.facts.contains(name) && before.facts.at(name) != FactOf(now, name);
  };
  const Family& family = proof.catalogue.families.front();
  const TableComparison table(before.facts, now, family, proof.uses.front());
  return !differs("tables") && !differs("items") && !differs("key") && table.KeptKeys() &&
         !table.MayHaveLeftStream() && !MayHaveGainedRows(before, family, is_empty);
}

bool KeptDraftColumns(const Fingerprint& before, const Proof& proof) {
  const Facts now = FingerprintOf(proof, /*timeline=*/0).facts;
  return TableComparison(before.facts, now, proof.catalogue.families.front(), proof.uses.front())
      .KeptDrafts();
}

bool EndedSameDrafts(const Fingerprint& before, const Mapping& mapping) {
  return before.facts.contains("key") &&
         FactOf(before.facts, "rules") == Shape(mapping, Relation());
}

bool WasRead(const Fingerprint& before, const Proof& proof, const std::string& column) {
  const Family& family = proof.catalogue.families.front();
  return std::ranges::any_of(family.columns, [&](const Family::Attribute& each) {
    return each.column.name == column &&
           before.facts.contains(absl::StrCat("column ", family.table().id, " ", each.number));
  });
}

bool SameOrder(const Fingerprint& before, const Fingerprint& now) {
  return before.facts.empty() || FactOf(before.facts, "order") == FactOf(now.facts, "order");
}

}  // namespace fastpath::hybrid
