// fastpath-bench-join: one measurement of the part `page` of bench/hybrid, which makes the servers
// and tables. Callers read the pages of random orders while the shop changes.

#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "bench/join/callers.h"
#include "bench/join/changes.h"
#include "bench/join/processor_time.h"
#include "bench/program.h"

namespace fastpath::bench {
namespace {

constexpr char kUsage[] =
    "usage: fastpath-bench-join WAY CALLERS SECONDS ORDERS CHANGES URL ENDPOINT QUERY PIDS PIDS "
    "PIDS\n"
    "\n"
    "WAY is sql (threads run QUERY on PostgreSQL at URL), item (threads get items from Fastpath\n"
    "at ENDPOINT) or callbacks (the same without threads). Meanwhile CHANGES rows change each\n"
    "second. Prints a line of JSON, with the processor time of three lists of processes and their\n"
    "children: PostgreSQL, the pair and the nodes. bench/hybrid runs it.\n";

constexpr std::chrono::milliseconds kWarmup{500};

// The totals at one moment.
struct Totals {
  Clock::time_point at;
  double changes = 0;
  std::vector<double> processor_seconds = {};  // For each list of processes.
};

void Measure(Callers& callers, const Changes::Options& shop, std::chrono::seconds time,
             const std::vector<std::string>& pids) {
  Changes changes(shop);
  const Clock::time_point from = Clock::now() + kWarmup;
  callers.Start(from, from + time);
  const auto totals_at = [&](Clock::time_point at) {
    std::this_thread::sleep_until(at);
    Totals totals{Clock::now(), static_cast<double>(changes.committed())};
    for (const std::string& list : pids) {
      totals.processor_seconds.push_back(
          ProcessorSeconds(absl::StrSplit(list, ' ', absl::SkipEmpty())));
    }
    return totals;
  };
  const Totals first = totals_at(from);
  const Totals last = totals_at(from + time);
  const Histogram pages = callers.Join();
  const Histogram lags = changes.Stop(from);
  const double seconds = std::chrono::duration<double>(last.at - first.at).count();
  const auto cores = [&](size_t list) {
    return (last.processor_seconds[list] - first.processor_seconds[list]) / seconds;
  };
  absl::PrintF(R"({"pages": %d, "p50_ns": %d, "p99_ns": %d, "changes": %.0f, "cores": %.4f, )"
               R"("pair_cores": %.4f, "node_cores": %.4f, "lag_p50_ns": %d, "lag_max_ns": %d})"
               "\n",
               pages.count() / time.count(), pages.Quantile(0.5), pages.Quantile(0.99),
               (last.changes - first.changes) / seconds, cores(0), cores(1), cores(2),
               lags.Quantile(0.5), lags.max());
}

void Run(const std::vector<std::string>& arguments) {
  if (arguments.size() < 11) Refuse("arguments are missing");
  const std::string way = OneOf("WAY", arguments[0], {"sql", "item", "callbacks"});
  const uint64_t count = Number("CALLERS", arguments[1], 0, 512);
  const std::chrono::seconds time(Number("SECONDS", arguments[2], 1, 86'400));
  Changes::Options shop{
      .url = arguments[5],
      .orders = Number("ORDERS", arguments[3], 5, 1'000'000'000),
      .per_second = Number("CHANGES", arguments[4], Changes::kProbesPerSecond + 1, 100'000)};
  absl::StatusOr<client::Client> client = client::Client::Connect({.endpoints = {arguments[6]}});
  if (!client.ok()) Die(client.status().ToString());
  if (way != "sql") shop.items = &*client;
  Callers callers(shop.orders);
  for (uint64_t i = 0; i < count; ++i) {
    if (way == "sql") callers.AddBySql(shop.url, arguments[7]);
    if (way == "item") callers.AddByBlockingGet(*client);
    if (way == "callbacks") callers.AddByCallbacks(*client);
  }
  Measure(callers, shop, time, {arguments.begin() + 8, arguments.end()});
}

}  // namespace
}  // namespace fastpath::bench

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments == std::vector<std::string>{"--help"}) {
    absl::PrintF("%s", fastpath::bench::kUsage);
  } else {
    fastpath::bench::Run(arguments);
  }
}
