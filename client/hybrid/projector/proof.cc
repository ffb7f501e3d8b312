#include "client/hybrid/projector/proof.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/join/seeks.h"
#include "client/hybrid/join/whole_rows.h"
#include "client/hybrid/mapping/secrets.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/id_columns.h"
#include "client/hybrid/rows/binding.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

// The columns of the table that the query may read. It reads all of them if it has `*`, or names
// the table's whole row, as in json_agg(l).
Names ReadByQuery(const Query& query, const Family& family) {
  const std::vector<Token> tokens =
      ReadTokens(query.text, [](size_t) { return ""; }).value_or(std::vector<Token>());
  std::multiset<std::string> words;  // Without those that qualify another one.
  bool all = std::ranges::any_of(query.outputs, &Expression::all);
  for (size_t i = 0; i + 1 < tokens.size(); ++i) {
    if (tokens[i].name() && !tokens[i + 1].sign(".")) words.insert(tokens[i].text);
    all |= tokens[i].sign(".") && tokens[i + 1].sign("*");
  }
  for (const QueryTable& table : query.tables) {
    if (table.schema != family.table().schema || table.name != family.table().name) continue;
    all |= words.count(table.alias.empty() ? table.name : table.alias) > 1;
  }
  Names read;
  for (const Family::Attribute& attribute : family.columns) {
    if (all || words.contains(attribute.column.name)) read.push_back(attribute.column.name);
  }
  return read;
}

// The columns that PostgreSQL says the query reads.
Names ReadByAudit(const QueryAudit& audit, const Family& family) {
  Names read;
  const auto numbers = audit.columns.find(family.table().id);
  if (numbers == audit.columns.end()) return read;
  for (const Family::Attribute& attribute : family.columns) {
    if (numbers->second.contains(0) || numbers->second.contains(attribute.number)) {
      read.push_back(attribute.column.name);
    }
  }
  return read;
}

TableUse UseOf(const Mapping& mapping, const Proof& proof, const Family& family) {
  if (mapping.query) {
    Names read = ReadByQuery(*mapping.query, family);  // Saved fingerprints have these.
    for (std::string& name : ReadByAudit(proof.audit, family)) {
      if (!Has(read, name)) read.push_back(std::move(name));
    }
    return {std::move(read), LinksOf(*proof.source.plan, family.table().id), true};
  }
  TableUse use;
  for (const Family::Attribute& attribute : family.columns) {
    const std::string& name = attribute.column.name;
    if (Has(proof.rules->left_secrets(), name)) continue;
    if (attribute.generated == 0 && Reads(mapping, name)) use.read.push_back(name);
  }
  for (const KeyRule& rule : mapping.key) {
    for (const std::string& column : rule.columns.columns()) {
      if (!Has(use.identifying, column)) use.identifying.push_back(column);
    }
  }
  return use;
}

void AddHazards(Hazards more, Proof& proof) {
  for (Hazard& hazard : more) proof.hazards.push_back(std::move(hazard));
}

void ProveTables(const Mapping& mapping, const std::string& server, Proof& proof) {
  for (const auto& [schema, name] : TablesOf(mapping)) {
    if (const Family* const family = proof.catalogue.Find(schema, name)) {
      AddHazards(TableHazards(proof.catalogue.publication, *family), proof);
      if (mapping.has_drafts()) AddHazards(IdHazards(mapping, *family), proof);
    } else {
      proof.hazards.push_back({cause::kTable, absl::StrCat("there is no table ", schema, ".", name,
                                                           " (PostgreSQL at ", server, ")")});
    }
  }
}

absl::Status BindProof(Postgres& postgres, const Mapping& mapping, const TypeTable& types,
                       Proof& proof) {
  absl::StatusOr<MappingSource> source = ReadSource(postgres, mapping);
  if (!source.ok()) return source.status();
  absl::StatusOr<BoundMapping> rules = Bind(mapping, source->rows.relation, types);
  if (!rules.ok()) return rules.status();
  proof.source = *std::move(source);
  proof.rules = *std::move(rules);
  return absl::OkStatus();
}

absl::Status ProveQuery(Postgres& postgres, const Mapping& mapping, Proof& proof) {
  absl::StatusOr<QueryAudit> audit = AuditQuery(postgres, mapping);
  if (!audit.ok()) return audit.status();
  proof.audit = *std::move(audit);
  JoinPlan plan = *proof.source.plan;
  for (JoinPlan::Table& table : plan.tables) {
    const Family* const family = proof.catalogue.Find(table.relation.schema, table.relation.name);
    if (proof.audit.columns.contains(table.relation.id))
      table.read = ReadByAudit(proof.audit, *family);
  }
  Hazards hazards = proof.audit.hazards;
  for (Hazard& hazard : hazards) {
    hazard.what = absl::StrCat(mapping.place, ": mapping \"", mapping.name, "\": ", hazard.what);
  }
  if (!plan.doubt.empty()) {
    hazards.push_back(
        {.what = plan.doubt, .remedy = "do so, or give the joined columns one type and collation"});
  }
  for (Hazard& hazard : hazards) {
    hazard.cause = cause::kColumns;
    hazard.doubt = absl::StrCat("query ", model::XxHash64(mapping.query->text, 0));
    hazard.shape = Shape(mapping, proof.source.rows.relation);
  }
  AddHazards(std::move(hazards), proof);
  proof.source.plan = std::make_shared<const JoinPlan>(std::move(plan));
  return absl::OkStatus();
}

}  // namespace

std::optional<size_t> Proof::PlaceOf(uint32_t table) const {
  for (size_t place = 0; place < uses.size(); ++place) {
    if (catalogue.families[place].table().id == table) return place;
  }
  return std::nullopt;
}

Relation Proof::Amended(size_t place, Relation relation) const {
  if (!catalogue.families[place].partitioned()) return relation;
  for (const SourceTable& table : source.tables) {
    if (table.relation.id != relation.id) continue;
    relation.identity = table.relation.identity;
    for (Column& column : relation.columns) {
      const auto now = std::ranges::find(table.relation.columns, column.name, &Column::name);
      column.key = now != table.relation.columns.end() && now->key;
    }
  }
  return relation;
}

// A column is compared with the one at its place, since names may have been exchanged for a while.
bool Proof::Covers(size_t place, const Relation& relation) const {
  const Family& family = catalogue.families[place];
  const TableUse& use = uses[place];
  std::vector<const Family::Attribute*> sent;
  for (const Family::Attribute& attribute : family.columns) {
    if (catalogue.publication.Sends(family, attribute)) sent.push_back(&attribute);
  }
  const auto& dropped = rules->mapping().dropped;
  const bool guards_rows =
      GuardsRowsOf(rules->mapping(), family.table().schema, family.table().name);
  size_t next = 0;
  int passed = 0;  // The number of the column before this one.
  for (const Column& column : relation.columns) {
    const Family::Attribute* const there = next < sent.size() ? sent[next] : nullptr;
    if (const auto left = dropped.find(column.name); place == 0 && left != dropped.end()) {
      if (left->second <= passed || (there != nullptr && there->number < left->second))
        return false;
      passed = left->second;
      continue;
    }
    ++next;
    if (there != nullptr) passed = there->number;
    const bool expected = there != nullptr && Has(use.read, there->column.name);
    if (there != nullptr && there->column.name == column.name) {
      if (expected && ShapeOf(column) != ShapeOf(there->column)) return false;
    } else if (expected || Has(use.read, column.name) ||
               (guards_rows && IsNamedLikeSecret(column.name)) ||
               (!use.queried && Reads(rules->mapping(), column.name))) {
      return false;
    }
  }
  return CoversPartition(place, relation);
}

bool Proof::CoversPartition(size_t place, const Relation& partition) const {
  const auto identifies = [&](const std::string& name) {
    const auto column = std::ranges::find(partition.columns, name, &Column::name);
    return column != partition.columns.end() && column->key;
  };
  return catalogue.families[place].Find(partition.id) != nullptr &&
         std::ranges::all_of(uses[place].identifying, identifies);
}

// A subtransaction has a higher number than its transaction. The numbers go round in a circle.
bool Proof::MayHaveAttached(size_t place, uint32_t partition, uint32_t transaction,
                            uint32_t highest) const {
  const Family::Member* const member = catalogue.families[place].Find(partition);
  if (member == nullptr) return true;
  const Names versions = absl::StrSplit(member->link, ' ', absl::SkipEmpty());
  return std::ranges::any_of(versions, [&](const std::string& version) {
    const auto after = static_cast<int32_t>(NumberOf<uint32_t>(version) - transaction);
    return after >= 0 && after <= static_cast<int32_t>(highest - transaction);
  });
}

std::vector<TableName> TablesOf(const Mapping& mapping) {
  std::vector<TableName> names = {{mapping.schema, mapping.table}};
  if (!mapping.query) return names;
  for (const QueryTable& table : mapping.query->tables) {
    TableName name{table.schema, table.name};
    if (std::ranges::count(names, name) == 0) names.push_back(std::move(name));
  }
  return names;
}

CatalogueWish WishFor(const Postgres& postgres, const std::string& publication,
                      const std::vector<Mapping>& mappings) {
  CatalogueWish wish{.publication = publication};
  Names names = {"NULL"};
  Names qualified = {"NULL"};
  for (const Mapping& mapping : mappings) {
    for (const auto& [schema, name] : TablesOf(mapping)) {
      names.push_back(postgres.Quote(name));
      qualified.push_back(postgres.Quote(absl::StrCat(schema, ".", name)));
    }
    if (!mapping.query) continue;
    for (const FunctionCall& call : mapping.query->functions) wish.functions.push_back(call.name);
  }
  wish.tables =
      absl::StrCat("c.relname IN (", absl::StrJoin(names, ", "),
                   ") AND n.nspname || '.' || c.relname IN (", absl::StrJoin(qualified, ", "), ")");
  return wish;
}

Catalogue PartOf(const Catalogue& catalogue, const Mapping& mapping) {
  Catalogue part{catalogue.publication};
  for (const auto& [schema, name] : TablesOf(mapping)) {
    if (const Family* const family = catalogue.Find(schema, name)) part.families.push_back(*family);
  }
  if (!mapping.query) return part;
  for (const FunctionCall& call : mapping.query->functions) {
    const auto found = catalogue.functions.find(call.name);
    if (found != catalogue.functions.end()) part.functions.insert(*found);
  }
  return part;
}

absl::StatusOr<Proof> Prove(Postgres& postgres, const Mapping& mapping, Catalogue part,
                            const TypeTable& types) {
  Proof proof{std::move(part)};
  ProveTables(mapping, postgres.where(), proof);
  if (!proof.hazards.empty()) return proof;
  if (absl::Status status = BindProof(postgres, mapping, types, proof); !status.ok()) {
    if (!absl::IsFailedPrecondition(status) || SqlState(status) == "55P03") return status;
    proof.hazards.push_back({cause::kColumns, Words(status)});
    return proof;
  }
  if (mapping.query) {
    if (absl::Status status = ProveQuery(postgres, mapping, proof); !status.ok()) return status;
    AddHazards(EmbeddedSecrets(mapping, proof.source, types), proof);
  }
  for (const Family& family : proof.catalogue.families) {
    TableUse sent = proof.uses.emplace_back(UseOf(mapping, proof, family));
    for (std::string& column : mapping.DraftColumns()) sent.read.push_back(std::move(column));
    AddHazards(UseHazards(proof.catalogue.publication, family, sent), proof);
  }
  std::stable_partition(proof.hazards.begin(), proof.hazards.end(),
                        [](const Hazard& hazard) { return hazard.doubt.empty(); });
  return proof;
}

}  // namespace fastpath::hybrid
