// node  := '{' kind (':' field value+)* '}'
// value := word | node | '(' value* ')'        a backslash in a word protects the next character
#include "client/hybrid/postgres/parse_tree.h"

#include <libpq-fe.h>

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

constexpr int kTreeDepthLimit = 2000;

// Empty: the text has ended.
std::string_view TakeTreeWord(std::string_view& in) {
  constexpr std::string_view kEnds = " \n\t(){}";
  in.remove_prefix(std::min(in.find_first_not_of(" \n\t"), in.size()));
  size_t size = 0;
  while (size < in.size() && kEnds.find(in[size]) == kEnds.npos) size += in[size] == '\\' ? 2 : 1;
  const std::string_view word = in.substr(0, std::max<size_t>(size, 1));
  in.remove_prefix(word.size());
  return word;
}

bool TakeParseNode(std::string_view& in, int depth, ParseNode& node) {
  node.kind = TakeTreeWord(in);
  std::string field;
  bool named = false;  // A field's first word is a value, even if it begins with a colon.
  for (std::string_view word = TakeTreeWord(in); word != "}"; word = TakeTreeWord(in)) {
    if (word.empty() || depth > kTreeDepthLimit) return false;
    named = !named && word[0] == ':';
    if (named) {
      field = word.substr(1);
    } else if (word == "{") {
      node.children.emplace_back().field = field;
      if (!TakeParseNode(in, depth + 1, node.children.back())) return false;
    } else if (word != "(" && word != ")") {
      node.words[field].emplace_back(word);
    }
  }
  return true;
}

// Later trees are those of functions that the planner calls.
void KeepFirstTree(void* kept, const pg_result* notice) {
  auto& tree = *static_cast<std::optional<std::string>*>(kept);
  const char* const detail = PQresultErrorField(notice, PG_DIAG_MESSAGE_DETAIL);
  if (!tree && detail != nullptr && std::string_view(detail).starts_with("{QUERY :commandType 1")) {
    tree = detail;
  }
}

}  // namespace

std::vector<int64_t> ParseNode::Numbers(std::string_view name) const {
  std::vector<int64_t> numbers;
  const auto found = words.find(name);
  if (found == words.end()) return numbers;
  for (const std::string& word : found->second) {
    if (int64_t number = 0; absl::SimpleAtoi(word, &number)) numbers.push_back(number);
  }
  return numbers;
}

uint32_t ParseNode::Id(std::string_view name) const {
  const std::vector<int64_t> numbers = Numbers(name);
  return numbers.empty() ? 0 : static_cast<uint32_t>(numbers[0]);
}

bool ParseNode::IsTrue(std::string_view name) const {
  const auto found = words.find(name);
  return found != words.end() && found->second[0] == "true";
}

std::optional<ParseNode> DecodeParseTree(std::string_view text) {
  ParseNode root;
  if (TakeTreeWord(text) != "{" || !TakeParseNode(text, 0, root)) return std::nullopt;
  return root;
}

absl::StatusOr<ParseTree> ReadParseTree(Postgres& postgres, const std::string& select) {
  std::string sql = absl::StrCat(
      "SET LOCAL client_min_messages = log; SET LOCAL debug_pretty_print = off; "
      "SET LOCAL debug_print_parse = on; ",
      select, "\nLIMIT 0");
  std::optional<std::string> text;
  const PQnoticeReceiver usual = PQsetNoticeReceiver(postgres.raw(), KeepFirstTree, &text);
  const absl::Status status = postgres.Query(sql, "analyse a query").status();
  PQsetNoticeReceiver(postgres.raw(), usual, nullptr);
  if (!status.ok()) return status;
  std::optional<ParseNode> root = DecodeParseTree(text.value_or(""));
  if (!root) return absl::FailedPreconditionError("debug_print_parse gives no readable tree");
  return ParseTree{std::move(sql), *std::move(root)};
}

}  // namespace fastpath::hybrid
