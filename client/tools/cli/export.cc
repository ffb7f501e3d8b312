// `fastpath export`: a table's items as JSON lines, group by group or from its archive.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/common/formats/encoded_json.h"
#include "client/internal/walk/blocking_walk.h"
#include "client/internal/walk/encoded_export.h"
#include "client/tools/backup/archive/past.h"
#include "client/tools/backup/store.h"
#include "client/tools/cli/backup/commands.h"
#include "client/tools/cli/backup/parts.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/item_output.h"
#include "client/tools/cli/progress.h"
#include "client/tools/cli/storage.h"
#include "partition/model/codec.h"
#include "partition/model/printable.h"

namespace fastpath::client::cli {
namespace {

struct ExportArguments {
  std::string table;
  std::string file = "-";
  std::string format;  // Empty until the file's name has chosen it.
  bool quiet = false;
  bool overwrite = false;
  BackupArguments archive;         // Its `path`, `at` and `cluster`.
  std::optional<ChosenPast> past;  // Nothing: the present is exported.
};

struct ExportOutput {
  std::function<absl::Status(std::string_view)> write;
  std::function<absl::Status()> finish;  // Only called if all items were written.
  bool terminal = false;
};

// A process makes one export, so one buffer is enough. It outlives the standard output.
ExportOutput OutputTo(std::FILE* file) {
  static char buffer[256u << 10];
  if (!IsTerminal(fileno(file))) std::setvbuf(file, buffer, _IOFBF, sizeof buffer);
  const auto status = [](bool done) {
    return done ? absl::OkStatus() : absl::InternalError("writing failed");
  };
  return {[=](std::string_view line) {
            return status(std::fwrite(line.data(), 1, line.size(), file) == line.size());
          },
          [=] { return status(std::fflush(file) == 0); }, IsTerminal(fileno(file))};
}

class Exporter {
 public:
  Exporter(Context& context, const ExportArguments& arguments, ExportOutput out)
      : context_(context),
        arguments_(arguments),
        out_(std::move(out)),
        progress_(absl::StrCat("exporting ", arguments.table), 0, arguments.quiet) {}

  Exit Run() {
    Exit exit = kOk;
    if (!arguments_.past) {
      const std::optional<api::Table> table = Describe(context_, arguments_.table, exit);
      if (!table) return exit;
      if (arguments_.format == "csv") {
        csv_.emplace(*table, ItemColumns(*table, nullptr, {}),
                     [this](std::string line) { return WriteLine(line); });
      }
    }
    if (exit = arguments_.past ? WritePast(*arguments_.past) : WritePages(); exit != kOk)
      return exit;
    progress_.Clear();
    absl::Status whole = csv_ ? csv_->Finish() : absl::OkStatus();
    if (whole.ok()) whole = out_.finish();
    if (!whole.ok()) return WriteFailed(whole);
    if (!arguments_.quiet) {
      PrintNote(absl::StrCat("exported ", Thousands(items_), " items of ", arguments_.table));
    }
    return kOk;
  }

 private:
  Exit WritePages() {
    BlockingWalk walk(context_.client());
    while (const std::optional<WalkStep> step = walk.Next()) {
      const Result<EncodedPage> page = ReadPage(*step);
      if (!walk.Advance(*step, page)) continue;
      for (const std::string& item : page->items) {
        if (Exit exit = WriteEncoded(item); exit != kOk) return exit;
      }
      progress_.Show(items_, bytes_);
    }
    if (!walk.failure()) return kOk;
    progress_.Clear();
    return Report(context_, *walk.failure());
  }

  Exit WritePast(const ChosenPast& past) {
    Exit exit = kOk;
    const auto write = [&](const std::string& encoded) {
      if (exit = WriteEncoded(encoded); exit != kOk) return absl::CancelledError();
      progress_.Show(items_, bytes_);
      return absl::OkStatus();
    };
    const absl::Status read = backup::ReadItemsAt(past.archives.front(), past.at_s, write,
                                                  {.remark = PrintBackupWarning});
    return exit != kOk || read.ok() ? exit : WriteFailed(read);
  }

  // A small budget may need longer than one timeout to repay a page.
  Result<EncodedPage> ReadPage(const WalkStep& step) {
    while (true) {
      Result<EncodedPage> page = ExportEncoded(context_.client(), arguments_.table,
                                               step.range.group, step.after, WalkOptions())
                                     .Wait();
      if (!page.failure().throttled) return page;
    }
  }

  // Most items become JSON without being decoded.
  Exit WriteEncoded(std::string_view encoded) {
    line_.clear();
    const auto append = context_.typed ? formats::AppendItem : formats::AppendExactItem;
    if (!csv_ && append(line_, encoded)) return CountItem(WriteLine(line_));
    const absl::StatusOr<Item> item = model::DecodeItem(encoded);
    return item.ok() ? WriteItem(*item) : WriteFailed(item.status());
  }

  Exit WriteItem(const Item& item) {
    std::string line = csv_ ? "" : JsonWriter().Item(item, context_.dialect()).Take();
    return CountItem(csv_ ? csv_->Add(item) : WriteLine(line));
  }

  Exit CountItem(const absl::Status& written) {
    if (!written.ok()) return WriteFailed(written);
    ++items_;
    return kOk;
  }

  absl::Status WriteLine(std::string& line) {
    if (out_.terminal) line = model::Printable(line);
    line += '\n';
    bytes_ += line.size();
    return out_.write(line);
  }

  Exit WriteFailed(const absl::Status& why) {
    progress_.Clear();
    return BackupFailed(why);
  }

  Context& context_;
  const ExportArguments& arguments_;
  const ExportOutput out_;
  Progress progress_;
  std::optional<CsvOutput> csv_;
  std::string line_;  // It is kept for its memory.
  uint64_t items_ = 0;
  uint64_t bytes_ = 0;
};

// Any file with content may be the only copy of something. A pipe or a device has none.
Exit CheckNothingIsLost(const ExportArguments& arguments, const backup::Location& file) {
  if (arguments.overwrite) return kOk;
  const absl::StatusOr<backup::FolderEntry> there = file.store()->Stat(file.name());
  if (absl::IsNotFound(there.status())) return kOk;
  if (!there.ok()) {
    const Exit exit = BackupFailed(there.status());
    if (exit == kRefused) PrintNote("with --overwrite, export need not look for an older file");
    return exit;
  }
  if (there->kind != backup::FolderEntry::kFile || there->bytes == 0) return kOk;
  PrintError(absl::StrCat("nothing was done: ", arguments.file,
                          " exists. Name another file, or add --overwrite"));
  return kRefused;
}

// The object appears only once it is whole.
Exit ExportToObject(Context& context, const ExportArguments& arguments) {
  const absl::StatusOr<backup::Location> object = Locate(context, arguments.file);
  if (!object.ok()) return BackupFailed(object.status());
  if (arguments.file.ends_with('/') ||
      arguments.file.find('/', backup::kS3Scheme.size()) == std::string::npos) {
    PrintError("--format json writes one object: name it, as in s3://BUCKET/items.json");
    return kUsage;
  }
  if (const Exit exit = CheckNothingIsLost(arguments, *object); exit != kOk) return exit;
  const std::unique_ptr<backup::WriteBatch> batch =
      object->store()->NewBatch(object->parent().name());
  const auto sink = batch->Create(object->name());
  if (!sink.ok()) return BackupFailed(sink.status());
  const auto write = [&](std::string_view line) {
    absl::Status status = (*sink)->Write(line);
    if (!absl::IsFailedPrecondition(status)) return status;
    return absl::FailedPreconditionError(
        absl::StrCat(status.message(), ". --format dynamodb takes a table of any size"));
  };
  const auto finish = [&] {
    const absl::Status closed = (*sink)->Close();
    return closed.ok() ? batch->Sync() : closed;
  };
  return Exporter(context, arguments, {write, finish}).Run();
}

Exit ChooseExportedPast(const Context& context, ExportArguments& arguments) {
  const auto location = LocateBackups(context, arguments.archive.path);
  if (!location.ok()) return BackupFailed(location.status());
  arguments.archive.location = *location;
  arguments.archive.tables = {arguments.table};
  Exit exit = kOk;
  arguments.past = ChoosePast(arguments.archive, exit);
  return exit;
}

// A file's name must not promise a format that it does not get.
Exit ChooseExportFormat(ExportArguments& arguments) {
  const auto named = [&](const char* suffix) {
    return absl::EndsWithIgnoreCase(arguments.file, suffix);
  };
  if (arguments.format.empty()) arguments.format = named(".csv") ? "csv" : "json";
  if (arguments.format == "dynamodb") return kOk;
  for (const char* suffix :
       {".tsv", ".xls", ".xlsx", ".parquet", ".gz", ".zip", ".zst", ".xz", ".bz2"}) {
    if (!named(suffix)) continue;
    PrintError(absl::StrCat(
        "export writes no ", suffix,
        " files. Name a .json or .csv file, or pipe its output into a program such as gzip"));
    return kUsage;
  }
  return kOk;
}

// It follows no link that has this name. It has the permissions of the file that it will replace.
std::FILE* CreateReplacement(const std::string& path, const std::filesystem::path& target) {
  struct stat old {};
  const bool replaces = stat(target.c_str(), &old) == 0;
  unlink(path.c_str());
  const int fd =
      open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, replaces ? 0600 : 0666);
  if (fd < 0) return nullptr;
  if (replaces) fchmod(fd, old.st_mode & 0777);
  return fdopen(fd, "wb");
}

Exit Export(Context& context, const ExportArguments& arguments) {
  if (arguments.format == "dynamodb") {
    return ExportAsDynamoDb(context, arguments.table, arguments.file, arguments.quiet,
                            arguments.past);
  }
  if (arguments.format == "csv" && arguments.past) {
    PrintError("--format csv cannot be combined with --at");
    return kUsage;
  }
  if (backup::IsS3Name(arguments.file)) return ExportToObject(context, arguments);
  if (const absl::Status known = backup::CheckScheme(arguments.file); !known.ok())
    return BackupFailed(known);
  if (arguments.file == "-") return Exporter(context, arguments, OutputTo(stdout)).Run();
  const absl::StatusOr<backup::Location> location = Locate(context, arguments.file);
  if (!location.ok()) return BackupFailed(location.status());
  if (const Exit exit = CheckNothingIsLost(arguments, *location); exit != kOk) return exit;
  if (!arguments.past)
    context.client();  // It may end the process, which must leave no file behind.
  // A file gets its name once it is whole: one that fails must not cost the last export.
  std::error_code none;
  std::filesystem::path target = arguments.file;
  const auto there = std::filesystem::status(target, none);
  if (is_regular_file(there)) target = std::filesystem::canonical(target, none);
  const bool named = !exists(there) || is_regular_file(there);  // No pipe, no device.
  // A user's file may end with ".new".
  const std::string path = named ? target.string() + ".fastpath-new" : target.string();
  std::FILE* file = named ? CreateReplacement(path, target) : std::fopen(path.c_str(), "wb");
  if (file == nullptr) {
    PrintError(absl::StrCat("cannot write ", path));
    return kRefused;
  }
  Exit exit = Exporter(context, arguments, OutputTo(file)).Run();
  bool written = !named || exit != kOk || fsync(fileno(file)) == 0;
  written = std::fclose(file) == 0 && written;
  if (named && written && exit == kOk) written = std::rename(path.c_str(), target.c_str()) == 0;
  if (!written && exit == kOk) {
    PrintError(absl::StrCat("writing ", arguments.file, " failed"));
    exit = kRefused;
  }
  if (named && exit != kOk) std::remove(path.c_str());
  return exit;
}

}  // namespace

void AddExport(CLI::App& app, Context& context, Exit& exit) {
  auto arguments = std::make_shared<ExportArguments>();
  CLI::App* command = app.add_subcommand(
      "export", "Write a table's items as JSON lines, CSV, or DynamoDB's export");
  command->add_option("table", arguments->table, "The table")->required();
  command
      ->add_option("file", arguments->file,
                   "A new file, or a folder; also s3://BUCKET/KEY; - for standard output")
      ->capture_default_str();
  command
      ->add_option(
          "--format", arguments->format,
          "json or csv: one file; dynamodb: a folder as from an export to S3, of one moment "
          "(default: csv for FILE.csv, otherwise json)")
      ->transform(CLI::IsMember({"json", "csv", "dynamodb"}, CLI::ignore_case));
  command->add_flag("--quiet", arguments->quiet, "No progress, no summary");
  command->add_flag("--overwrite", arguments->overwrite,
                    "Replace an existing file, whatever it holds, once the export is whole");
  AddTimeOptions(*command, arguments->archive);
  CLI::Option* archive =
      command
          ->add_option("--archive", arguments->archive.path, "For --at: the nodes' backup.folder")
          ->option_text("FOLDER")
          ->needs("--at");
  command->get_option("--at")->needs(archive);
  command->footer(
      "`import` reads each format back exactly. Sets and bytes are written as marks, such as\n"
      "{\"fastpath:SS\":[\"a\"]}. With --typed, items are DynamoDB's JSON.\n"
      "In CSV, a heading gets a type where the cells leave doubt, as in zip:S. A string that a\n"
      "spreadsheet would run as a formula gets an apostrophe in front, which `import` removes.");
  command->callback([&, arguments] {
    exit = ChooseExportFormat(*arguments);
    if (exit == kOk && !arguments->archive.at.empty())
      exit = ChooseExportedPast(context, *arguments);
    if (exit == kOk) exit = Export(context, *arguments);
    if (exit == kOk && arguments->past) exit = ExitOfPast(*arguments->past);
  });
}

}  // namespace fastpath::client::cli
