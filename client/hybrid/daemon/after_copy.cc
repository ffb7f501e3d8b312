#include "client/hybrid/daemon/after_copy.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <optional>
#include <utility>

#include "client/hybrid/postgres/times.h"
#include "client/hybrid/verify/verify.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kVerifyAgainPause{30};  // After a failure.
constexpr uint64_t kRowsPerSecond = 10'000;            // Low, so that programs hardly notice it.

}  // namespace

AfterCopy::AfterCopy(const PostgresOptions& postgres, client::Client& client, Records& records,
                     Mappings& mappings)
    : postgres_(postgres), client_(client), records_(records), mappings_(mappings) {
  postgres_.stop = &stop_;
  thread_ = std::thread([this] { Run(); });
}

AfterCopy::~AfterCopy() {
  stop_ = true;
  thread_.join();
}

void AfterCopy::Run() {
  auto next = std::chrono::steady_clock::now();
  for (; !stop_; std::this_thread::sleep_for(kSlice)) {
    if (std::chrono::steady_clock::now() < next) continue;
    const std::optional<Mappings::Copied> copied = mappings_.Unverified(done_);
    if (!copied) continue;
    const absl::Status status = Verify(copied->mapping);
    if (status.ok()) {
      done_.insert(copied->run);
    } else if (!stop_) {
      next = std::chrono::steady_clock::now() + kVerifyAgainPause;
      spdlog::warn("not_verified mapping={} reason=\"{}\"", copied->mapping.name,
                   std::string(status.message()));
    }
  }
}

absl::Status AfterCopy::Verify(const Mapping& mapping) {
  VerifyOptions options;
  options.postgres = postgres_;
  options.rows_per_second = kRowsPerSecond;
  VerifyReport report(/*json=*/false);
  VerifyTotals totals;
  absl::Status status = Verifier(options, client_, records_).Run(mapping, report, totals);
  if (!status.ok()) return status;
  if (report.left() == 0) {
    spdlog::info("verified mapping={} rows={}", mapping.name, totals.rows);
  } else {
    spdlog::error(
        "rows_differ mapping={} rows={} different={} remedy=\"fastpath-pair verify {} "
        "--repair\"",
        mapping.name, totals.rows, report.left(), mapping.name);
  }
  return status;
}

}  // namespace fastpath::hybrid
