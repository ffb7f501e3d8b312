#include "node/gateway/backups/job_warnings.h"

#include <algorithm>

#include "client/backup/archive/files.h"
#include "client/backup/filling.pb.h"
#include "client/backup/memos.h"

namespace fastpath::node::gateway::backups {
namespace {

using client::backup::JobWarnings;

constexpr int kJobWarningsLimit = 40;
constexpr size_t kJobWarningLimitBytes = 1000;
constexpr int kJobWarningTries = 8;
constexpr int64_t kJobWarningLife_us = 24 * 3600 * client::backup::kSecond_us;
constexpr int64_t kTableWarningLife_us = 8 * kJobWarningLife_us;  // Some jobs are weekly.

JobWarnings ParseJobWarnings(const api::Memo& memo) {
  JobWarnings warnings;
  if (!warnings.ParseFromString(memo.value())) warnings.Clear();
  return warnings;
}

}  // namespace

void SetJobWarning(client::backup::Cluster& cluster, const std::string& subject,
                   const std::string& text, uint32_t space) {
  for (int tries = 0; tries < kJobWarningTries; ++tries) {
    const auto memos = client::backup::ReadMemos(cluster, {kJobWarningsMemo});
    if (!memos.ok()) return;
    api::Memo memo = memos->memos().empty() ? api::Memo() : memos->memos(0);
    const JobWarnings before = ParseJobWarnings(memo);
    JobWarnings after;
    if (!text.empty()) {
      JobWarnings::Warning& added = *after.add_warnings();
      added.set_subject(subject);
      added.set_text(client::backup::AsUtf8(text.substr(0, kJobWarningLimitBytes)));
      added.set_space(space);
      added.set_until(cluster.Wall() + (space != 0 ? kTableWarningLife_us : kJobWarningLife_us));
    }
    for (const JobWarnings::Warning& each : before.warnings()) {
      if (each.subject() == subject || after.warnings_size() == kJobWarningsLimit) continue;
      *after.add_warnings() = each;
    }
    if (after.SerializeAsString() == memo.value()) return;
    memo.set_name(kJobWarningsMemo);
    memo.set_value(after.SerializeAsString());
    if (!absl::IsAborted(client::backup::SetMemo(cluster, memo))) return;
  }
}

std::vector<std::string> JobWarningsIn(const api::Memo& memo, const api::Map& map,
                                       client::backup::Micros now) {
  std::vector<std::string> texts;
  const JobWarnings all = ParseJobWarnings(memo);
  for (const JobWarnings::Warning& each : all.warnings()) {
    if (now >= each.until()) continue;
    if (each.space() == 0 ||
        std::ranges::count(map.tables(), each.space(), &api::Table::space) > 0) {
      texts.push_back("reports that " + each.text());
    }
  }
  return texts;
}

}  // namespace fastpath::node::gateway::backups
