#include "client/common/formats/json_reader.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::client::formats {
namespace {

using State = JsonCut::State;

// Limit for one object's text. An item has at most 400 KB and a batch of requests 16 MB, but
// escapes and indentation make their text longer.
constexpr size_t kObjectBytes = 32u << 20;
constexpr size_t kLookBytes = 4u << 20;  // How far to search for the end of a broken item.
constexpr size_t kQuotedBytes = 40;

constexpr char kDelete[] = "a DeleteRequest: import only puts items, so remove it from the file";
constexpr char kIncremental[] =
    "this is an incremental export, which holds changes: import reads a full export";

std::string Quoted(std::string_view text) {
  text.remove_prefix(CountSpace(text));
  text = text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
  if (text.size() <= kQuotedBytes) return std::string(text);
  return absl::StrCat(std::string(text.substr(0, kQuotedBytes)), "...");
}

}  // namespace

JsonReader::JsonReader(Input& input, const api::Table& table, std::optional<Dialect> dialect,
                       bool as_it_stands)
    : input_(input), table_(table), dialect_(dialect), as_it_stands_(as_it_stands) {
  if (as_it_stands) item_form_ = ItemForm{{}, dialect.value_or(Dialect::kExact)};
}

std::string JsonReader::About() const {
  std::string about = list_form_ ? list_form_->what : about_model_;
  if (typed() && !dialect_) about = absl::StrCat("DynamoDB JSON", about.empty() ? "" : ", ", about);
  if (!list_form_ && item_form_ && !item_form_->wrapper.empty()) {
    absl::StrAppend(&about, about.empty() ? "" : ", ", "each item in \"",
                    absl::StrJoin(item_form_->wrapper, "."), "\"");
  }
  return about;
}

std::optional<Record> JsonReader::Next() {
  while (!ended_) {
    if (!of_model_.empty()) {
      Record record = std::move(of_model_.front());
      of_model_.pop_front();
      return record;
    }
    if (!SkipSpace()) return AtEnd();
    std::optional<Record> record = place_ == Place::kTop    ? AtTop()
                                   : place_ == Place::kList ? InList()
                                                            : InMembers();
    if (record) return record;
  }
  return std::nullopt;
}

std::optional<Record> JsonReader::AtEnd() {
  ended_ = true;
  if (!input_.status().ok()) return Last(std::string(input_.status().message()));
  if (place_ == Place::kTop) return std::nullopt;
  return Last(absl::StrCat("the file ends in the middle of the ",
                           place_ == Place::kList ? "list" : "object", " that begins in line ",
                           list_line_, ": it was cut off"));
}

// ----------------------------------------------------------------- the places

std::optional<Record> JsonReader::AtTop() {
  if (input_.rest()[0] == '[') {
    EnterList(Place::kTop);
    return std::nullopt;
  }
  if (input_.rest()[0] != '{') {
    const std::string_view line = RestOfLine(0);
    Record wrong = Wrong(absl::StrCat("an item begins with {, and here is ", Quoted(line)));
    input_.Take(line.size());
    return wrong;
  }
  if (std::optional<Record> line = TakeLine()) return line;
  JsonCut cut = Cut(/*item=*/true);
  if (cut.state == State::kNewLine) cut = LookBeyond(cut);
  // A file of bare items has no lists to look for.
  const bool items = as_it_stands_ || (item_form_ && !list_form_ && about_model_.empty());
  std::optional<Record> wrong;
  if (!items && cut.state != State::kNewLine && cut.state != State::kOpenText &&
      BeginList(input_.rest().substr(0, cut.end), cut.state == State::kWhole, wrong)) {
    return wrong;
  }
  if (!items && cut.state == State::kWhole && TakeModel(input_.rest().substr(0, cut.end)))
    return std::nullopt;
  const char next = cut.state == State::kWhole ? NextOnLine(cut.end) : '\n';
  if (next == '\n' || next == '{' || next == '[') return TakeObject(cut);
  const std::string_view rest = RestOfLine(cut.end);
  Record follows = Wrong(absl::StrCat("after the item follows ", Quoted(rest)));
  input_.Take(cut.end + rest.size());
  return follows;
}

// The common case, in one pass: a line with one bare item. Returns nothing if the line is something
// else, or is not completely read yet.
std::optional<Record> JsonReader::TakeLine() {
  if (!item_form_ || list_form_ || !item_form_->wrapper.empty()) return std::nullopt;
  std::string_view line = input_.rest();
  const size_t end = line.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  line = line.substr(0, end);
  if (line.ends_with('\r')) line.remove_suffix(1);
  if (!line.ends_with('}')) return std::nullopt;
  absl::StatusOr<model::Item> item = parser_.ParseItem(line, item_form_->dialect);
  if (!item.ok()) return std::nullopt;
  Record record = Accept(line, *std::move(item));
  input_.Take(end);
  return record;
}

std::optional<Record> JsonReader::InList() {
  const char c = input_.rest()[0];
  if (c == ']') {
    input_.Take(1);
    place_ = after_list_;
    return std::nullopt;
  }
  if (c == ',' && !item_due_) {
    item_due_ = true;
    input_.Take(1);
    return std::nullopt;
  }
  if (!item_due_) return Last(absl::StrCat("a comma is missing before ", Quoted(RestOfLine(0))));
  const JsonCut cut = Cut(/*item=*/false);
  if (cut.state == State::kOpenText) {
    // After this error, opening and closing quotes cannot be told apart.
    ended_ = true;
    Record wrong = Parse(input_.rest().substr(0, cut.end));
    wrong.item = absl::InvalidArgumentError(
        absl::StrCat(wrong.item.status().message(), "; the rest of the file is not read"));
    return wrong;
  }
  item_due_ = false;
  if (c == '{') return TakeObject(cut);
  Record wrong = Wrong(absl::StrCat("the items of a list begin with {, and here is ",
                                    Quoted(input_.rest().substr(0, std::max<size_t>(cut.end, 1)))));
  input_.Take(std::max<size_t>(cut.end, 1));
  return wrong;
}

// Descends to the list and skips everything else.
std::optional<Record> JsonReader::InMembers() {
  const char c = input_.rest()[0];
  if (c == '}' || c == ',') {
    input_.Take(1);
    if (c == ',') return std::nullopt;
    if (depth_ == 0) place_ = Place::kTop;
    if (depth_ > 0) --depth_;
    return std::nullopt;
  }
  const JsonCut quoted = Cut(/*item=*/false);
  if (c != '"' || quoted.state != State::kWhole) return Last("a name in quotes is expected here");
  const std::string name(input_.rest().substr(1, quoted.end - 2));
  input_.Take(quoted.end);
  SkipSpace();
  if (!input_.rest().starts_with(':')) {
    return Last(absl::StrCat("a colon is missing after \"", name, "\""));
  }
  input_.Take(1);
  SkipSpace();
  const std::vector<std::string>& path = list_form_->path;
  if (name == path[depth_] && depth_ + 1 == path.size() && input_.rest().starts_with('[')) {
    EnterList(Place::kMembers);
    return std::nullopt;
  }
  if (name == path[depth_] && depth_ + 1 < path.size() && input_.rest().starts_with('{')) {
    input_.Take(1);
    ++depth_;
    return std::nullopt;
  }
  const JsonCut value = Cut(/*item=*/false);
  if (value.state != State::kWhole) {
    return Last(absl::StrCat("the value of \"", name, "\" does not end"));
  }
  NoteMember(name, input_.rest().substr(0, value.end));
  input_.Take(value.end);
  return std::nullopt;
}

// Checks whether a saved response is complete.
void JsonReader::NoteMember(const std::string& name, std::string_view value) {
  if (value.find('"') == std::string_view::npos) return;  // null or {}.
  if (name == "LastEvaluatedKey" || name == "NextToken") {
    remark_ = absl::StrCat("it has a ", name, ": the scan or query stopped there, and what comes ",
                           "after it is not in the file");
  }
  if (name == "UnprocessedKeys" || name == "UnprocessedItems") {
    remark_ = absl::StrCat("it has ", name, ", which are not imported");
  }
}

void JsonReader::EnterList(Place back) {
  if (back == Place::kTop) list_line_ = input_.line();
  input_.Take(1);
  place_ = Place::kList;
  after_list_ = back;
  item_due_ = true;
}

// If the object holds a list, starts to read it and returns true. Otherwise `wrong` may say why
// not.
bool JsonReader::BeginList(std::string_view object, bool whole, std::optional<Record>& wrong) {
  std::optional<ListForm> form = RecogniseList(object, whole, table_);
  if (!form) return false;
  if (!form->problem.empty()) {
    wrong = Last(form->problem);
    return true;
  }
  list_form_ = std::move(form);
  list_line_ = input_.line();
  place_ = Place::kMembers;
  depth_ = 0;
  input_.Take(1);
  return true;
}

// If the object is a model, consumes it and returns true. A broken one is left to Parse, since its
// list of items could seem to end early.
bool JsonReader::TakeModel(std::string_view object) {
  const std::optional<ModelForm> form = RecogniseModel(object, table_);
  if (!form || FindJsonProblem(object, Dialect::kExact)) return false;
  if (!form->problem.empty()) of_model_.push_back(Wrong(form->problem));
  about_model_ = form->what;
  const char* counted = object.data();
  uint64_t lines = 0;
  for (const std::string_view item : form->items) {
    lines += static_cast<uint64_t>(std::count(counted, item.data(), '\n'));
    counted = item.data();
    of_model_.emplace_back(Parse(item)).line += lines;
  }
  input_.Take(object.size());
  return true;
}

// -------------------------------------------------------------------- objects

// Reads the value that begins here, to its end or to the limit. `item`: the file consists of
// objects.
JsonCut JsonReader::Cut(bool item) {
  while (true) {
    const JsonCut cut = item ? CutItem(input_.rest(), /*last=*/false) : CutJson(input_.rest());
    if (cut.state != State::kGoesOn || input_.rest().size() > kObjectBytes) return cut;
    if (!input_.More()) return item ? CutItem(input_.rest(), /*last=*/true) : cut;
  }
}

// A line inside an object may look like the next item. Treat it so only if the enclosing object is
// broken. Otherwise a part of an item would be imported as an item.
JsonCut JsonReader::LookBeyond(JsonCut new_line) {
  while (true) {
    const std::string_view text = input_.rest().substr(0, kLookBytes);
    const JsonCut cut = CutJson(text);
    if (cut.state == State::kWhole) {
      return FindJsonProblem(text.substr(0, cut.end), Dialect::kExact) ? new_line : cut;
    }
    if (cut.state != State::kGoesOn || text.size() == kLookBytes || !input_.More()) return new_line;
  }
}

// False: nothing comes after it.
bool JsonReader::SkipSpace() {
  do {
    input_.Take(CountSpace(input_.rest()));
  } while (input_.rest().empty() && input_.More());
  return !input_.rest().empty();
}

// Returns the next character of the line that is not a space; '\n' at the end of the line or file.
char JsonReader::NextOnLine(size_t from) {
  while (true) {
    const size_t at = input_.rest().find_first_not_of(" \t\r", from);
    if (at != std::string_view::npos) return input_.rest()[at];
    from = input_.rest().size();
    if (!input_.More()) return '\n';
  }
}

std::string_view JsonReader::RestOfLine(size_t from) {
  while (input_.rest().find('\n', from) == std::string_view::npos &&
         input_.rest().size() - from <= kObjectBytes && input_.More()) {
  }
  const std::string_view rest = input_.rest().substr(from);
  return rest.substr(0, rest.find('\n'));
}

std::optional<Record> JsonReader::TakeObject(JsonCut cut) {
  if (cut.state == State::kGoesOn) {
    if (input_.rest().size() > kObjectBytes) {
      return Last("the object that begins here has over 32 MB, and an item at most 400 KB");
    }
    if (!input_.status().ok()) return Last(std::string(input_.status().message()));
    // A bracket that was never closed takes all that follows with it.
    std::string_view text = input_.rest();
    text = text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
    const std::optional<JsonProblem> problem = FindJsonProblem(text, Dialect::kExact);
    ended_ = true;
    if (problem && text.find('\n', problem->at) != std::string_view::npos) {
      return Wrong(problem->what, text, problem->at);
    }
    return Wrong("the file ends in the middle of the item that begins here: it was cut off");
  }
  Record record = Parse(input_.rest().substr(0, cut.end));
  input_.Take(cut.end);
  return record;
}

Record JsonReader::Parse(std::string_view object) {
  std::optional<ItemForm> form = item_form_;
  if (!form) {
    form = RecogniseItem(object, table_);
    if (form && dialect_) form->dialect = *dialect_;
    if (form) item_form_ = form;
  }
  if ((!form || !form->wrapper.empty()) && FindMember(object, "DeleteRequest")) {
    return Wrong(kDelete);
  }
  if (!form && !FindJsonProblem(object, Dialect::kExact)) {
    if (FindMember(object, "Keys") && FindMember(object, "Metadata")) return Wrong(kIncremental);
    if (std::string advice = AdviceOnOtherForm(object, table_); !advice.empty())
      return Wrong(std::move(advice));
  }
  std::string_view text = object;
  for (const std::string& name : form ? form->wrapper : std::vector<std::string>()) {
    const auto inner = FindMember(text, name);
    if (!inner) {
      if (const auto problem = FindJsonProblem(object, Dialect::kExact)) {
        return Wrong(problem->what, object, problem->at);
      }
      return Wrong(absl::StrCat("there is no \"", name, "\" as in the objects before it"));
    }
    text = *inner;
  }
  absl::StatusOr<model::Item> item =
      parser_.ParseItem(text, form ? form->dialect : dialect_.value_or(Dialect::kExact));
  if (!item.ok()) {
    const size_t at = static_cast<size_t>(text.data() - object.data()) + parser_.problem().at;
    return Wrong(parser_.problem().what, object, at);
  }
  return Accept(object, *std::move(item));
}

// Among plain values, {"N":"7"} may be a map, or a number that was written by mistake like this.
Record JsonReader::Accept(std::string_view text, model::Item item) const {
  // An item of no form lacks its key, which the importer reports.
  const bool plain = item_form_ && !as_it_stands_ && !dialect_ && !typed();
  for (const auto& [name, value] : item) {
    if (!plain || TypedLookalikeIn(value, text).empty()) continue;
    const bool bare = !list_form_ && item_form_->wrapper.empty();
    return Wrong(absl::StrCat("\"", name,
                              "\" looks like DynamoDB's JSON, but the file's first key does not. "
                              "Write all values in that form and add --typed. To store a map, ",
                              bare ? "add --format json" : R"(write {"fastpath:M":{...}})"),
                 text);
  }
  return Record{input_.line(), text.size(), std::move(item)};
}

Record JsonReader::Wrong(std::string what, std::string_view text, size_t at) const {
  const std::string_view before = text.substr(0, at);
  const auto lines = static_cast<uint64_t>(std::count(before.begin(), before.end(), '\n'));
  return Record{input_.line() + lines, text.size(), absl::InvalidArgumentError(what)};
}

Record JsonReader::Last(std::string what) {
  ended_ = true;
  return Wrong(std::move(what));
}

}  // namespace fastpath::client::formats
