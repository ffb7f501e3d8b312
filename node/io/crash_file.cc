#include "node/io/crash_file.h"

#include <fcntl.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/config/text_file.h"
#include "partition/model/hex.h"
#include "partition/protocol/build_version.h"
#include "partition/protocol/crash_records.h"

namespace fastpath::node {
namespace {

constexpr char kRunningLine[] = "running\n";
constexpr char kEndedLine[] = "stopped\n";
// Each kind has its own limit, so that other ends do not push the poisoned entries out.
constexpr size_t kApplyCrashesKept = 96;
constexpr size_t kOtherEndsKept = 12;
static_assert((kApplyCrashesKept + 2 * kOtherEndsKept + 1) * process::CrashLine::kLimitBytes <
              kCrashFileBytes);
constexpr uint64_t kCrashShown_s = 86'400;
constexpr uint64_t kUncleanEndShown_s = 3'600;

std::string RecordField(const std::string& record, const std::string& name) {
  const size_t found = record.find(" " + name + "=");
  if (found == std::string::npos) return "";
  const size_t begin = found + name.size() + 2;
  return record.substr(begin, record.find(' ', begin) - begin);
}

template <class Number = uint64_t>
Number RecordNumber(const std::string& record, const std::string& name) {
  Number number = 0;
  return absl::SimpleAtoi(RecordField(record, name), &number) ? number : 0;
}

enum class RunEnd { kUnclean, kBugInApply, kOtherCrash };

RunEnd RunEndOf(const std::string& record) {
  if (record.starts_with("unclean")) return RunEnd::kUnclean;
  const bool apply = RecordField(record, "cause") == "bug" && RecordNumber(record, "first") != 0;
  return apply ? RunEnd::kBugInApply : RunEnd::kOtherCrash;
}

partition::Activity ActivityIn(const std::string& record) {
  return {.group = RecordNumber<uint32_t>(record, "group"),
          .first_index = RecordNumber(record, "first"),
          .last_index = RecordNumber(record, "last"),
          .command = RecordNumber<uint32_t>(record, "command"),
          .origin = RecordNumber(record, "origin")};
}

std::vector<std::string> NewestRecords(const std::vector<std::string>& records) {
  std::map<RunEnd, size_t> left;
  for (const std::string& record : records) ++left[RunEndOf(record)];
  std::vector<std::string> kept;
  for (const std::string& record : records) {
    const RunEnd end = RunEndOf(record);
    if (left[end]-- > (end == RunEnd::kBugInApply ? kApplyCrashesKept : kOtherEndsKept)) continue;
    kept.push_back(record.substr(0, process::CrashLine::kLimitBytes - 1));
  }
  return kept;
}

}  // namespace

std::map<std::string, partition::Suspects> SuspectsIn(const std::vector<std::string>& folders) {
  std::map<std::string, std::vector<partition::Activity>> crashes;
  for (const std::string& folder : folders) {
    for (const auto& record : CrashRecordsIn(ReadTextFile(folder + kCrashFile).value_or(""))) {
      if (RunEndOf(record) != RunEnd::kBugInApply) continue;
      if (RecordField(record, "build") != process::BuildId()) continue;
      crashes[model::BytesOfHex(RecordField(record, "cluster"))].push_back(ActivityIn(record));
    }
  }
  std::map<std::string, partition::Suspects> suspects;
  for (auto& [cluster, own] : crashes) suspects.emplace(cluster, std::move(own));
  return suspects;
}

CrashFile::CrashFile() { process::SetCrashListener(this); }

CrashFile::~CrashFile() {
  process::SetCrashListener(nullptr);
  if (file_ >= 0) close(file_);
}

void CrashFile::Open(const std::string& data, bool counts_unclean_ends) {
  const std::string path = data + kCrashFile;
  const std::string before = ReadTextFile(path).value_or("");
  records_ = CrashRecordsIn(before);
  if (absl::StrContains(before, kRunningLine)) {
    if (counts_unclean_ends) {
      spdlog::warn("last_run_ended_uncleanly");
      records_.push_back(absl::StrCat("unclean time=", process::CrashClockSeconds()));
    }
  } else if (!absl::StrContains(before, kEndedLine) && !records_.empty()) {
    spdlog::error("last_run_crashed record=\"{}\"", records_.back());
  }
  records_ = NewestRecords(records_);
  std::string text;
  for (const std::string& record : records_) absl::StrAppend(&text, record, "\n");
  end_ = std::ssize(text);
  text += kRunningLine;
  text.resize(kCrashFileBytes, ' ');
  file_ = open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
  if (file_ < 0 || pwrite(file_, text.data(), text.size(), 0) < 0) {
    spdlog::warn("crashes_are_not_kept file={} reason=\"{}\"", path, std::strerror(errno));
  }
}

void CrashFile::MarkCleanEnd() const { Keep(kEndedLine); }

void CrashFile::Describe(bool with_records, api::ProcessStatus& status) const {
  const uint64_t now_s = process::CrashClockSeconds();
  const Identity* identity = identity_;
  for (const std::string& record : records_) {
    if (with_records) status.add_records(record);
    const uint64_t time_s = RecordNumber(record, "time");
    const uint64_t age_s = std::max(now_s, time_s) - std::min(now_s, time_s);  // Clocks go back.
    const RunEnd end = RunEndOf(record);
    if (end == RunEnd::kUnclean) {
      status.set_unclean_ends(status.unclean_ends() + (age_s < kUncleanEndShown_s));
      continue;
    }
    const std::string cluster = model::BytesOfHex(RecordField(record, "cluster"));
    const bool foreign = !cluster.empty() && identity != nullptr && cluster != identity->cluster_id;
    if (age_s >= kCrashShown_s || foreign) continue;
    api::ProcessStatus::Crash& crash = *status.add_crashes();
    crash.set_age_s(age_s);
    crash.set_signal(RecordField(record, "signal"));
    if (end != RunEnd::kBugInApply) continue;
    const partition::Activity activity = ActivityIn(record);
    crash.set_group(activity.group);
    crash.set_first_index(activity.first_index);
    crash.set_last_index(activity.last_index);
  }
}

void CrashFile::AddFields(process::CrashLine& line) const {
  line.Add(" version=").Add(BuildName());
  if (const Identity* identity = identity_) {
    line.Add(" cluster=");
    for (const char each : identity->cluster_id) {
      const auto byte = static_cast<uint8_t>(each);
      line.Add(byte / 16, 16).Add(byte % 16, 16);
    }
  }
  const partition::Activity& now = partition::current_activity;
  if (now.operation.empty()) return;
  line.Add(" doing=").Add(now.operation);
  if (now.group != 0 || now.first_index != 0) line.Add(" group=").Add(now.group);
  if (now.first_index == 0) return;
  line.Add(" first=").Add(now.first_index).Add(" last=").Add(now.last_index);
  line.Add(" command=").Add(now.command).Add(" space=").Add(now.space);
  line.Add(" origin=").Add(now.origin);
}

// No sync is needed: a record that a power cut takes costs one more crash.
void CrashFile::Keep(std::string_view record) const {
  [[maybe_unused]] const ssize_t written = pwrite(file_, record.data(), record.size(), end_);
}

}  // namespace fastpath::node
