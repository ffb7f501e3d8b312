// `fastpath import`: items from files into a table.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/common/formats/csv_reader.h"
#include "client/common/formats/input.h"
#include "client/common/formats/json_cut.h"
#include "client/common/formats/json_reader.h"
#include "client/common/formats/spelling.h"
#include "client/tools/backup/cipher.h"
#include "client/tools/backup/export_listing.h"
#include "client/tools/backup/parallel.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/import/files.h"
#include "client/tools/cli/import/importer.h"
#include "client/tools/cli/import/totals.h"
#include "partition/model/codec.h"
#include "partition/model/key_schema.h"

namespace fastpath::client::cli {
namespace {

struct ImportArguments {
  std::string table;
  std::vector<std::string> files = {"-"};
  std::string format = "auto";
  std::string encoding;
  std::vector<std::string> types;
  std::string decimal;
  std::string totals;  // "keep" or "skip". Empty: a row of totals is refused.
  Importer::Options options;
};

constexpr int kFirstLines = 10;
constexpr size_t kFootnoteRowsLimit = 20;  // Below a row of totals.
constexpr size_t kRememberedKeys = 1u << 17;

bool IsHeaderWith(const std::string& line, const std::string& key) {
  for (const absl::string_view cell : absl::StrSplit(line, absl::ByAnyChar(",;\t\r\""))) {
    std::string name(cell);
    formats::TakeTypeOfHeading(name);
    if (formats::AreAlike(name, key)) return true;
  }
  return false;
}

// Decides between JSON and CSV. JSON begins with a bracket, possibly after stray lines.
bool IsJson(formats::Input& input, const std::string& path, const std::string& key) {
  while (formats::CountSpace(input.rest()) == input.rest().size() && input.More()) {
  }
  std::string_view text = input.rest();
  if (formats::CountSpace(text) == text.size()) return true;
  const std::string name =
      absl::EndsWithIgnoreCase(path, ".gz") ? path.substr(0, path.size() - 3) : path;
  const bool table =
      absl::EndsWithIgnoreCase(name, ".csv") || absl::EndsWithIgnoreCase(name, ".tsv");
  for (int line = 0; line < (table ? 1 : kFirstLines) && !text.empty(); ++line) {
    text.remove_prefix(formats::CountSpace(text));
    if (text.starts_with('{') || text.starts_with('[')) return true;
    const std::string stray(text.substr(0, text.find('\n')));
    if (!absl::StrContains(stray, '{') && IsHeaderWith(stray, key)) return false;
    text.remove_prefix(stray.size());
  }
  return false;
}

// Estimates the part of the file that holds the records so far. The input has read ahead of them.
uint64_t FileBytesOfRecords(const formats::Input& input, uint64_t text_bytes) {
  const auto text = static_cast<double>(text_bytes);
  const double share = text / std::max(1.0, text + static_cast<double>(input.rest().size()));
  return static_cast<uint64_t>(share * static_cast<double>(input.bytes_read()));
}

class Import {
 public:
  Import(Context& context, const ImportArguments& arguments,
         std::map<std::string, formats::CellType> types, const api::Table& table, ImportFiles files)
      : context_(context),
        arguments_(arguments),
        types_(std::move(types)),
        table_(table),
        files_(std::move(files)),
        importer_(context, arguments.options, table, TotalBytes(files_)) {}

  Exit Run() {
    for (const std::string& remark : files_.remarks) importer_.Remark(remark);
    const std::vector<ImportFile>& all = files_.list;
    const auto read = [&](size_t i, const Opened& input) {
      importer_.SetFile(all[i].path.string() == "-" ? "" : all[i].path.string());
      Read(all[i], input);
      return importer_.stopping() ? absl::CancelledError() : absl::OkStatus();
    };
    // Objects are opened ahead. Local files are not, since opening a pipe may block.
    const bool remote = !all.empty() && std::ranges::all_of(all, IsRemote);
    backup::FetchInOrder(
        remote ? all[0].path : backup::Location(), all.size(),
        [&](size_t i) { return Open(all[i]); }, read,
        [&](size_t i) { return all[i].bytes.value_or(0); })
        .IgnoreError();
    return importer_.Finish();
  }

 private:
  using Opened = absl::StatusOr<std::unique_ptr<formats::Input>>;

  static bool IsRemote(const ImportFile& file) { return backup::IsS3Name(file.path.string()); }

  // Returns 0 unless the sizes of all files are known.
  static uint64_t TotalBytes(const ImportFiles& files) {
    uint64_t total = 0;
    for (const ImportFile& file : files.list) {
      if (!file.bytes) return 0;
      total += *file.bytes;
    }
    return total;
  }

  std::unique_ptr<formats::Reader> ReaderOf(const ImportFile& file, formats::Input& input) {
    const bool json = arguments_.format == "json" ||
                      (arguments_.format == "auto" &&
                       IsJson(input, file.path.string(), table_.partition_key().name()));
    if (!json) {
      static const std::map<std::string, formats::Decimal> kDecimals = {
          {"", formats::Decimal::kUnknown},
          {"point", formats::Decimal::kPoint},
          {"comma", formats::Decimal::kComma}};
      return std::make_unique<formats::CsvReader>(input, table_, types_,
                                                  kDecimals.at(arguments_.decimal));
    }
    if (files_.list.size() == 1 && !(types_.empty() && arguments_.decimal.empty())) {
      importer_.Fail(
          1, "--types and --decimal are for CSV, and this is JSON, which has its own types");
      return nullptr;
    }
    return std::make_unique<formats::JsonReader>(
        input, table_, context_.typed ? std::optional(Dialect::kTyped) : std::nullopt,
        arguments_.format == "json");
  }

  // The many files of an export are all alike.
  void TellAbout(const formats::Reader& reader) {
    const std::string about = reader.About();
    if (about != about_) importer_.Remark(about);
    about_ = about;
    for (const std::string& note : reader.Notes()) importer_.Remark(note);
  }

  // The warning comes once. Only some keys are remembered, so a rare repeat may go unnoticed.
  void WarnOfRepeatedKey(uint64_t line, const Item& item) {
    std::string key;
    for (const api::KeyAttribute* attribute : model::KeySchema(table_).All()) {
      const Value* value = item.Find(attribute->name());
      if (value == nullptr || warned_of_repeat_) return;
      model::EncodeValue(key, *value);
    }
    const size_t hash = std::hash<std::string>()(key);
    warned_of_repeat_ = std::exchange(key_hashes_[hash % key_hashes_.size()], hash) == hash;
    if (warned_of_repeat_) {
      importer_.Warn(line,
                     "an earlier item has the same key, so only the last one of them is kept");
    }
  }

  void ImportHeld() {
    summary_lines_.clear();
    for (formats::Record& record : std::exchange(held_, {})) {
      if (importer_.stopping()) return;
      if (record.item.ok()) WarnOfRepeatedKey(record.line, *record.item);
      importer_.Import(std::move(record));
    }
  }

  // A row that has the sums so far waits until it is known whether it is the last.
  void Take(formats::Record record, TotalsWatch* totals) {
    using enum TotalsWatch::Kind;
    const auto subtotal = totals != nullptr ? totals->SubtotalledColumn() : std::nullopt;
    const TotalsWatch::Kind kind = totals != nullptr ? totals->See(record) : kFootnote;
    if (kind == kCounted && totals->AtLabelledFirstRow())
      return first_.push_back(std::move(record));
    if (subtotal && kind == kCounted) SettleTotals(subtotal);
    if (kind == kSummary && !held_.empty() && held_.size() <= kFootnoteRowsLimit)
      summary_lines_.insert(record.line);
    if (kind == kCounted || held_.size() > kFootnoteRowsLimit) ImportHeld();
    const bool waits = kind == kCounted ? totals->TotalledColumn().has_value() : !held_.empty();
    held_.push_back(std::move(record));
    if (!waits) ImportHeld();
  }

  void SettleTotals(const std::optional<std::string>& column, const char* side = "above") {
    if (held_.empty()) return;
    const uint64_t line = held_.front().line;
    held_.erase(held_.begin());
    std::erase_if(held_,
                  [&](const formats::Record& row) { return summary_lines_.contains(row.line); });
    if (arguments_.totals == "skip") {
      importer_.Remark(absl::StrCat("line ", line, " has the totals, and is left out"));
      for (const uint64_t summary : summary_lines_)
        importer_.Remark(absl::StrCat("line ", summary, " is a summary too, and is left out"));
    } else {
      importer_.Fail(
          line, absl::StrCat("this row seems only to total the rows ", side, ": its \"",
                             column.value_or(""),
                             "\" is their sum. It was not imported. Add --totals skip, or --totals "
                             "keep if it is an item"));
    }
    ImportHeld();
  }

  // A local file may be a pipe or standard input, which a store does not wait for.
  Opened Open(const ImportFile& file) const {
    return IsRemote(file) || file.bytes
               ? backup::OpenText(file.path, arguments_.encoding)
               : formats::Input::Open(file.path.string(), arguments_.encoding);
  }

  void Read(const ImportFile& file, const Opened& input) {
    if (absl::IsUnavailable(input.status())) return importer_.FailToRead(1, input.status());
    if (!input.ok()) {
      const bool explained = IsRemote(file) || backup::IsKeyRefusal(input.status()) ||
                             absl::IsDataLoss(input.status());
      return importer_.Fail(
          1, explained ? std::string(input.status().message()) : "it cannot be read");
    }
    const std::unique_ptr<formats::Reader> reader = ReaderOf(file, **input);
    if (reader == nullptr) return;
    TotalsWatch totals(table_);
    uint64_t records = 0;
    uint64_t text_bytes = 0;
    while (!importer_.stopping()) {
      std::optional<formats::Record> record = reader->Next();
      if (absl::IsUnavailable((*input)->status()))
        return importer_.FailToRead((*input)->line(), (*input)->status());
      if (!record) break;
      if (records++ == 0) TellAbout(*reader);
      text_bytes += record->bytes;
      Take(*std::move(record),
           reader->tabular() && arguments_.totals != "keep" ? &totals : nullptr);
      importer_.ShowProgress(bytes_ + FileBytesOfRecords(**input, text_bytes));
    }
    bytes_ += (*input)->bytes_read();
    if (!importer_.stopping()) SettleTotals(totals.TotalledColumn());
    held_ = std::exchange(first_, {});
    if (const auto column = totals.ColumnTotalledFirst(); column && !importer_.stopping())
      SettleTotals(column, "below");
    ImportHeld();
    if (importer_.stopping()) return;
    importer_.Remark(reader->Remark());
    const absl::Status whole = backup::CheckItemCount(file.items, records);
    if (!whole.ok()) importer_.Fail((*input)->line(), std::string(whole.message()));
  }

  Context& context_;
  const ImportArguments& arguments_;
  const std::map<std::string, formats::CellType> types_;
  const api::Table& table_;
  const ImportFiles files_;
  Importer importer_;
  std::vector<formats::Record> held_;   // A row that may be the totals, and those after it.
  std::set<uint64_t> summary_lines_;    // Those of them that go with the totals.
  std::vector<formats::Record> first_;  // A first row that may total the rest waits for the end.
  bool warned_of_repeat_ = false;
  std::vector<size_t> key_hashes_ = std::vector<size_t>(kRememberedKeys);
  std::string about_;   // Describes the format that was recognised last.
  uint64_t bytes_ = 0;  // Total size of the finished files.
};

Exit Run(Context& context, const ImportArguments& arguments) {
  auto types = formats::ParseTypes(arguments.types);
  if (!types.ok()) {
    PrintError(absl::StrCat("--types: ", types.status().message()));
    return kUsage;
  }
  if (!formats::Decoder::Known(arguments.encoding)) {
    PrintError(absl::StrCat("--encoding: \"", arguments.encoding, "\" is not known"));
    return kUsage;
  }
  Exit exit = kOk;
  context.background = true;
  const std::optional<api::Table> table = Describe(context, arguments.table, exit);
  if (!table && context.reported && context.reported->code == api::TABLE_NOT_FOUND) {
    PrintNote("import needs the table. Make it with `fastpath table create`; --like copies keys");
  }
  if (!table) return exit;
  auto files = FindFiles(context, arguments.files);
  if (!files.ok()) {
    PrintError(std::string(files.status().message()));
    return absl::IsUnavailable(files.status()) ? kUnreachable : kRefused;
  }
  return Import(context, arguments, *std::move(types), *table, *std::move(files)).Run();
}

constexpr char kFooter[] =
    R"help(An item replaces the table's whole item with the same key. Other items stay.
The table must exist. This copies the keys and indexes from another cluster:
  fastpath --profile=prod table describe orders |
    fastpath --profile=dev table create orders --like -

These formats are recognised automatically:
  JSON       one object per line, objects over several lines, or a list of them
  DynamoDB   its JSON ({"id":{"S":"a"}}), an export to S3 (its folder), the output of
             `aws dynamodb scan`, a file for `aws dynamodb batch-write-item`,
             a model of NoSQL Workbench
  tables     CSV or TSV whose header names the table's key; also with semicolons.
             An empty cell is an attribute that the item does not have.
Files may be compressed by gzip. They are UTF-8, unless a byte order mark or --encoding
says otherwise.

Columns in which all cells are numbers, or true and false, are read as such, unless
--types says otherwise. Cells with leading zeros are texts. The types are printed.
Maps and lists stay texts, unless their column is named: --types address:JSON.
Cells with DynamoDB's JSON, as from AWS's console, become their values.
Repeated headers, and row numbers in a first column without a name, are left out.
A heading may have the type too, as in zip:S. `export` writes such headings.
A column "User ID" is taken for the key user_id, if no other column can be meant.
A last row of CSV that only totals the others is refused, unless --totals decides.)help";

}  // namespace

void AddImport(CLI::App& app, Context& context, Exit& exit) {
  auto arguments = std::make_shared<ImportArguments>();
  CLI::App* command =
      app.add_subcommand("import", "Put items from JSON, CSV or DynamoDB's exports into a table");
  command->add_option("table", arguments->table, "The table")->required();
  command
      ->add_option("file", arguments->files,
                   "Files or folders, also s3://BUCKET/KEY; - for standard input")
      ->capture_default_str();
  command
      ->add_option("--format", arguments->format,
                   "json: every object is an item as it stands; csv: a table; auto: recognise it")
      ->transform(CLI::IsMember({"auto", "json", "csv"}, CLI::ignore_case))
      ->capture_default_str();
  command
      ->add_option("--types", arguments->types,
                   "Types of CSV columns: COLUMN:TYPE,..., each S, N, B, BOOL, JSON or ANY")
      ->delimiter(',')
      ->allow_extra_args(false);
  command->add_option("--decimal", arguments->decimal, "Decimal separator in CSV: point or comma")
      ->transform(CLI::IsMember({"point", "comma"}, CLI::ignore_case));
  command
      ->add_option("--totals", arguments->totals,
                   "For a last row that totals the others: skip or keep")
      ->transform(CLI::IsMember({"skip", "keep"}, CLI::ignore_case));
  command->add_option("--encoding", arguments->encoding,
                      "Text encoding, such as windows-1252 (default: the file's mark, or UTF-8)");
  command->add_flag("--continue-on-error", arguments->options.continue_on_error,
                    "Report an item that fails, and go on");
  command->add_flag("--quiet", arguments->options.quiet, "No progress, no summary");
  command->add_option("--in-flight", arguments->options.in_flight, "Number of concurrent writes")
      ->check(CLI::Range(1, 4096))
      ->capture_default_str();
  command->footer(kFooter);
  command->callback([&, arguments] { exit = Run(context, *arguments); });
}

}  // namespace fastpath::client::cli
