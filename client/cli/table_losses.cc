#include "client/cli/table_losses.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/cli/progress.h"
#include "client/pages.h"
#include "partition/model/expiry.h"

namespace fastpath::client::cli {
namespace {

constexpr std::chrono::seconds kLossPause(5);
constexpr double kLossCountLimit_s = 10;

void PauseForCtrlC(const std::string& loss) {
  PrintNote(absl::StrCat(loss, ". Ctrl-C within ", kLossPause.count(), " s cancels."));
  std::this_thread::sleep_for(kLossPause);
}

// Includes the items that expire during the pause.
Condition ExpiresNow(const std::string& attribute, uint32_t grace_s) {
  const uint64_t now_s = NowSeconds();
  const Attr time(Path({attribute}));
  return time >= now_s - model::kOldestExpirySeconds &&
         time < now_s + static_cast<uint64_t>(kLossPause.count()) + 1 - grace_s;
}

}  // namespace

void PauseBeforeExpiry(Context& context, const std::string& table, const std::string& attribute,
                       std::optional<uint32_t> grace_s) {
  if (!IsTerminal(STDERR_FILENO)) return;
  const Result<api::Table> known = context.client().DescribeTable(table).Wait();
  if (!known.ok()) return;  // The change itself will report that.
  const std::string& name = attribute.empty() ? known->ttl_attribute() : attribute;
  const uint32_t grace = grace_s.value_or(known->ttl_grace_s());
  if (name.empty() || (name == known->ttl_attribute() && grace >= known->ttl_grace_s())) return;
  Pages pages(context.client(), table, ScanOptions().Filter(ExpiresNow(name, grace)).CountOnly());
  Progress progress("counting", 0, false);
  uint64_t expiring = 0, examined = 0;
  std::string problem;
  while (!pages.done() && problem.empty() && progress.elapsed_s() < kLossCountLimit_s) {
    const Result<Page> page = pages.Next().Wait();
    if (!page.ok()) problem = absl::StrCat(" (", api::Code_Name(page.code()), ")");
    expiring += page.ok() ? page->count : 0;
    progress.Show(examined += page.ok() ? page->scanned_count : 0, 0);
  }
  progress.Clear();
  if (pages.done() && expiring == 0) return;
  const std::string place = context.place() + (known->has_regions() ? " and its regions" : "");
  if (examined == 0) {
    return PauseForCtrlC(absl::StrCat("The items on ", place, " cannot be counted", problem,
                                      ". Those whose ", name, " has passed would expire now"));
  }
  PauseForCtrlC(absl::StrCat(Thousands(expiring), " of ", pages.done() ? "" : "the first ",
                             Thousands(examined), " items on ", place, " would expire now",
                             pages.done() ? "" : ", and the others were not counted", problem));
}

void PauseBeforeDeletion(Context& context, const std::string& table) {
  if (!IsTerminal(STDERR_FILENO)) return;
  const Result<api::Table> known = context.client().DescribeTable(table).Wait();
  if (!known.ok() || known->deletion_protection()) return;
  const Result<api::TableSizeResult> size = context.client().TableSize(table).Wait();
  if (size.ok() && size->exact() && size->items() == 0) return;
  const std::string count =
      size.ok() ? (size->exact() ? "" : "About ") + Thousands(size->items()) : "All";
  PauseForCtrlC(
      absl::StrCat(count, " items of ", table, " on ", context.place(), " would be deleted"));
}

}  // namespace fastpath::client::cli
