#include "node/io/last_run.h"

#include <cstdio>
#include <fstream>
#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/config/text_file.h"

namespace fastpath::node {
namespace {

constexpr char kLastRunFile[] = "/LAST_RUN";
constexpr int64_t kDayOfGap_s = 86'400;
constexpr int64_t kBelievedGap_s = 367 * kDayOfGap_s;  // A leap year, and the file's age.

// The time stands twice, so that damage cannot pass for another time.
std::string TextOfLastRun(int64_t time_s) { return absl::StrCat(time_s, " ", time_s, "\n"); }

std::optional<int64_t> ReadLastRun(const std::string& data) {
  int64_t time_s = 0;
  const std::string text = ReadTextFile(data + kLastRunFile).value_or("");
  const bool read = absl::SimpleAtoi(text.substr(0, text.find(' ')), &time_s) && time_s >= 0;
  return read && text == TextOfLastRun(time_s) ? std::optional(time_s) : std::nullopt;
}

}  // namespace

absl::Status CheckLastRun(const std::string& data, int64_t now_s) {
  const int64_t gap_s = now_s - ReadLastRun(data).value_or(now_s);
  if (gap_s <= kBelievedGap_s) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("by this machine's clock, the node last ran ", gap_s / kDayOfGap_s,
                   " days ago. Items would expire by that clock, so set it right. If it is right, "
                   "remove ",
                   data, kLastRunFile));
}

void NoteLastRun(const std::string& data, int64_t now_s) {
  if (ReadLastRun(data) >= now_s) return;
  const std::string path = data + kLastRunFile, draft = path + ".new";
  std::ofstream file(draft);
  file << TextOfLastRun(now_s);
  file.close();
  if (!file || std::rename(draft.c_str(), path.c_str()) != 0) std::remove(draft.c_str());
}

}  // namespace fastpath::node
