#include "client/hybrid/mapping/query.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kTablesLimit = 16;
constexpr size_t kBracketsLimit = 100;  // Nesting depth.

// Keywords that a mapping's query may not use. With `next`, only if that word follows.
struct Refusal {
  const char* word;
  const char* next;
  bool outside;  // Refused only outside brackets.
  const char* what;
};
constexpr Refusal kRefusals[] = {
    {"select", "", false,
     "a subquery cannot be followed: JOIN its tables, and aggregate with GROUP BY"},
    {"union", "", false, "UNION cannot be followed: write one mapping for each part"},
    {"intersect", "", false, "INTERSECT cannot be followed: JOIN the tables"},
    {"except", "", false, "EXCEPT cannot be followed: LEFT JOIN the table, and ask for IS NULL"},
    {"order", "by", true, "ORDER BY has no use here, as each row is an item: remove it"},
    {"limit", "", true, "LIMIT cannot be followed: choose rows with WHERE"},
    {"offset", "", true, "OFFSET cannot be followed: choose rows with WHERE"},
    {"fetch", "", true, "FETCH cannot be followed: choose rows with WHERE"},
    {"window", "", true, "window functions cannot be followed: aggregate with GROUP BY"},
    {"for", "", true, "a mapping only reads: remove FOR and what follows"},
    {"into", "", true, "a mapping only reads: remove INTO"},
    {"tablesample", "", true, "TABLESAMPLE cannot be followed: choose rows with WHERE"},
    {"grouping", "sets", false, "GROUPING SETS cannot be followed: write one mapping for each"},
};

// Functions whose results change although no row changes.
constexpr std::array kChangingWords = {"current_catalog",   "current_date", "current_role",
                                       "current_schema",    "current_time", "current_user",
                                       "current_timestamp", "localtime",    "localtimestamp",
                                       "session_user",      "user"};
constexpr std::array kChangingFunctions = {
    "clock_timestamp",       "now", "random", "statement_timestamp", "timeofday",
    "transaction_timestamp", "age"};  // age: only of one time, as it counts from today.

template <class List>
bool HasWord(const List& list, std::string_view word) {
  return std::find(list.begin(), list.end(), word) != list.end();
}

// Where a condition or clause stands among the tokens.
struct Span {
  size_t begin = 0;
  size_t end = 0;
  size_t size() const { return end - begin; }
};

class Parser {
 public:
  Parser(std::string_view text, std::vector<Token> tokens, const PlaceOf& place)
      : text_(text), tokens_(std::move(tokens)), place_(place) {}

  absl::StatusOr<Query> Parse() {
    for (const auto step : {&Parser::CheckBrackets, &Parser::CheckWords, &Parser::ReadOutputs,
                            &Parser::ReadTables, &Parser::ReadGrouping}) {
      if (absl::Status bad = (this->*step)(); !bad.ok()) return bad;
    }
    query_.text = text_.substr(0, tokens_[end_].offset);
    return std::move(query_);
  }

 private:
  std::string Place(size_t token) const { return place_(tokens_[token].offset); }
  absl::Status Refuse(size_t token, const std::string& what) const {
    return absl::InvalidArgumentError(absl::StrCat(Place(token), ": ", what));
  }
  absl::Status Unexpected(size_t token, const std::string& due) const {
    const Token& found = tokens_[token];
    return Refuse(
        token, found.kind == Token::Kind::kEnd
                   ? absl::StrCat("the query ends, where ", due, " is expected")
                   : absl::StrCat(due, " is expected before \"",
                                  std::string(text_.substr(found.offset, found.end - found.offset)),
                                  "\""));
  }

  // Does not match where the word can only be a name.
  bool Is(size_t token, std::string_view word) const {
    if (tokens_[token].kind != Token::Kind::kWord || tokens_[token].text != word) return false;
    if (token == 0) return true;
    const Token& before = tokens_[token - 1];
    return !before.sign(".") && !(before.kind == Token::Kind::kWord && before.text == "as");
  }
  bool Sign(size_t token, std::string_view sign) const { return tokens_[token].sign(sign); }

  // --------------------------------------------------------------- the whole text

  absl::Status CheckBrackets() {
    std::vector<size_t> open;
    for (size_t i = 0; i < tokens_.size(); ++i) {
      const bool closes = Sign(i, ")") || Sign(i, "]");
      if (closes && open.empty()) return Refuse(i, "this bracket was never opened");
      if (closes) open.pop_back();
      depth_.push_back(open.size());
      if (Sign(i, "(") || Sign(i, "[")) open.push_back(i);
      if (open.size() > kBracketsLimit) {
        return Refuse(i, absl::StrCat("a query may have ", kBracketsLimit, " levels of brackets"));
      }
    }
    if (!open.empty()) return Refuse(open.back(), "this bracket is not closed");
    end_ = tokens_.size() - 1;
    if (end_ > 0 && Sign(end_ - 1, ";")) --end_;
    return absl::OkStatus();
  }

  absl::Status CheckWords() {
    if (Is(0, "with")) {
      return Refuse(0, "WITH cannot be followed: JOIN its tables, and aggregate with GROUP BY");
    }
    if (!Is(0, "select")) return Unexpected(0, "SELECT");
    for (size_t i = 1; i < end_; ++i) {
      if (Sign(i, ";")) return Refuse(i, "a mapping has one query: remove what follows");
      for (const Refusal& refusal : kRefusals) {
        const bool next = *refusal.next == '\0' || Is(i + 1, refusal.next);
        const bool here = !refusal.outside || depth_[i] == 0;
        if (here && next && Is(i, refusal.word)) return Refuse(i, refusal.what);
      }
      if (Is(i, "over") && Sign(i - 1, ")") && (Sign(i + 1, "(") || tokens_[i + 1].name())) {
        return Refuse(i, "window functions cannot be followed: aggregate with GROUP BY");
      }
      if (absl::Status bad = CheckFunction(i); !bad.ok()) return bad;
    }
    return absl::OkStatus();
  }

  absl::Status CheckFunction(size_t i) {
    const std::string& name = tokens_[i].text;
    const auto changes = [&] {
      return Refuse(i, absl::StrCat(absl::AsciiStrToUpper(name),
                                    " changes without a change of a row: let the reader of the "
                                    "item compare with it"));
    };
    if (HasWord(kChangingWords, name) && Is(i, name)) return changes();
    if (!tokens_[i].name() || !Sign(i + 1, "(")) return absl::OkStatus();
    if (HasWord(kChangingFunctions, name) && (name != "age" || Arguments(i + 1) == 1)) {
      return changes();
    }
    const bool qualified = i >= 2 && Sign(i - 1, ".");
    query_.functions.push_back({qualified ? tokens_[i - 2].text : "", name, Place(i)});
    return absl::OkStatus();
  }

  size_t Arguments(size_t bracket) const {
    size_t commas = 0;
    size_t i = bracket + 1;
    for (; depth_[i] > depth_[bracket]; ++i) {
      if (depth_[i] == depth_[bracket] + 1 && Sign(i, ",")) ++commas;
    }
    return i == bracket + 1 ? 0 : commas + 1;
  }

  // ------------------------------------------------------------------ expressions

  // The next such word outside of brackets, or the end.
  size_t Find(size_t from, std::initializer_list<const char*> words) const {
    for (size_t i = from; i < end_; ++i) {
      if (depth_[i] != 0) continue;
      // x IS [NOT] DISTINCT FROM y
      if (Is(i, "from") && Is(i - 1, "distinct")) continue;
      if (std::any_of(words.begin(), words.end(), [&](auto word) { return Is(i, word); })) return i;
    }
    return end_;
  }

  std::vector<Span> SplitAtCommas(Span list) const {
    std::vector<Span> parts = {{list.begin, list.begin}};
    for (size_t i = list.begin; i < list.end; ++i) {
      parts.back().end = i;
      if (Sign(i, ",") && depth_[i] == depth_[list.begin]) parts.push_back({i + 1, i + 1});
    }
    parts.back().end = list.end;
    return parts;
  }

  // name | table.name | schema.table.name
  std::optional<ColumnName> PlainColumn(Span span) const {
    while (span.size() > 2 && Sign(span.begin, "(") && Sign(span.end - 1, ")") &&
           Closes(span.begin) == span.end - 1) {
      ++span.begin;
      --span.end;
    }
    if (span.size() != 1 && span.size() != 3 && span.size() != 5) return std::nullopt;
    for (size_t i = span.begin; i < span.end; ++i) {
      const bool name = (i - span.begin) % 2 == 0;
      if (name ? !tokens_[i].name() : !Sign(i, ".")) return std::nullopt;
    }
    return ColumnName{span.size() == 1 ? "" : tokens_[span.end - 3].text,
                      tokens_[span.end - 1].text};
  }

  bool IsConstant(Span span) const {
    const Token::Kind kind = tokens_[span.begin].kind;
    return span.size() == 1 && (kind == Token::Kind::kText || kind == Token::Kind::kNumber);
  }

  size_t Closes(size_t bracket) const {
    size_t i = bracket + 1;
    while (depth_[i] > depth_[bracket]) ++i;
    return i;
  }

  Expression ReadExpression(Span span) const {
    Expression made;
    made.place = Place(span.begin);
    for (size_t i = span.begin; i < span.end; ++i) {
      const bool inner = i > span.begin && Sign(i - 1, ".");
      const bool type = i > span.begin && Sign(i - 1, "::");
      if (!tokens_[i].name() || inner || type) continue;
      size_t last = i;
      while (last < i + 4 && last + 2 < span.end && Sign(last + 1, ".") && tokens_[last + 2].name())
        last += 2;
      if (Sign(last + 1, "(")) continue;
      made.columns.push_back(*PlainColumn({i, last + 1}));
      if (Sign(last + 1, "."))
        made.columns.back() = {tokens_[last].text, "*"};  // Of the whole row.
    }
    return made;
  }

  // ------------------------------------------------------------------ the clauses

  absl::Status ReadOutputs() {
    if (Is(1, "distinct")) {
      return Refuse(1, "DISTINCT cannot be followed: GROUP BY the same columns");
    }
    const size_t begin = Is(1, "all") ? 2 : 1;
    from_ = Find(begin, {"from"});
    if (from_ == end_) return Unexpected(end_, "FROM and a table");
    if (from_ == begin) return Unexpected(from_, "a list of columns");
    for (const Span& span : SplitAtCommas({begin, from_})) {
      if (span.size() == 0) return Unexpected(span.end, "a column");
      query_.outputs.push_back(ReadOutput(span));
    }
    return absl::OkStatus();
  }

  Expression ReadOutput(const Span& span) const {
    if (Sign(span.end - 1, "*") && (span.size() == 1 || Sign(span.end - 2, "."))) {
      return {{{span.size() == 1 ? "" : tokens_[span.end - 3].text, "*"}},
              /*plain=*/false,
              /*all=*/true,
              Place(span.begin)};
    }
    const Span unnamed = WithoutName(span);
    Expression output = ReadExpression(unnamed);
    if (const std::optional<ColumnName> plain = PlainColumn(unnamed)) {
      output.plain = true;
      output.columns = {*plain};
    }
    if (output.plain || unnamed.end != span.end) output.name = tokens_[span.end - 1].text;
    return output;
  }

  // Strips the alias from an output: a.x AS y, a.x y, f(a) y.
  Span WithoutName(Span span) const {
    if (span.size() < 2 || !tokens_[span.end - 1].name()) return span;
    const Token& before = tokens_[span.end - 2];
    if (Is(span.end - 2, "as")) return {span.begin, span.end - 2};
    const Span rest{span.begin, span.end - 1};
    const bool ends_value = before.sign(")") || before.sign("]") ||
                            before.kind == Token::Kind::kText ||
                            before.kind == Token::Kind::kNumber;
    return ends_value || (PlainColumn(rest) && !Is(span.begin, "not")) ? rest : span;
  }

  absl::Status ReadTables() {
    size_t at = from_ + 1;
    if (absl::Status bad = ReadTable(at); !bad.ok()) return bad;
    while (at < end_ && !Is(at, "where") && !Is(at, "group") && !Is(at, "having")) {
      if (absl::Status bad = ReadJoin(at); !bad.ok()) return bad;
    }
    return absl::OkStatus();
  }

  absl::Status ReadTable(size_t& at) {
    if (query_.tables.size() == kTablesLimit) {
      return Refuse(at, absl::StrCat("a query may have ", kTablesLimit, " tables"));
    }
    if (Sign(at, "(")) return Refuse(at, "joins are followed without brackets: remove them");
    for (const char* word : {"only", "lateral"}) {
      if (Is(at, word) && !Sign(at + 1, ".")) {
        return Refuse(at, absl::StrCat(absl::AsciiStrToUpper(word), " cannot be followed"));
      }
    }
    if (!tokens_[at].name()) return Unexpected(at, "a table");
    QueryTable table;
    table.place = Place(at);
    table.name = table.alias = tokens_[at++].text;
    if (Sign(at, ".")) {
      if (!tokens_[at + 1].name()) return Unexpected(at + 1, "a table");
      table.schema = std::exchange(table.name, tokens_[at + 1].text);
      table.alias = table.name;
      table.qualified = true;
      at += 2;
    }
    if (Sign(at, "(")) return Refuse(at, "rows of a function cannot be followed");
    const bool as = Is(at, "as");
    if (as) ++at;
    static constexpr std::array kNotAliases = {"cross", "full",  "group", "having",
                                               "inner", "join",  "left",  "natural",
                                               "on",    "right", "using", "where"};
    const bool alias = tokens_[at].name() && (tokens_[at].kind == Token::Kind::kName ||
                                              !HasWord(kNotAliases, tokens_[at].text));
    if (as && !alias) return Unexpected(at, "a name for the table");
    if (alias) table.alias = tokens_[at++].text;
    if (Sign(at, "(")) return Refuse(at, "name the columns in the list after SELECT");
    for (const QueryTable& other : query_.tables) {
      if (other.alias != table.alias) continue;
      return Refuse(at - 1, absl::StrCat("two tables are called \"", table.alias,
                                         "\": give one of them another name"));
    }
    query_.tables.push_back(std::move(table));
    return absl::OkStatus();
  }

  absl::Status ReadJoin(size_t& at) {
    if (Sign(at, ",")) return Refuse(at, "write JOIN ... ON ... instead of a comma");
    for (const char* word : {"right", "full", "cross", "natural"}) {
      if (!Is(at, word)) continue;
      return Refuse(at,
                    absl::StrCat(absl::AsciiStrToUpper(word),
                                 " JOIN cannot be followed: each item is a row of the first "
                                 "table, to which JOIN ... ON and LEFT JOIN ... ON add others"));
    }
    if (Is(at, "inner")) {
      ++at;
    } else if (Is(at, "left")) {
      at += Is(at + 1, "outer") ? 2 : 1;
    }
    if (!Is(at, "join")) return Unexpected(at, "JOIN, WHERE or GROUP BY");
    ++at;
    if (absl::Status bad = ReadTable(at); !bad.ok()) return bad;
    return Is(at, "using") ? ReadUsing(at) : ReadOn(at);
  }

  absl::Status ReadUsing(size_t& at) {
    ++at;
    if (!Sign(at, "(")) return Unexpected(at, "a column in brackets");
    const size_t close = Closes(at);
    for (const Span& span : SplitAtCommas({at + 1, close})) {
      if (span.size() != 1 || !tokens_[span.begin].name())
        return Unexpected(span.begin, "a column");
      query_.tables.back().same.push_back(tokens_[span.begin].text);
    }
    at = close + 1;
    return absl::OkStatus();
  }

  absl::Status ReadOn(size_t& at) {
    if (!Is(at, "on")) return Unexpected(at, "ON and a condition");
    const size_t begin = ++at;
    while (at < end_ && !EndsCondition(at)) ++at;
    if (at == begin) return Unexpected(at, "a condition");
    ReadCondition({begin, at});
    return absl::OkStatus();
  }

  bool EndsCondition(size_t i) const {
    if (depth_[i] != 0) return false;
    if (Sign(i, ",")) return true;
    for (const char* word : {"join", "inner", "cross", "natural", "where", "group", "having"}) {
      if (Is(i, word)) return true;
    }
    // Not the functions left(text, 2) and right(text, 2).
    const bool side = Is(i, "left") || Is(i, "right") || Is(i, "full");
    return side && !Sign(i + 1, "(");
  }

  // Collects the equalities that hold wherever the condition does.
  void ReadCondition(Span span) {
    while (span.size() > 2 && Sign(span.begin, "(") && Closes(span.begin) == span.end - 1) {
      ++span.begin;
      --span.end;
    }
    std::vector<Span> parts = {{span.begin, span.begin}};
    size_t cases = 0;    // CASE ... END has conditions of its own,
    bool range = false;  // and BETWEEN an AND.
    for (size_t i = span.begin; i < span.end; ++i) {
      parts.back().end = i + 1;
      if (depth_[i] != depth_[span.begin]) continue;
      if (Is(i, "case")) ++cases;
      if (Is(i, "end") && cases > 0) --cases;
      if (cases > 0) continue;
      if (Is(i, "or")) return;
      if (Is(i, "between")) range = true;
      if (!Is(i, "and") || std::exchange(range, false)) continue;
      parts.back().end = i;
      parts.push_back({i + 1, i + 1});
    }
    if (parts.size() > 1) {
      for (const Span& part : parts) ReadCondition(part);
      return;
    }
    for (size_t i = span.begin + 1; i + 1 < span.end; ++i) {
      if (!Sign(i, "=") || depth_[i] != depth_[span.begin]) continue;
      const std::optional<ColumnName> left = PlainColumn({span.begin, i});
      const std::optional<ColumnName> right = PlainColumn({i + 1, span.end});
      QueryTable& table = query_.tables.back();
      if (left && right) table.equalities.push_back({*left, *right});
      if (left && IsConstant({i + 1, span.end})) table.constant.push_back(*left);
      if (right && IsConstant({span.begin, i})) table.constant.push_back(*right);
    }
  }

  absl::Status ReadGrouping() {
    size_t group = Find(from_, {"group"});
    while (group != end_ && !Is(group + 1, "by"))
      group = Find(group + 1, {"group"});  // WITHIN GROUP
    if (group == end_) return absl::OkStatus();
    const size_t begin = group + 2;
    const size_t end = Find(begin, {"having"});
    if (begin == end) return Unexpected(end, "a column");
    for (const Span& span : SplitAtCommas({begin, end})) {
      if (span.size() == 0) return Unexpected(span.end, "a column");
      for (const char* word : {"rollup", "cube"}) {
        if (!Is(span.begin, word) || !Sign(span.begin + 1, "(")) continue;
        return Refuse(span.begin, absl::StrCat(absl::AsciiStrToUpper(word),
                                               " cannot be followed: write one mapping for each"));
      }
      size_t number = 0;  // The position of an output.
      const bool numbered = span.size() == 1 && absl::SimpleAtoi(tokens_[span.begin].text, &number);
      query_.grouping.push_back(numbered && number > 0 && number <= query_.outputs.size()
                                    ? query_.outputs[number - 1]
                                    : ReadExpression(span));
    }
    return absl::OkStatus();
  }

  const std::string_view text_;
  const std::vector<Token> tokens_;
  const PlaceOf& place_;
  std::vector<size_t> depth_;  // How many brackets each token is in; a bracket is outside its own.
  size_t end_ = 0;
  size_t from_ = 0;
  Query query_;
};

}  // namespace

bool Query::MayComeFromStar(std::string_view result_column) const {
  return std::ranges::any_of(outputs, &Expression::all) &&
         std::ranges::count(outputs, result_column, &Expression::name) == 0;
}

std::string Query::TableNames() const {
  return absl::StrJoin(tables, ", ", [](std::string* out, const QueryTable& table) {
    absl::StrAppend(out, table.schema, ".", table.name);
  });
}

absl::StatusOr<Query> ParseQuery(std::string_view text, const PlaceOf& place) {
  absl::StatusOr<std::vector<Token>> tokens = ReadTokens(text, place);
  if (!tokens.ok()) return tokens.status();
  return Parser(text, *std::move(tokens), place).Parse();
}

}  // namespace fastpath::hybrid
