// item batch-get, batch-write: one call for many items, a line each.
#include <algorithm>
#include <memory>
#include <sstream>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/common/formats/spelling.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/key_text.h"
#include "client/tools/cli/surprises.h"

namespace fastpath::client::cli {
namespace {

struct BatchArguments {
  std::string lines = "-";
  bool eventual = false;
  bool capacity = false;
};

// Cuts the first word off, and the blanks after it.
std::string TakeWord(std::string_view& line) {
  const size_t end = std::min({line.find_first_of(" \t"), line.find("\u00a0"), line.size()});
  std::string word(line.substr(0, end));
  line = formats::WithoutBlanks(line.substr(end));
  return word;
}

struct BatchLine {
  size_t number = 0;
  std::string as_given;

  std::string_view text() const { return formats::WithoutBlanks(as_given); }
};

// Leaves out blank lines and comments.
std::optional<std::vector<BatchLine>> ReadLines(const BatchArguments& arguments) {
  const std::optional<std::string> text = ReadArgument(arguments.lines);
  if (!text) return std::nullopt;
  const char end = text->find('\n') == std::string::npos ? '\r' : '\n';
  std::vector<BatchLine> lines;
  std::istringstream stream(*text);
  for (BatchLine line{.number = 1}; std::getline(stream, line.as_given, end); ++line.number) {
    if (!line.text().empty() && !formats::IsComment(line.text())) lines.push_back(line);
  }
  return lines;
}

void PrintWhy(const char* what, const BatchLine& line, const Failure& why) {
  PrintError(absl::StrCat(what, ": ", api::Code_Name(why.code), why.message.empty() ? "" : ": ",
                          why.message, ": ", std::string(line.text())));
}

Exit WrongLine(const BatchLine& line, Exit exit) {
  PrintError(absl::StrCat("stopped at line ", line.number,
                          "; nothing was sent: ", std::string(line.text())));
  return exit;
}

// A second word may be a sort key or a comment, so it is not taken for a part of a bare string.
std::optional<Key> KeyOfLine(Context& context, const std::string& table, std::string_view rest,
                             Exit& exit) {
  const std::string text(rest);
  if (IsQuotedOrBracketed(text) || TakeWord(rest) == text)
    return ParseKey(context, table, text, exit);
  PrintError("a key with blanks needs JSON's quotes, and a key with a sort key a JSON list");
  exit = kRefused;
  return std::nullopt;
}

// Each line is "TABLE KEY". Prints the items found. Lines that were not read go to stderr.
Exit BatchGet(Context& context, const BatchArguments& arguments) {
  const auto lines = ReadLines(arguments);
  if (!lines) return kRefused;
  std::vector<Key> keys;
  Exit exit = kOk;
  for (const BatchLine& line : *lines) {
    std::string_view rest = line.text();
    const std::string table = TakeWord(rest);
    std::optional<Key> key = KeyOfLine(context, table, rest, exit);
    if (!key) return WrongLine(line, exit);
    keys.push_back(*std::move(key));
  }
  if (keys.empty()) return kOk;
  const Result<BatchGetAnswer> got = context.client()
                                         .BatchGet(keys, GetOptions()
                                                             .Eventual(arguments.eventual)
                                                             .Fresh(context.fresh)
                                                             .ReturnCapacity(arguments.capacity))
                                         .Wait();
  if (!got.ok()) return Report(context, got.failure());
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!got->items[i].item) continue;
    JsonWriter json;
    json.BeginObject().Name("table").String(keys[i].table).Name("item");
    PrintLine(json.Item(*got->items[i].item, context.output_dialect()).EndObject().text());
  }
  for (const BatchLeft& left : got->unprocessed) {
    PrintWhy("unprocessed", (*lines)[left.index], left.why);
  }
  PrintCapacity(got->capacity, "read");
  return got->unprocessed.empty() ? kOk : kRefused;
}

bool AddBatchWrite(Context& context, std::string_view rest, WriteBatch& batch, Exit& exit) {
  const std::string what = absl::AsciiStrToLower(TakeWord(rest));
  const std::string table = TakeWord(rest);
  exit = kRefused;
  if (what == "delete") {
    std::optional<Key> key = KeyOfLine(context, table, rest, exit);
    if (!key) return false;
    batch.Delete(*std::move(key));
    return true;
  }
  if (what != "put") {
    PrintError(R"(neither "put TABLE ITEM" nor "delete TABLE KEY")");
    return false;
  }
  formats::JsonParser parser;
  absl::StatusOr<Item> item = parser.ParseItem(rest, context.dialect());
  if (!item.ok()) {
    PrintError(std::string(item.status().message()));
    return false;
  }
  if (!Passes(CheckNotTyped(context, "the item", *item, rest))) return false;
  if (const Exit expiry = CheckExpiry(context, table, *item); expiry != kOk) {
    exit = expiry;
    return false;
  }
  batch.Put(table, *std::move(item));
  return true;
}

// Prints the unprocessed lines, so that they can be retried. The reason goes to stderr.
Exit BatchWrite(Context& context, const BatchArguments& arguments) {
  const auto lines = ReadLines(arguments);
  if (!lines) return kRefused;
  WriteBatch batch;
  Exit exit = kOk;
  for (const BatchLine& line : *lines) {
    if (!AddBatchWrite(context, line.text(), batch, exit)) return WrongLine(line, exit);
  }
  const Result<BatchWriteAnswer> written =
      context.client()
          .BatchWrite(batch, BatchWriteOptions().ReturnCapacity(arguments.capacity))
          .Wait();
  if (!written.ok()) {
    // No line was processed. With --json, that has been printed already.
    if (written.refused() && !context.json) {
      for (const BatchLine& line : *lines) PrintLine(line.as_given);
    }
    return Report(context, written.failure());
  }
  for (const BatchLeft& left : written->unprocessed) {
    PrintLine((*lines)[left.index].as_given);
    PrintWhy("unprocessed", (*lines)[left.index], left.why);
  }
  for (const BatchLeft& left : written->unknown) {
    PrintWhy("unknown", (*lines)[left.index], left.why);
  }
  PrintCapacity(written->capacity, "write");
  if (!written->unknown.empty()) return kUnknown;
  return written->unprocessed.empty() ? kOk : kRefused;
}

}  // namespace

void AddBatchCommands(CLI::App& item, Context& context, Exit& exit) {
  auto get = std::make_shared<BatchArguments>();
  CLI::App* command = item.add_subcommand("batch-get", "Read up to 100 items in one call");
  command->add_option("lines", get->lines, "Lines \"TABLE KEY\"; @FILE, or - for standard input")
      ->capture_default_str();
  AddFresh(*command, context);
  command->add_flag("--eventual", get->eventual,
                    "Read from any replica; the data may be slightly old");
  command->add_flag("--capacity", get->capacity, kCapacityHelp);
  command->callback([&, get] { exit = BatchGet(context, *get); });

  auto write = std::make_shared<BatchArguments>();
  command = item.add_subcommand("batch-write", "Put and delete up to 25 items in one call");
  command
      ->add_option("lines", write->lines,
                   "Lines \"put TABLE ITEM\", \"delete TABLE KEY\"; @FILE, or - for standard input")
      ->capture_default_str();
  command->add_flag("--capacity", write->capacity, kCapacityHelp);
  command->callback([&, write] { exit = BatchWrite(context, *write); });
}

}  // namespace fastpath::client::cli
