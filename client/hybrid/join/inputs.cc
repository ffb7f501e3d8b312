#include "client/hybrid/join/inputs.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/postgres/parse_tree.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

constexpr int kSelectedOffset = 7;  // `selectedCols` adds it to each column's number.
constexpr uint32_t kRecordType = 2249;
constexpr uint32_t kRecordArrayType = 2287;

constexpr char kLetReaderCompute[] = "leave it to the reader of the item";
constexpr char kPrintsDate[] = "(date '2001-02-03')::text";
constexpr char kPrintsFloat[] = "(0.1::float8 + 0.2::float8)::text";
constexpr char kReadsInterval[] = "interval '-1 2:03'";

// A function. An aggregate of a user counts as immutable, so its parts are listed, too.
constexpr char kCalledQuery[] = R"(
SELECT p.oid, p.proargtypes, p.proname, p.provolatile, p.proretset, p.oid >= 16384,
  1184 = ANY (p.proargtypes::oid[] || p.prorettype), p.prolang IN (12, 13), p.proargdefaults,
  p.pronargs - p.pronargdefaults
FROM pg_catalog.pg_proc p WHERE p.oid = ANY ($id$::oid || (
  SELECT ARRAY[aggtransfn, aggfinalfn, aggcombinefn]::oid[] FROM pg_catalog.pg_aggregate
  WHERE aggfnoid = $id$::oid AND aggfnoid::oid >= 16384)) ORDER BY 1)";

// A function of a user, and all that it may call. A body in a string is known only by its words.
// 1 is kTextSearchId.
constexpr char kReachedQuery[] = R"sql(
WITH RECURSIVE reached(id) AS (
  SELECT $id$::oid
  UNION
  SELECT e FROM reached r, pg_catalog.pg_proc p, pg_catalog.unnest(
    ARRAY(SELECT refobjid FROM pg_catalog.pg_depend
          WHERE classid = p.tableoid AND objid = p.oid AND refclassid = p.tableoid)
    || ARRAY(SELECT c.oid FROM pg_catalog.pg_proc c,
               pg_catalog.regexp_matches(p.prosrc COLLATE "default",
                                         '(?:([\w$]+)"?\."?)?([\w$]+)"?\s*\(', 'g') word
             WHERE c.proname COLLATE "C" IN (word[2]::name, pg_catalog.lower(word[2])::name)
               AND (c.pronamespace = p.pronamespace OR pg_catalog.pg_function_is_visible(c.oid)
                    OR pg_catalog.btrim(c.pronamespace::regnamespace::text, '"') ILIKE word[1]))) e
  WHERE p.oid = r.id AND e >= 16384)
SELECT id FROM reached
UNION SELECT 1 FROM reached JOIN pg_catalog.pg_proc ON oid = id
WHERE prosrc COLLATE "C" ~* 'to_ts(vector|query)|ts_headline|ts_lexize')sql";

constexpr char kObjectVersionsQuery[] = R"(
SELECT oid, pg_catalog.string_agg(version, ' ' ORDER BY number) FROM (
  SELECT oid, 0, xmin::text FROM pg_catalog.pg_proc
  UNION ALL
  SELECT oid, 0, oprcode::oid::text FROM pg_catalog.pg_operator
  UNION ALL
  SELECT enumtypid, oid::bigint, oid || ':' || xmin FROM pg_catalog.pg_enum
  UNION ALL
  SELECT 1::oid, 0, pg_catalog.sum(pg_catalog.hashtextextended(entry COLLATE "C", 0))::text FROM (
    SELECT m::text FROM pg_catalog.pg_ts_config_map m
    UNION ALL SELECT oid || ' ' || dictinitoption FROM pg_catalog.pg_ts_dict) search(entry)
  UNION ALL
  SELECT t.oid, attnum, attname || ' ' || atttypid FROM pg_catalog.pg_type t
  JOIN pg_catalog.pg_attribute ON attrelid = t.typrelid AND attnum > 0) part(oid, number, version)
WHERE oid = ANY ('{$ids$}') GROUP BY oid)";

// The types of users of which a type consists, and their labels as the catalogue names them.
constexpr char kUserTypesQuery[] = R"(
WITH RECURSIVE part(id) AS (
  SELECT $id$::oid
  UNION
  SELECT e FROM part p, pg_catalog.pg_type t, pg_catalog.unnest(ARRAY[t.typelem, t.typbasetype]
    || ARRAY(SELECT atttypid FROM pg_catalog.pg_attribute WHERE attrelid = t.typrelid AND attnum > 0)
    || ARRAY(SELECT rngsubtype FROM pg_catalog.pg_range WHERE t.oid IN (rngtypid, rngmultitypid))) e
  WHERE t.oid = p.id AND e >= 16384)
SELECT id, l.oid || ':' || l.enumlabel, l.xmin FROM part
LEFT JOIN pg_catalog.pg_enum l ON l.enumtypid = id)";

// The types of which a type consists, and their casts to json. Types of users have no name here.
constexpr char kLeafTypesQuery[] = R"(
WITH RECURSIVE part(id, ranged) AS (
  SELECT $id$::oid, false
  UNION
  SELECT e, p.ranged OR t.typcategory = 'R' FROM part p, pg_catalog.pg_type t,
    pg_catalog.unnest(ARRAY[t.typelem, t.typbasetype]
      || ARRAY(SELECT atttypid FROM pg_catalog.pg_attribute WHERE attrelid = t.typrelid AND attnum > 0)
      || ARRAY(SELECT rngsubtype FROM pg_catalog.pg_range WHERE t.oid IN (rngtypid, rngmultitypid))) e
  WHERE t.oid = p.id)
SELECT CASE WHEN t.typcategory = 'A' THEN 'array' WHEN t.typcategory = 'G' THEN 'float8'
  WHEN t.oid < 16384 THEN t.typname END, p.ranged, pg_catalog.format_type($id$::oid, -1),
  (SELECT castfunc FROM pg_catalog.pg_cast WHERE castsource = t.oid AND casttarget = 114)
FROM part p JOIN pg_catalog.pg_type t ON t.oid = p.id WHERE t.typtype IN ('b', 'e', 'r') ORDER BY t.oid)";

// A `*` stands for any text, once in a pattern.
bool IsAnyOf(std::string_view name, std::initializer_list<std::string_view> patterns) {
  return std::ranges::any_of(patterns, [&](std::string_view pattern) {
    const size_t star = pattern.find('*');
    if (star == pattern.npos) return name == pattern;
    return name.starts_with(pattern.substr(0, star)) && name.ends_with(pattern.substr(star + 1));
  });
}

bool IsTimeType(std::string_view type) { return IsAnyOf(type, {"date", "time*"}); }
bool NamesCatalogueRow(std::string_view type) {
  return type != "regconfig" && IsAnyOf(type, {"reg*", "aclitem"});
}

// 0: the node does not state one.
uint32_t ResultType(const ParseNode& node) {
  for (const char* field : {"vartype", "consttype", "funcresulttype", "opresulttype", "aggtype",
                            "resulttype", "casetype", "coalescetype", "minmaxtype", "array_typeid",
                            "row_typeid", "refrestype", "typeId", "typid"}) {
    if (const uint32_t type = node.Id(field)) return type;
  }
  return 0;
}

// The bytes of an argument, after one for their count. Empty: it is no constant.
std::string ConstantBytes(const ParseNode& call, size_t argument) {
  std::string bytes;
  if (argument >= call.children.size()) return bytes;
  for (const int64_t byte : call.children[argument].Numbers("constvalue")) {
    bytes.push_back(static_cast<char>(byte));
  }
  return bytes;
}

// Common calls with a timestamptz that give the same in every zone.
bool IgnoresZone(const std::string& name, const ParseNode& call) {
  if (IsAnyOf(name, {"extract", "date_part"})) {
    return absl::AsciiStrToLower(ConstantBytes(call, 0)).ends_with("epoch");
  }
  if (IsAnyOf(name, {"timestamptz_*_interval"})) {  // An interval ends with its days and months.
    return ConstantBytes(call, 1).ends_with(std::string(8, '\0'));
  }
  return (name == "date_trunc" && call.children.size() == 3) ||
         (name == "make_timestamptz" && call.children.size() == 7);
}

class InputFinder {
 public:
  InputFinder(Postgres& postgres, const Query& query, const ParseTree& tree)
      : postgres_(postgres), query_(query), tree_(tree) {}

  absl::StatusOr<QueryInputs> Find() {
    ScanText();
    Visit(tree_.root);
    for (const ParseNode& output : tree_.root.children) {
      if (output.field == "targetList") NotePrinted(output, As::kResult);
    }
    if (!status_.ok()) return status_;
    return std::move(inputs_);
  }

 private:
  enum class As : uint8_t { kText, kJson, kResult };

  // Gives no rows after an error.
  Rows Ask(const std::string& sql) {
    if (const auto known = answers_.find(sql); known != answers_.end()) return known->second;
    if (!status_.ok()) return Rows(nullptr);
    const absl::StatusOr<Rows> rows = postgres_.Query(sql, "analyse a query");
    status_ = rows.status();
    return answers_.emplace(sql, rows.value_or(Rows(nullptr))).first->second;
  }
  Rows AskAbout(const char* sql, uint32_t id) {
    return Ask(absl::StrReplaceAll(sql, {{"$id$", absl::StrCat(id)}}));
  }
  std::string Value(const std::string& expression) {
    const Rows rows = Ask("SELECT " + expression);
    return std::string(rows.size() == 0 ? "" : rows.text(0, 0));
  }

  // Without an expression, every difference of the setting matters.
  void Uses(const std::string& part, const char* setting, std::string expression = "") {
    if (expression.empty())
      expression = absl::StrCat("pg_catalog.current_setting('", setting, "')");
    inputs_.settings.emplace(SettingProbe{setting, std::move(expression)}, part);
  }
  void Changes(const std::string& part, const char* remedy) {
    inputs_.changing.emplace(part, remedy);
  }

  void NoteVersion(uint32_t id) {
    if (id < kFirstUserOid && id != kTextSearchId) return;
    const Rows rows = Ask(SqlOfVersions(absl::StrCat(id)));
    if (rows.size() > 0) inputs_.versions[id] = rows.text(0, 1);
  }

  void NoteType(uint32_t type) {
    if (type < kFirstUserOid) return;
    const Rows parts = AskAbout(kUserTypesQuery, type);
    for (int i = 0; i < parts.size(); ++i) {
      const auto id = NumberOf<uint32_t>(parts.text(i, 0));
      NoteVersion(id);
      if (parts.null(i, 1)) continue;
      inputs_.enums.insert(id);
      inputs_.labels.emplace(parts.text(i, 1), parts.text(i, 2));
    }
  }

  // Finds the literals, and the settings that act before there is a tree.
  void ScanText() {
    const std::vector<Token> tokens =
        ReadTokens(tree_.sql, [](size_t) { return ""; }).value_or(std::vector<Token>());
    for (size_t i = 1; i + 1 < tokens.size(); ++i) {
      if (tokens[i].sign("=") && (tokens[i - 1].text == "null" || tokens[i + 1].text == "null")) {
        Uses("= NULL", "transform_null_equals");
      }
      if (tokens[i].kind != Token::Kind::kText) continue;
      const std::string before = tree_.sql.substr(0, tokens[i].offset);
      while (tokens[i + 1].kind == Token::Kind::kText) ++i;  // It continues in the next line.
      const std::string literal = tree_.sql.substr(before.size(), tokens[i].end - before.size());
      if (literal[0] == '\'' && literal.find('\\') != literal.npos) {
        Uses(literal, "standard_conforming_strings");
      }
      literals_[ServerBytes(before)] = literal;
    }
    for (const QueryTable& table : query_.tables) {
      if (table.qualified) continue;
      const std::string name = SqlName(table.name);
      Uses("the table name " + table.name, "search_path",
           absl::StrCat("pg_catalog.to_regclass(", SqlText(name), ") <> pg_catalog.to_regclass(",
                        SqlText("public." + name), ") IS TRUE"));
    }
  }

  size_t ServerBytes(const std::string& text) {
    if (std::ranges::all_of(text, absl::ascii_isascii)) return text.size();
    return NumberOf<size_t>(Value(absl::StrCat("pg_catalog.octet_length(", SqlText(text), ")")));
  }

  void Visit(const ParseNode& node, bool in_subquery = false) {
    for (const int64_t selected : node.Numbers("selectedCols")) {
      inputs_.columns[node.Id("relid")].insert(static_cast<int>(selected) - kSelectedOffset);
      if (selected < kSelectedOffset) Changes("a system column, such as ctid,", "leave it out");
    }
    if (in_subquery && node.Id("relid") != 0) Changes("a subquery", "JOIN its tables");
    for (const char* field : {"funcid", "opfuncid", "aggfnoid"}) {
      if (const uint32_t function = node.Id(field)) NoteCall(node, function);
    }
    NoteVersion(node.Id("opno"));
    for (const int64_t id : node.Numbers("opnos")) {
      NoteVersion(static_cast<uint32_t>(id));
      const std::string function =
          Value(absl::StrCat("oprcode::oid FROM pg_catalog.pg_operator WHERE oid = ", id));
      NoteCall(node, NumberOf<uint32_t>(function));
    }
    // The fingerprint has the types of columns.
    if (node.kind != "VAR") NoteType(ResultType(node));
    if (node.kind == "CONST") NoteLiteral(node);
    if (node.kind == "SQLVALUEFUNCTION") Changes("a value of the session", kLetReaderCompute);
    NoteConversions(node);
    for (const ParseNode& child : node.children) {
      Visit(child, in_subquery || child.field == "subselect");
    }
  }

  void NoteConversions(const ParseNode& node) {
    if (node.kind == "COERCEVIAIO") {
      NotePrintedArguments(node, As::kText);
      NoteParsed(ResultType(node));
    } else if (node.kind == "XMLEXPR") {
      NotePrintedArguments(node, As::kText);  // XML has no form of its own for a row or a range.
      Uses("XML", "xmlbinary");
    } else if (node.kind == "JSONCONSTRUCTOREXPR") {
      NotePrintedArguments(node, As::kJson);
    } else if (node.kind == "JSONEXPR") {
      Uses("an SQL/JSON path", "timezone");
    } else if (node.kind == "JSONRETURNING") {
      NoteParsed(ResultType(node));
    }
  }

  // ---------------------------------------------------------------------- functions

  void NoteCall(const ParseNode& call, uint32_t function) {
    NoteVersion(function);  // First, so that a replacement meanwhile repeats the audit.
    const Rows rows = AskAbout(kCalledQuery, function);
    for (int i = 0; i < rows.size(); ++i) {
      const std::string name(rows.text(i, 2));
      const bool cast = call.Id("funcformat") == 1 || call.Id("funcformat") == 2;
      const std::string part = (cast ? "the cast by the function " : "the function ") + name;
      const bool immutable = rows.text(i, 3) == "i";
      const bool zoned = rows.truth(i, 6);
      if (rows.truth(i, 4)) Changes("the number of rows of " + part, "aggregate them");
      if (!rows.truth(i, 5)) {
        const bool known = NoteBuiltIn(call, name, part) || immutable;
        if (!known) NoteUnsteady(call, name, part, zoned && rows.text(i, 3) == "s");
        if (zoned && name == "age") Uses(part, "timezone");  // Although it is declared immutable.
        continue;
      }
      const auto id = NumberOf<uint32_t>(rows.text(i, 0));
      const Rows reached = AskAbout(kReachedQuery, id);
      for (int j = 0; j < reached.size(); ++j) NoteVersion(NumberOf<uint32_t>(reached.text(j, 0)));
      if (id == function) NoteDefaults(call, rows.text(i, 8), NumberOf<uint32_t>(rows.text(i, 9)));
      NoteFunctionName(id, name);
      if (!immutable) Changes(part, "if it depends on its arguments alone, declare it IMMUTABLE");
      // Such functions are often declared immutable only to be indexed.
      if (!rows.truth(i, 7) && (zoned || HasInstant(rows.text(i, 1)))) Uses(part, "timezone");
    }
  }

  // Whether a timestamptz is a part of one of these types, such as a row, an array or a domain.
  bool HasInstant(std::string_view types) {
    const Texts ids = absl::StrSplit(std::string(types), ' ', absl::SkipEmpty());
    for (const std::string& id : ids) {
      const Rows leaves = AskAbout(kLeafTypesQuery, NumberOf<uint32_t>(id));
      for (int i = 0; i < leaves.size(); ++i) {
        if (leaves.text(i, 0) == "timestamptz") return true;
      }
    }
    return false;
  }

  // Only the planner adds the arguments that a call leaves out. `number`: the first one's that has
  // a default.
  void NoteDefaults(const ParseNode& call, std::string_view defaults, uint32_t number) {
    const auto list = DecodeParseTree("{LIST :args " + std::string(defaults) + "}");
    if (!list || call.kind != "FUNCEXPR") return;
    std::set<size_t> given;
    for (const ParseNode& argument : call.children) {
      given.insert(argument.kind == "NAMEDARGEXPR" ? argument.Id("argnumber") : given.size());
    }
    auto literals = std::exchange(literals_, {});  // These nodes are from another text.
    for (const ParseNode& value : list->children) {
      if (!given.contains(number) && defaults_.emplace(call.Id("funcid"), number).second)
        Visit(value);
      ++number;
    }
    literals_ = std::move(literals);
  }

  void NoteFunctionName(uint32_t id, const std::string& name) {
    const auto bare = [&](const FunctionCall& call) {
      return call.name == name && call.schema.empty();
    };
    if (std::ranges::none_of(query_.functions, bare)) return;
    Uses("the function name " + name, "search_path",
         absl::StrCat("EXISTS (SELECT FROM pg_catalog.pg_proc a JOIN pg_catalog.pg_proc b USING ",
                      "(proname, proargtypes) WHERE a.oid = ", id, " AND b.oid <> a.oid AND ",
                      "pg_catalog.pg_function_is_visible(b.oid))"));
  }

  // Returns whether the function is known to use no more than this notes.
  bool NoteBuiltIn(const ParseNode& call, const std::string& name, const std::string& part) {
    if (IsAnyOf(name, {"format", "quote_ident"})) Uses(part, "quote_all_identifiers");
    if (IsAnyOf(name, {"*to_tsvector", "*to_tsquery", "ts_headline", "ts_lexize", "ts_match_t*"}))
      NoteVersion(kTextSearchId);
    if (name == "timezone") Uses(part, "timezone_abbreviations");
    if (IsAnyOf(name, {"anytextcat", "textanycat", "concat*", "format", "array_to_string",
                       "quote_*", "*out"})) {
      NotePrintedArguments(call, As::kText);
    } else if (IsAnyOf(name, {"*to_json", "to_jsonb", "json_agg*", "jsonb_agg*", "json_build_*",
                              "jsonb_build_*", "json_object_agg*", "jsonb_object_agg*"})) {
      NotePrintedArguments(call, As::kJson);
    } else if (IsAnyOf(name, {"json*_populate_record"})) {
      NoteParsed(ResultType(call));
    } else {
      return IsAnyOf(name, {"convert*", "length"});
    }
    return true;
  }

  // For other built-in functions that are not immutable. `zoned`: it takes or gives a timestamptz.
  void NoteUnsteady(const ParseNode& call, const std::string& name, const std::string& part,
                    bool zoned) {
    if (IsAnyOf(name, {"to_char", "to_date", "to_number", "to_timestamp"})) {
      for (const char* setting : {"lc_time", "lc_numeric", "lc_monetary"}) Uses(part, setting);
      if (zoned) Uses(part, "timezone");
    } else if (IsAnyOf(name, {"money", "numeric"})) {
      Uses(part, "lc_monetary");
    } else if (IsAnyOf(name, {"*to_tsvector", "*to_tsquery", "ts_headline", "ts_match_*"})) {
      Uses(part, "default_text_search_config");
    } else if (IsAnyOf(name, {"xml", "xml_is_well_formed"})) {
      Uses(part, "xmloption");
    } else if (IsAnyOf(name, {"jsonb_path_*_tz"}) ||
               (zoned && !call.children.empty() && !IsAnyOf(name, {"age", "pg_*", "*_in"}))) {
      if (!IgnoresZone(name, call)) Uses(part, "timezone");
    } else {
      Changes(part, kLetReaderCompute);
    }
  }

  // --------------------------------------------------------- values to and from text

  void NotePrintedArguments(const ParseNode& node, As as) {
    for (const ParseNode& child : node.children) {
      if (child.field != "aggfilter") NotePrinted(child, as);
    }
  }

  void NotePrinted(const ParseNode& value, As as) {
    const bool truth = IsAnyOf(value.kind, {"BOOL*", "NULLTEST", "SCALARARRAYOPEXPR", "ROWCOMP*"});
    if (truth || value.IsTrue("resjunk")) return;
    const uint32_t id = ResultType(value);
    if (id == 0 || id == kRecordType || id == kRecordArrayType) {
      return NotePrintedArguments(value, as);
    }
    const Rows leaves = AskAbout(kLeafTypesQuery, id);
    for (int i = 0; i < leaves.size(); ++i) {
      const std::string type(leaves.text(i, 0));
      const std::string part = absl::StrCat("the text of a value of type ", type);
      if (NamesCatalogueRow(type)) Changes(part, "cast it to oid");
      if (type == "money") Uses(part, "lc_monetary");
      if (as == As::kResult) continue;  // An attribute has one form for each value.
      const auto to_json = NumberOf<uint32_t>(leaves.text(i, 3));
      if (as == As::kJson && to_json != 0) NoteCall({}, to_json);
      if (type == "timestamptz") Uses(part, "timezone");
      if (type == "interval") Uses(part, "intervalstyle");
      if (type == "bytea") Uses(part, "bytea_output");
      if (IsAnyOf(type, {"float*"})) Uses(part, "extra_float_digits", kPrintsFloat);
      const bool styled = as == As::kText || leaves.truth(i, 1);
      if (styled && IsAnyOf(type, {"date", "timestamp*"})) Uses(part, "datestyle", kPrintsDate);
    }
  }

  // The query reads a text of a row as this type.
  void NoteParsed(uint32_t id) {
    const Rows leaves = AskAbout(kLeafTypesQuery, id);
    for (int i = 0; i < leaves.size(); ++i) {
      const std::string type(leaves.text(i, 0));
      const std::string part = absl::StrCat("a cast from text to ", type);
      if (IsTimeType(type)) {
        Changes(part + ", which also takes 'now',", "use to_date or to_timestamp with a format");
      }
      if (NamesCatalogueRow(type)) Changes(part, kLetReaderCompute);
      if (type == "interval") Uses(part, "intervalstyle", kReadsInterval);
      if (type == "money") Uses(part, "lc_monetary");
      if (type == "array") Uses(part, "array_nulls");
    }
  }

  // The tree has only a literal's value, as it was computed just now.
  void NoteLiteral(const ParseNode& constant) {
    const auto found = literals_.find(constant.Id("location"));
    if (found == literals_.end()) return;
    const std::string& literal = found->second;
    const auto matches = [&](const char* pattern) {
      return Value(absl::StrCat(literal, "::text ~* '", pattern, "'")) == "t";
    };
    const Rows leaves = AskAbout(kLeafTypesQuery, ResultType(constant));
    std::vector<const char*> settings;
    for (int i = 0; i < leaves.size(); ++i) {
      const std::string_view type = leaves.text(i, 0);
      if (IsTimeType(type) && matches("(?<![a-z])(now|today|tomorrow|yesterday)(?![a-z])")) {
        return Changes("the time " + literal, kLetReaderCompute);
      }
      if (type == "timetz" && !matches("[+-][0-9]|[0-9 ](z|utc)")) {
        return Changes("the offset of " + literal, "write it, as in '12:00+02'");
      }
      if (IsTimeType(type)) settings.push_back("datestyle");
      if (type == "timestamptz")
        settings.insert(settings.end(), {"timezone", "timezone_abbreviations"});
      if (type == "interval") settings.push_back("intervalstyle");
      if (type == "money") settings.push_back("lc_monetary");
      if (type == "array") settings.push_back("array_nulls");
    }
    for (const char* setting : settings) {
      Uses(literal, setting, absl::StrCat(literal, "::", std::string(leaves.text(0, 2))));
    }
  }

  Postgres& postgres_;
  const Query& query_;
  const ParseTree& tree_;
  std::map<size_t, std::string> literals_;            // As they are written, by location.
  std::set<std::pair<uint32_t, uint32_t>> defaults_;  // Those visited, by function and argument.
  std::map<std::string, Rows> answers_;
  absl::Status status_;
  QueryInputs inputs_;
};

}  // namespace

std::string SqlOfVersions(const std::string& ids) {
  return absl::StrReplaceAll(kObjectVersionsQuery, {{"$ids$", ids}});
}

absl::StatusOr<QueryInputs> ReadInputs(Postgres& postgres, const Query& query) {
  const absl::StatusOr<ParseTree> tree = ReadParseTree(postgres, query.text);
  if (!tree.ok()) return tree.status();
  return InputFinder(postgres, query, *tree).Find();
}

}  // namespace fastpath::hybrid
