#include "client/cli/bulk/undo_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <string_view>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/cli/bulk/steps.h"
#include "client/formats/spelling.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"

namespace fastpath::client::cli {
namespace {

// Two items. A number such as 1E+125 counts two bytes, and takes 135 in typed JSON.
constexpr size_t kUndoLineLimitBytes = 2 * 128 * model::kItemLimitBytes;
constexpr size_t kUndoPieceBytes = 16u << 10;

using UndoMembers = std::map<std::string, std::string>;

bool SyncFolderOf(const std::string& path) {
  const std::filesystem::path folder = std::filesystem::path(path).parent_path();
  const int fd = open(folder.empty() ? "." : folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return false;
  const bool synced = fsync(fd) == 0;
  close(fd);
  return synced;
}

absl::StatusOr<Item> SavedItemOf(const std::string& text, const api::Table& table) {
  absl::StatusOr<Item> item = formats::JsonParser().ParseItem(text, Dialect::kTyped);
  if (!item.ok()) return item;
  const auto key = model::KeyOfItem(table, model::EncodeItem(*item));
  if (!key.ok()) return key.status();
  return item;
}

absl::StatusOr<SavedChange> SavedChangeOf(UndoMembers& members, const api::Table& table) {
  SavedChange change;
  if (!members.contains("Item") || !absl::SimpleAtoi(members["version"], &change.version)) {
    return absl::InvalidArgumentError("it is no saved item");
  }
  absl::StatusOr<Item> item = SavedItemOf(members["Item"], table);
  if (!item.ok()) return item.status();
  change.before = *std::move(item);
  if (!members.contains("New")) return change;
  item = SavedItemOf(members["New"], table);
  if (!item.ok()) return item.status();
  change.after = *std::move(item);
  return change;
}

bool ReadOutcome(const std::string& text, std::vector<SavedChange>& batch) {
  const auto results = formats::JsonParser().SplitArray(text);
  if (!results.ok() || results->size() != batch.size() || batch.empty()) return false;
  for (size_t i = 0; i < batch.size(); ++i) {
    const std::string result(formats::WithoutBlanks((*results)[i]));
    if (result == "null") continue;
    const bool written = result != "false";
    batch[i].state = written ? SavedChange::State::kWritten : SavedChange::State::kNotWritten;
    if (written && !absl::SimpleAtoi(result, &batch[i].new_version)) return false;
  }
  return true;
}

}  // namespace

UndoWriter::~UndoWriter() {
  if (fd_ >= 0) close(fd_);
}

absl::Status UndoWriter::Error() const {
  return absl::InternalError(absl::StrCat("cannot write ", path_, ": ", std::strerror(errno)));
}

absl::Status UndoWriter::Create(const std::string& path, const UndoOrigin& origin) {
  path_ = path;
  fd_ = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0600);
  if (fd_ < 0 || !SyncFolderOf(path)) return Error();
  JsonWriter json;
  json.BeginObject().Name("fastpath_undo").Number(1).Name("table").String(origin.table);
  json.Name("space").Number(origin.space).Name("cluster").String(origin.cluster);
  return Append(json.EndObject().Take() + "\n");
}

absl::Status UndoWriter::Append(const std::string& text) {
  std::string_view rest = text;
  while (!rest.empty()) {
    const ssize_t written = write(fd_, rest.data(), rest.size());
    if (written <= 0) break;
    rest.remove_prefix(static_cast<size_t>(written));
  }
  if (rest.empty() && fdatasync(fd_) == 0) {
    bytes_ += static_cast<off_t>(text.size());
    return absl::OkStatus();
  }
  absl::Status failed = Error();
  // An undo would take the items of a batch that never began for possibly written.
  if (ftruncate(fd_, bytes_) == 0) fdatasync(fd_);
  return failed;
}

absl::Status UndoWriter::AddItems(const std::vector<SavedChange>& batch) {
  std::string text;
  for (const SavedChange& change : batch) {
    JsonWriter json;
    json.BeginObject().Name("Item").Item(change.before, Dialect::kTyped);
    json.Name("version").Number(change.version);
    if (change.after) json.Name("New").Item(*change.after, Dialect::kTyped);
    absl::StrAppend(&text, json.EndObject().text(), "\n");
  }
  return Append(text);
}

absl::Status UndoWriter::AddOutcome(const std::vector<SavedChange>& batch) {
  JsonWriter json;
  json.BeginObject().Name("written").BeginArray();
  for (const SavedChange& change : batch) {
    if (change.state == SavedChange::State::kWritten) {
      json.Number(change.new_version);
    } else {
      json.Raw(change.state == SavedChange::State::kUnknown ? "null" : "false");
    }
  }
  return Append(json.EndArray().EndObject().Take() + "\n");
}

void UndoWriter::Remove() {
  if (fd_ >= 0) unlink(path_.c_str());
}

absl::Status UndoReader::Damaged(absl::string_view why) const {
  return absl::InvalidArgumentError(absl::StrCat(path_, ": line ", line_, ": ", why));
}

absl::Status UndoReader::ReadLine() {
  ++line_;
  buffer_.clear();
  for (char piece[kUndoPieceBytes]; buffer_.size() <= kUndoLineLimitBytes; file_.clear()) {
    file_.getline(piece, sizeof piece);
    if (file_.bad()) return Damaged("it cannot be read");
    buffer_.append(piece, static_cast<size_t>(file_.gcount()) - (file_.good() ? 1 : 0));
    if (file_.good() || file_.eof()) return absl::OkStatus();
  }
  return Damaged("it is too long");
}

// Skips blank lines. Empty at the end.
absl::StatusOr<std::string> UndoReader::NextLine() {
  while (!file_.eof()) {
    if (absl::Status read = ReadLine(); !read.ok()) return read;
    std::string_view line = buffer_;
    if (line.starts_with("\ufeff")) line.remove_prefix(3);
    line = formats::WithoutBlanks(line);
    if (line.empty()) continue;
    cut_ = file_.eof() && !formats::JsonParser().SplitObject(line).ok();
    cut_in_item_ = cut_ && !line.starts_with("{\"w");
    if (!cut_) return std::string(line);
  }
  return "";
}

absl::StatusOr<UndoOrigin> UndoReader::Open(const std::string& path) {
  path_ = path;
  file_.open(path, std::ios::binary);
  if (!file_.is_open()) return absl::NotFoundError(absl::StrCat("cannot read ", path));
  const absl::StatusOr<std::string> line = NextLine();
  if (!line.ok()) return line.status();
  const Item header = formats::JsonParser().ParseItem(*line, Dialect::kPlain).value_or(Item());
  const Result<int> format = header.Get<int>("fastpath_undo");
  const Result<std::string> table = header.Get<std::string>("table");
  const Result<std::string> cluster = header.Get<std::string>("cluster");
  const Result<uint64_t> space = header.Get<uint64_t>("space");
  if (format.ok() && *format == 1 && table.ok() && cluster.ok() && space.ok()) {
    return UndoOrigin{*table, *space, *cluster};
  }
  return absl::InvalidArgumentError(absl::StrCat(path, " was not written by --save"));
}

absl::StatusOr<std::vector<SavedChange>> UndoReader::NextBatch(const api::Table& table) {
  std::vector<SavedChange> batch;
  while (true) {
    const absl::StatusOr<std::string> line = NextLine();
    if (!line.ok()) return line.status();
    if (line->empty()) return batch;
    absl::StatusOr<UndoMembers> members = formats::JsonParser().SplitObject(*line);
    if (!members.ok()) return Damaged(members.status().message());
    if (members->contains("written")) {
      if (ReadOutcome(members->at("written"), batch)) return batch;
      return Damaged("the results do not fit the items above");
    }
    if (batch.size() == kBulkBatchItems)
      return Damaged("the results of the items above are missing");
    absl::StatusOr<SavedChange> change = SavedChangeOf(*members, table);
    if (!change.ok()) return Damaged(change.status().message());
    batch.push_back(*std::move(change));
  }
}

}  // namespace fastpath::client::cli
