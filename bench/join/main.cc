// fastpath-bench-join: one measurement of bench/hybrid, which makes the servers and tables. Callers
// read random rows while the tables change.

#include <map>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "bench/generator/program.h"
#include "bench/join/callers.h"
#include "bench/join/changes.h"
#include "bench/join/processor_time.h"
#include "bench/join/saver.h"
#include "client/hybrid/wait/http.h"

namespace fastpath::bench {
namespace {

constexpr char kUsage[] = R"(usage: fastpath-bench-join OPTION...

Prints a line of JSON. bench/hybrid runs it. The last value of an option counts.

  --way WAY       sql: threads run --query on PostgreSQL at --url
                  item: threads get items from Fastpath at --endpoint
                  callbacks: the same without threads
                  schedule: the same, with as many gets a second as --callers says
                  save: threads commit a change, and read it from the port --gateway with --keys
                  save-sql: the same, but they read it by SQL
  --fresh yes|no  whether the reads are fresh; if not, a save asks the daemon's /wait
  --table NAME    pages, or a table of notes; it has --rows rows
  --callers N, --seconds N, --warmup-ms N
  --rate N        the reads a second that the threads share; 0: they never pause
  --during SQL    if not empty, it measures from this statement until the pair has its rows
  --changes N     transactions a second meanwhile; `most` commits without a pause
  --pair ADDRESS  the daemon's HTTP address; empty if no daemon runs
  --postgres-pids, --pair-pids, --node-pids LIST
                  processes whose processor time is printed, with that of their children
)";

class Arguments {
 public:
  explicit Arguments(const std::vector<std::string>& words) {
    if (words.size() % 2 != 0) Refuse("each option needs a value");
    for (size_t i = 0; i < words.size(); i += 2) values_[words[i]] = words[i + 1];
  }
  const std::string& Text(const std::string& name) const {
    const auto found = values_.find(name);
    if (found == values_.end()) Refuse(absl::StrCat(name, " is missing"));
    return found->second;
  }
  uint64_t Count(const std::string& name, uint64_t low, uint64_t high) const {
    return Number(name, Text(name), low, high);
  }

 private:
  std::map<std::string, std::string> values_;
};

// Returns the number of rounds and flushes that the daemon has sent to PostgreSQL.
double StatementsForReaders(const std::string& pair) {
  if (pair.empty()) return 0;
  const auto page = hybrid::HttpGet(pair, "/metrics", Clock::now() + std::chrono::seconds(10));
  if (!page.ok()) Die(page.status().ToString());
  double sum = 0;
  for (const std::string name : {"fresh_rounds_total", "flushes_total"}) {
    const std::string start = absl::StrCat("\nfastpath_pair_", name, " ");
    const size_t at = page->body.find(start);
    if (at == std::string::npos) Die(absl::StrCat("the daemon has no metric ", name));
    sum += std::stod(page->body.substr(at + start.size()));
  }
  return sum;
}

// The totals at one moment, by the names of their rates in the output.
struct Totals {
  Clock::time_point at;
  std::map<std::string, double> sums;
};

Totals TotalsAt(Clock::time_point at, const Changes& changes, const Arguments& arguments) {
  const auto seconds = [&](const std::string& list) {
    return ProcessorSeconds(absl::StrSplit(arguments.Text(list), ' ', absl::SkipEmpty()));
  };
  std::this_thread::sleep_until(at);
  return {Clock::now(),
          {{"changes", static_cast<double>(changes.committed())},
           {"statements", StatementsForReaders(arguments.Text("--pair"))},
           {"cores", seconds("--postgres-pids")},
           {"pair_cores", seconds("--pair-pids")},
           {"node_cores", seconds("--node-pids")}}};
}

// Runs the statement, and returns once the daemon has written all its changes.
void Flood(const Arguments& arguments, Clock::time_point until) {
  Database database(arguments.Text("--url"));
  database.Run(arguments.Text("--during"));
  const std::string position(database.Run("SELECT pg_current_wal_insert_lsn()").text(0, 0));
  for (; Clock::now() < until; std::this_thread::sleep_for(std::chrono::milliseconds(10))) {
    const auto answer =
        hybrid::HttpGet(arguments.Text("--pair"), "/wait?position=" + position, until);
    if (answer.ok() && answer->status == 200) return;
  }
  Die("the pair has not caught up");
}

void Measure(Callers& callers, const Changes::Options& load, const Items& items,
             const Arguments& arguments) {
  const std::chrono::seconds time(arguments.Count("--seconds", 1, 86'400));
  const std::chrono::milliseconds warmup(arguments.Count("--warmup-ms", 0, 60'000));
  Changes changes(load);
  const Clock::time_point from = Clock::now() + warmup;
  callers.Start(from, from + time);
  const Totals first = TotalsAt(from, changes, arguments);
  Clock::time_point until = from + time;
  if (!arguments.Text("--during").empty()) {
    Flood(arguments, until);
    callers.EndNow();
    until = Clock::now();
  }
  const Totals last = TotalsAt(until, changes, arguments);
  const Histogram pages = callers.Join();
  const Histogram lags = changes.Stop(from);
  const double seconds = std::chrono::duration<double>(last.at - first.at).count();
  std::string rates;
  for (const auto& [name, sum] : last.sums) {
    absl::StrAppendFormat(&rates, R"("%s": %.4f, )", name, (sum - first.sums.at(name)) / seconds);
  }
  absl::PrintF(
      R"({"pages": %.0f, "p50_ns": %d, "p99_ns": %d, %s"lag_p50_ns": %d, "lag_max_ns": %d, )"
      R"("failed": %d, "checked": %d, "stale": %d, "pause_ns": %d, "seconds": %.3f})"
      "\n",
      static_cast<double>(pages.count()) / std::chrono::duration<double>(until - from).count(),
      pages.Quantile(0.5), pages.Quantile(0.99), rates, lags.Quantile(0.5), lags.max(),
      items.failed(), items.checked(), items.stale(), items.LongestPause().count(), seconds);
}

void AddCallers(Callers& callers, const std::string& way, Items& items,
                const Arguments& arguments) {
  if (way == "schedule") {
    return callers.AddBySchedule(items, arguments.Count("--callers", 1, 100'000));
  }
  for (uint64_t left = arguments.Count("--callers", 0, 512); left > 0; --left) {
    if (way == "sql") callers.AddBySql(arguments.Text("--url"), arguments.Text("--query"));
    if (way == "item") callers.AddByBlockingGet(items);
    if (way == "callbacks") callers.AddByCallbacks(items);
    if (!absl::StartsWith(way, "save")) continue;
    const Saver::Options options{
        arguments.Text("--url"), way == "save" ? arguments.Text("--pair") : "",
        static_cast<uint16_t>(arguments.Count("--gateway", 1, 65'535)), arguments.Text("--keys")};
    callers.AddBlocking(
        std::bind_front(&Saver::SaveAndRead, std::make_shared<Saver>(options, items)));
  }
}

void Run(const Arguments& arguments) {
  const std::string way = OneOf("--way", arguments.Text("--way"),
                                {"sql", "item", "callbacks", "schedule", "save", "save-sql"});
  Items items(arguments.Text("--endpoint"), arguments.Text("--table"),
              YesOrNo("--fresh", arguments.Text("--fresh")));
  Changes::Options load{.url = arguments.Text("--url"),
                        .rows = arguments.Count("--rows", 5, 1'000'000'000),
                        .notes = items.table() == "pages" ? "" : items.table()};
  if (arguments.Text("--changes") == "0") {
    load.per_second = 0;
  } else if (arguments.Text("--changes") != "most") {
    load.per_second = arguments.Count("--changes", Changes::kProbesPerSecond + 1, 100'000);
  }
  // Ordinary probes read until they see their change, which would add to a schedule's reads.
  if (way != "sql" && (way != "schedule" || items.fresh())) load.items = &items;
  Callers callers(load.rows, arguments.Count("--rate", 0, 100'000));
  AddCallers(callers, way, items, arguments);
  Measure(callers, load, items, arguments);
}

}  // namespace
}  // namespace fastpath::bench

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words == std::vector<std::string>{"--help"}) {
    absl::PrintF("%s", fastpath::bench::kUsage);
  } else {
    fastpath::bench::Run(fastpath::bench::Arguments(words));
  }
}
