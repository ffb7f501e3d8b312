#include "client/hybrid/join/plan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/mapping/suggest.h"

namespace fastpath::hybrid {
namespace {

bool Holds(const std::vector<std::string>& list, const std::string& text) {
  return std::find(list.begin(), list.end(), text) != list.end();
}

const Column* FindColumn(const Relation& relation, const std::string& name) {
  const auto found = std::find_if(relation.columns.begin(), relation.columns.end(),
                                  [&](const Column& column) { return column.name == name; });
  return found == relation.columns.end() ? nullptr : &*found;
}

// Whether DELETE and UPDATE send the column's old value.
bool IsTold(const Relation& relation, const std::string& name) {
  const Column* const column = FindColumn(relation, name);
  return column != nullptr && column->key;
}

class Planner {
 public:
  Planner(const Mapping& mapping, const std::vector<QuerySource>& sources,
          const std::vector<Column>& results, bool wary)
      : mapping_(mapping),
        query_(*mapping.query),
        sources_(sources),
        results_(results),
        wary_(wary) {}

  absl::StatusOr<JoinPlan> Make() {
    plan_.tables.push_back({sources_[0].relation, {}, 0, sources_[0].partitioned});
    single_.push_back(true);
    for (size_t i = 1; i < query_.tables.size(); ++i) {
      if (absl::Status bad = AddTable(i); !bad.ok()) return bad;
    }
    for (const auto step : {&Planner::CheckKey, &Planner::CheckOneRow, &Planner::FindOrigins,
                            &Planner::SetResult, &Planner::CheckTemplate}) {
      if (absl::Status bad = (this->*step)(); !bad.ok()) return bad;
    }
    return std::move(plan_);
  }

 private:
  struct Place {  // Of a column.
    size_t table = 0;
    std::string column;
    bool operator==(const Place&) const = default;
  };

  absl::Status Refuse(const std::string& place, const std::string& what) const {
    return absl::FailedPreconditionError(
        absl::StrCat(place, ": mapping \"", mapping_.name, "\": ", what));
  }
  std::string Table(size_t i) const {
    return absl::StrCat(sources_[i].relation.schema, ".", sources_[i].relation.name);
  }
  // o.id, as the query would write it.
  std::string Written(size_t table, const std::string& column) const {
    return absl::StrCat(query_.tables[table].alias, ".", column);
  }

  // Nothing: it is no column of the first `count` tables.
  std::optional<Place> Find(const ColumnName& name, size_t count) const {
    for (size_t i = 0; i < count; ++i) {
      const bool here = name.table.empty() || name.table == query_.tables[i].alias;
      if (here && Holds(sources_[i].columns, name.column)) return Place{i, name.column};
    }
    return std::nullopt;
  }

  // ------------------------------------------------------------------- the tables

  // Pairs that must be equal: a column of table `i`, and a column of an earlier table.
  std::vector<std::pair<std::string, Place>> Equalities(size_t i) const {
    std::vector<std::pair<std::string, Place>> found;
    const auto add = [&](const std::optional<Place>& own, const std::optional<Place>& other) {
      if (own && other && own->table == i && other->table < i) {
        found.emplace_back(own->column, *other);
      }
    };
    for (const auto& [left, right] : query_.tables[i].equalities) {
      const std::optional<Place> a = Find(left, i + 1);
      const std::optional<Place> b = Find(right, i + 1);
      add(a, b);
      add(b, a);
    }
    for (const std::string& column : query_.tables[i].same) {
      add(Place{i, column}, Find({"", column}, i));
    }
    return found;
  }

  absl::Status AddTable(size_t i) {
    const auto equalities = Equalities(i);
    if (equalities.empty()) {
      return Refuse(
          query_.tables[i].place,
          absl::StrCat("changes of ", Table(i), " cannot be followed: nothing says which ",
                       "of its columns is equal to one of an earlier table, such as ON ",
                       Written(i, "..."), " = ", Written(0, "...")));
    }
    // If several earlier tables are possible parents, one is enough: every joined row fits it, too.
    std::map<size_t, std::vector<JoinPlan::Link>> parents;
    for (const auto& [column, other] : equalities) {
      parents[other.table].push_back({column, TypeOf(i, column), other.column});
    }
    const auto told = [&](const auto& parent) {
      return std::all_of(parent.second.begin(), parent.second.end(), [&](const auto& link) {
        return IsTold(sources_[i].relation, link.column);
      });
    };
    const auto parent = std::find_if(parents.begin(), parents.end(), told);
    if (parent == parents.end()) return RefuseIdentity(i, parents.begin()->second);
    plan_.tables.push_back(
        {sources_[i].relation, parent->second, parent->first, sources_[i].partitioned});
    single_.push_back(IsSingle(i, equalities));
    return absl::OkStatus();
  }

  std::string TypeOf(size_t table, const std::string& name) const {
    const std::vector<Column>& columns = sources_[table].relation.columns;
    for (size_t i = 0; i < columns.size(); ++i) {
      if (columns[i].name == name) return sources_[table].types[i];
    }
    return "";  // Generated.
  }

  absl::Status RefuseIdentity(size_t i, const std::vector<JoinPlan::Link>& links) const {
    std::vector<std::string> names;
    for (const JoinPlan::Link& link : links) {
      if (FindColumn(sources_[i].relation, link.column) == nullptr) {
        return Refuse(
            query_.tables[i].place,
            absl::StrCat("changes of ", Table(i), " cannot be followed: PostgreSQL sends ",
                         "no generated columns, and it is joined by ", link.column));
      }
      names.push_back(link.column);
    }
    // From PostgreSQL 18 on, FULL makes UPDATEs of a published table with generated columns fail.
    const bool generated = sources_[i].columns.size() > sources_[i].relation.columns.size();
    return Refuse(
        query_.tables[i].place,
        absl::StrCat("changes of ", Table(i), " cannot be followed: it is joined by ",
                     absl::StrJoin(names, ", "), ", which PostgreSQL does not send for rows that ",
                     "are deleted or moved. Run: ALTER TABLE ", SqlTable(sources_[i].relation),
                     " REPLICA IDENTITY ", generated ? "" : "FULL; or ",
                     "USING INDEX, with a unique index that has ",
                     names.size() == 1 ? "this column" : "these columns",
                     ". Each partition needs the same"));
  }

  // Whether the join may take values for equal that the column's unique index tells apart.
  bool Blurs(const Place& own, const Place& other) const {
    const auto leniency = [&](const Place& place) {
      const auto found = sources_[place.table].lenient.find(place.column);
      return found == sources_[place.table].lenient.end() ? "" : found->second;
    };
    const std::string theirs = leniency(other);
    const std::string type = TypeOf(own.table, own.column);
    if (theirs == "float") return type == "bigint" || type == "numeric";
    if (theirs == "bpchar") return type == "character varying";
    return !theirs.empty() && theirs != leniency(own);
  }

  // Whether at most one row of the table joins each row of the root.
  bool IsSingle(size_t i, const std::vector<std::pair<std::string, Place>>& equalities) const {
    std::vector<std::string> fixed;
    for (const auto& [column, other] : equalities) {
      if (single_[other.table] && !(wary_ && Blurs({i, column}, other))) fixed.push_back(column);
    }
    for (const ColumnName& constant : query_.tables[i].constant) {
      const std::optional<Place> place = Find(constant, i + 1);
      if (place && place->table == i) fixed.push_back(place->column);
    }
    const auto is_fixed = [&](const std::string& column) { return Holds(fixed, column); };
    const std::vector<std::vector<std::string>>& unique = sources_[i].unique;
    return std::any_of(unique.begin(), unique.end(), [&](const std::vector<std::string>& index) {
      return std::all_of(index.begin(), index.end(), is_fixed);
    });
  }

  absl::Status CheckKey() {
    const QuerySource& root = sources_[0];
    if (root.key.empty()) {
      return Refuse(
          query_.tables[0].place,
          absl::StrCat(Table(0),
                       " has no primary key, so its rows cannot be identified: ", "give it one"));
    }
    for (const std::string& column : root.key) {
      if (IsTold(root.relation, column)) continue;
      return Refuse(query_.tables[0].place,
                    absl::StrCat("a DELETE of ", Table(0), " does not tell ", column,
                                 " of its primary key. Run: ALTER TABLE ", SqlTable(root.relation),
                                 " REPLICA IDENTITY DEFAULT"));
    }
    plan_.key = root.key;
    return absl::OkStatus();
  }

  // -------------------------------------------------------------------- the result

  // Each row of the root gives at most one row of the result.
  absl::Status CheckOneRow() {
    const auto refuse = [&](size_t table, const std::string& place) {
      std::vector<std::string> key;
      for (const std::string& column : sources_[0].key) key.push_back(Written(0, column));
      return Refuse(place,
                    absl::StrCat("a row of ", Table(0), " may join several of ", Table(table),
                                 ", but is one item: aggregate them, as in count(*) or ",
                                 "json_agg(...), and GROUP BY only ", absl::StrJoin(key, ", "),
                                 " and columns of tables that ", "give one row"));
    };
    for (size_t i = 0; query_.grouping.empty() && i < single_.size(); ++i) {
      if (!single_[i]) return refuse(i, query_.tables[i].place);
    }
    for (const Expression& group : query_.grouping) {
      for (const ColumnName& column : group.columns) {
        const std::optional<size_t> several = ReadsSeveral(column, /*names=*/true);
        if (several) return refuse(*several, group.place);
      }
    }
    return absl::OkStatus();
  }

  // `name` is a column or a whole row of a table. Returns this table if several of its rows can
  // join one row of the root. `names`: it can also be the name of an output.
  std::optional<size_t> ReadsSeveral(const ColumnName& name, bool names) const {
    const std::string& whole = name.column == "*" ? name.table : name.column;
    std::optional<Place> place = Find(name, single_.size());
    for (size_t i = 0; i < single_.size() && !place; ++i) {
      const bool row = name.table.empty() || name.column == "*";
      if (row && query_.tables[i].alias == whole) place = Place{i, "*"};
    }
    if (place) return single_[place->table] ? std::nullopt : std::optional(place->table);
    if (!names || !name.table.empty() || query_.outputs.size() != results_.size()) {
      return std::nullopt;
    }
    for (size_t i = 0; i < results_.size(); ++i) {
      if (results_[i].name != name.column) continue;
      for (const ColumnName& column : query_.outputs[i].columns) {
        const std::optional<size_t> several = ReadsSeveral(column, /*names=*/false);
        if (several) return several;
      }
    }
    return std::nullopt;
  }

  // Finds the table column that each column of the result copies.
  absl::Status FindOrigins() {
    for (const Expression& output : query_.outputs) {
      if (!output.all) {
        origins_.push_back(output.plain ? Find(output.columns[0], sources_.size()) : std::nullopt);
        continue;
      }
      for (size_t i = 0; i < sources_.size(); ++i) {
        const std::string& table = output.columns[0].table;
        if (!table.empty() && table != query_.tables[i].alias) continue;
        for (const std::string& column : sources_[i].columns) origins_.push_back(Place{i, column});
      }
    }
    if (origins_.size() == results_.size()) return absl::OkStatus();
    return Refuse(query_.outputs[0].place, "list the columns instead of *");  // USING merges some.
  }

  absl::Status SetResult() {
    const Relation& root = sources_[0].relation;
    plan_.result = {root.id, root.schema, root.name, 'd', results_, query_.text};
    if (mapping_.time_zone != "UTC") plan_.result.time_zone = mapping_.time_zone;
    std::set<std::string> names;
    for (Column& column : plan_.result.columns) {
      column.key = false;
      if (names.insert(column.name).second) continue;
      return Refuse(query_.outputs[0].place, absl::StrCat("two columns of the query are called \"",
                                                          column.name, "\": name one with AS"));
    }
    for (const std::string& column : plan_.key) {
      std::optional<size_t> place;
      for (size_t i = 0; i < origins_.size(); ++i) {
        if (origins_[i] != Place{0, column}) continue;
        if (!place || InTemplate(results_[i].name)) place = i;
      }
      if (!place) {
        return Refuse(query_.outputs[0].place,
                      absl::StrCat("select ", Written(0, column), ", too: it names the row of ",
                                   Table(0), " that an item is made of"));
      }
      if (!plan_.result.time_zone.empty() && TypeOf(0, column).starts_with("tstz")) {
        return Refuse(mapping_.place,
                      "with a range of times in the key, time_zone must be \"UTC\"");
      }
      plan_.result.columns[*place].key = true;
      plan_.key_places.push_back(*place);
    }
    return absl::OkStatus();
  }

  bool InTemplate(const std::string& column) const {
    return std::any_of(mapping_.key.begin(), mapping_.key.end(),
                       [&](const KeyRule& rule) { return Holds(rule.columns.columns(), column); });
  }

  // The item's key must be made of the root's key: of a deleted row nothing else is known.
  absl::Status CheckTemplate() {
    std::vector<std::string> keys;
    std::vector<std::string> names;
    for (const Column& column : plan_.result.columns) {
      names.push_back(column.name);
      if (column.key) keys.push_back(column.name);
    }
    for (const KeyRule& rule : mapping_.key) {
      for (const std::string& column : rule.columns.columns()) {
        if (Holds(keys, column)) continue;
        if (!Holds(names, column)) {
          return Refuse(rule.place, absl::StrCat("the query gives no column \"", column, "\"",
                                                 Suggest(column, names)));
        }
        return Refuse(
            rule.place,
            absl::StrCat("column \"", column, "\" cannot be part of the key, which has to ",
                         "name a row of ", Table(0), ": {", absl::StrJoin(keys, "}, {"), "}"));
      }
    }
    return absl::OkStatus();
  }

  const Mapping& mapping_;
  const Query& query_;
  const std::vector<QuerySource>& sources_;
  const std::vector<Column>& results_;
  const bool wary_;           // Trusts a unique index only if the join compares as it does.
  std::vector<bool> single_;  // For each table: at most one row of it joins each of the root's.
  std::vector<std::optional<Place>> origins_;  // For each column of the result.
  JoinPlan plan_;
};

}  // namespace

absl::StatusOr<JoinPlan> MakePlan(const Mapping& mapping, const std::vector<QuerySource>& sources,
                                  const std::vector<Column>& results) {
  absl::StatusOr<JoinPlan> wary = Planner(mapping, sources, results, /*wary=*/true).Make();
  if (wary.ok()) return wary;
  absl::StatusOr<JoinPlan> plan = Planner(mapping, sources, results, /*wary=*/false).Make();
  if (plan.ok()) plan->doubt = std::string(wary.status().message());
  return plan;
}

}  // namespace fastpath::hybrid
