// fastpath-bench-pairing: measures how fast PostgreSQL's commits become readable in Fastpath. It
// also measures a double write, which applications use without the pair, and the other direction:
// how soon autosaves are committed in PostgreSQL.
//
// Each lane is a thread with a PostgreSQL connection and its own rows, whose `value` it increments.
// A change is readable once Fastpath's value is at least the committed one.
#include <libpq-fe.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <numeric>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "bench/generator/histogram.h"
#include "bench/generator/keys.h"
#include "client/client.h"

namespace fastpath::bench {
namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr std::chrono::seconds kReadableLimit{60};
constexpr std::chrono::milliseconds kWatchEvery{25};
constexpr size_t kDraftBytes = 500;

struct Options {
  std::string postgres;
  std::string endpoints = "127.0.0.1:7400";
  std::string table = "bench";
  uint64_t rows = 100'000;
  uint64_t lanes = 8;
  double seconds = 10;
  uint64_t rate = 1'000;  // Row changes a second, over all lanes.
  uint64_t per_transaction = 1;
  uint64_t watch = 10;  // Wait for every n-th change.
};

[[noreturn]] void Fail(const std::string& why) {
  std::fprintf(stderr, "fastpath-bench-pairing: %s\n", why.c_str());
  std::_Exit(1);
}

double Milliseconds(uint64_t nanoseconds) { return static_cast<double>(nanoseconds) / 1e6; }

// ---------------------------------------------------------------------- PostgreSQL

class Database {
 public:
  explicit Database(const std::string& conninfo)
      : connection_(PQconnectdb(conninfo.c_str()), &PQfinish) {
    if (PQstatus(connection_.get()) != CONNECTION_OK) Fail(PQerrorMessage(connection_.get()));
  }

  std::vector<std::vector<std::string>> Ask(const std::string& sql) {
    const std::unique_ptr<PGresult, decltype(&PQclear)> result(
        PQexec(connection_.get(), sql.c_str()), &PQclear);
    const ExecStatusType status = PQresultStatus(result.get());
    if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK) {
      Fail(absl::StrCat(sql.substr(0, 80), ": ", PQerrorMessage(connection_.get())));
    }
    std::vector<std::vector<std::string>> rows(static_cast<size_t>(PQntuples(result.get())));
    for (int row = 0; row < PQntuples(result.get()); ++row) {
      for (int column = 0; column < PQnfields(result.get()); ++column) {
        rows[static_cast<size_t>(row)].emplace_back(PQgetvalue(result.get(), row, column));
      }
    }
    return rows;
  }

 private:
  std::unique_ptr<PGconn, decltype(&PQfinish)> connection_;
};

// ------------------------------------------------------------------------ Fastpath

client::Client Connect(const Options& options) {
  client::Options to;
  to.endpoints = absl::StrSplit(options.endpoints, ',');
  to.no_fresh = true;  // It measures when a commit arrives.
  absl::StatusOr<client::Client> client = client::Client::Connect(to);
  if (!client.ok()) Fail(std::string(client.status().message()));
  return *std::move(client);
}

client::Key KeyOf(const Options& options, uint64_t row) { return {options.table, row}; }

int64_t ValueOf(const std::optional<client::Item>& item) {
  if (!item) return -1;
  const client::Value* value = item->Find("value");
  if (value == nullptr || !value->is(model::Type::kNumber)) return -1;
  int64_t number = -1;
  return absl::SimpleAtoi(value->number().ToString(), &number) ? number : -1;
}

void WaitUntilReadable(client::Client& client, const client::Key& key, int64_t value) {
  const auto until = Clock::now() + kReadableLimit;
  while (true) {
    const client::Result<client::GetAnswer> got = client.Get(key).Wait();
    if (got.ok() && ValueOf(got->item) >= value) return;
    if (Clock::now() > until) Fail("a committed row was not readable within 60 s");
  }
}

// ---------------------------------------------------------------------------- lanes

struct Lane {
  Lane(const Options& options, uint64_t number)
      : options(options), number(number), random(number + 1), database(options.postgres) {}

  // Returns the first of `count` consecutive rows that no other lane changes.
  uint64_t ChooseRows(uint64_t count) {
    const uint64_t own = options.rows / options.lanes;
    return number * own + random.Below(std::max<uint64_t>(own / count, 1)) * count;
  }
  // Commits a change of `count` rows.
  void Change(uint64_t first, uint64_t count) {
    ++value;
    database.Ask(absl::StrCat("UPDATE ", options.table, " SET value = ", value,
                              " WHERE id >= ", first, " AND id < ", first + count));
    changed += count;
  }

  const Options& options;
  const uint64_t number;
  FastRandom random;
  Database database;
  int64_t value =
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1);
  uint64_t changed = 0;
  Histogram latency;
};

using Lanes = std::vector<std::unique_ptr<Lane>>;

// Runs `work` for each lane on a thread of its own.
Lanes RunLanes(const Options& options, const std::function<void(Lane&)>& work) {
  Lanes lanes;
  for (uint64_t i = 0; i < options.lanes; ++i) lanes.push_back(std::make_unique<Lane>(options, i));
  std::vector<std::thread> threads;
  for (const auto& lane : lanes) threads.emplace_back([&work, &lane] { work(*lane); });
  for (std::thread& thread : threads) thread.join();
  return lanes;
}

// Calls `change` at the lane's share of the rate until the time is over.
void AtRate(const Options& options, Lane& lane, const std::function<void()>& change) {
  const Seconds every(static_cast<double>(options.lanes) / static_cast<double>(options.rate));
  const auto begun = Clock::now();
  Seconds at = every * (static_cast<double>(lane.number) / static_cast<double>(options.lanes));
  for (; at.count() < options.seconds; at += every) {
    std::this_thread::sleep_until(begun + std::chrono::duration_cast<Clock::duration>(at));
    change();
  }
}

// The commits took `committing` seconds. All were readable after `until_readable` seconds.
void Print(const Lanes& lanes, double committing, double until_readable) {
  Histogram latency;
  uint64_t changed = 0;
  for (const auto& lane : lanes) {
    latency.Merge(lane->latency);
    changed += lane->changed;
  }
  const auto rows = static_cast<double>(changed);
  std::printf(
      "{\"committed_per_second\":%.0f,\"rows_per_second\":%.0f,\"measured\":%llu,"
      "\"p50_ms\":%.2f,\"p99_ms\":%.2f,\"max_ms\":%.2f}\n",
      rows / committing, rows / until_readable, static_cast<unsigned long long>(latency.count()),
      Milliseconds(latency.Quantile(0.5)), Milliseconds(latency.Quantile(0.99)),
      Milliseconds(latency.max()));
}

// ---------------------------------------------------------------------------- works

void Prepare(const Options& options) {
  Database database(options.postgres);
  database.Ask(absl::StrCat("CREATE TABLE ", options.table,
                            " (id bigint PRIMARY KEY, value bigint NOT NULL, note text NOT NULL)"));
  database.Ask(absl::StrCat("INSERT INTO ", options.table, " SELECT id, 0, md5(id::text) || ",
                            "md5((-id)::text) FROM generate_series(0, ", options.rows - 1, ") id"));
  database.Ask(absl::StrCat("ANALYZE ", options.table));
}

// Measures the time from the commit's answer until a strong read returns the row.
void Latency(const Options& options) {
  client::Client client = Connect(options);
  const Lanes lanes = RunLanes(options, [&](Lane& lane) {
    uint64_t count = 0;
    AtRate(options, lane, [&] {
      const uint64_t row = lane.ChooseRows(1);
      lane.Change(row, 1);
      if (++count % options.watch != 0) return;
      const auto committed = Clock::now();
      WaitUntilReadable(client, KeyOf(options, row), lane.value);
      lane.latency.Record(static_cast<uint64_t>((Clock::now() - committed).count()));
    });
  });
  Print(lanes, options.seconds, options.seconds);
}

// Commits changes as fast as PostgreSQL can. The time runs until the last one is readable.
void Rate(const Options& options) {
  client::Client client = Connect(options);
  const auto begun = Clock::now();
  std::atomic<double> committing{0};
  const Lanes lanes = RunLanes(options, [&](Lane& lane) {
    uint64_t row = 0;
    while (Seconds(Clock::now() - begun).count() < options.seconds) {
      row = lane.ChooseRows(options.per_transaction);
      lane.Change(row, options.per_transaction);
    }
    committing = Seconds(Clock::now() - begun).count();
    WaitUntilReadable(client, KeyOf(options, row), lane.value);
  });
  Print(lanes, committing, Seconds(Clock::now() - begun).count());
}

// The application writes into both stores, one after the other.
void Double(const Options& options) {
  client::Client client = Connect(options);
  const Lanes lanes = RunLanes(options, [&](Lane& lane) {
    AtRate(options, lane, [&] {
      const auto begun = Clock::now();
      const uint64_t row = lane.ChooseRows(1);
      lane.Change(row, 1);
      const auto written = client
                               .Update(KeyOf(options, row),
                                       client::Update().Set("value", client::Literal(lane.value)))
                               .Wait();
      if (!written.ok()) Fail(absl::StrCat("Fastpath: ", written.message()));
      lane.latency.Record(static_cast<uint64_t>((Clock::now() - begun).count()));
    });
  });
  Print(lanes, options.seconds, options.seconds);
}

// ------------------------------------------------------------------------ autosaves

std::string Draft(FastRandom& random) {
  std::string text(kDraftBytes, ' ');
  for (char& letter : text) letter = static_cast<char>('a' + random.Below(26));
  return text;
}

// Save number n is due at a fixed time, and sets `value` of row n % rows to `first_value` + n.
struct Saves {
  const Options& options;
  const uint64_t count = static_cast<uint64_t>(options.seconds) * options.rate;
  const uint64_t first_value = static_cast<uint64_t>(
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1));
  const Clock::time_point begun = Clock::now();

  Clock::time_point Due(uint64_t n) const {
    return begun + std::chrono::nanoseconds(n * 1'000'000'000 / options.rate);
  }
  uint64_t NanosecondsSinceDue(uint64_t n) const {
    return static_cast<uint64_t>((Clock::now() - Due(n)).count());
  }
};

// For every save, the time until a query sees it or a newer one of its row.
Histogram WatchSaves(const Saves& saves) {
  Database database(saves.options.postgres);
  std::vector<uint64_t> unseen(saves.options.rows);
  std::iota(unseen.begin(), unseen.end(), 0);
  Histogram delay;
  while (delay.count() < saves.count) {
    if (Clock::now() > saves.Due(saves.count) + kReadableLimit)
      Fail("a save was not in PostgreSQL within 60 s");
    std::this_thread::sleep_for(kWatchEvery);
    for (const auto& row : database.Ask("SELECT id, value FROM " + saves.options.table)) {
      const uint64_t value = std::stoull(row[1]);
      for (uint64_t& n = unseen.at(std::stoull(row[0])); saves.first_value + n <= value;
           n += unseen.size()) {
        delay.Record(saves.NanosecondsSinceDue(n));
      }
    }
  }
  return delay;
}

void PrintSaves(const Histogram& answer, const Histogram& delay) {
  std::printf(
      "{\"answer_p50_ms\":%.2f,\"answer_p99_ms\":%.2f,\"delay_p50_ms\":%.2f,\"delay_p99_ms\":%.2f}"
      "\n",
      Milliseconds(answer.Quantile(0.5)), Milliseconds(answer.Quantile(0.99)),
      Milliseconds(delay.Quantile(0.5)), Milliseconds(delay.Quantile(0.99)));
}

// Sends each save when it is due, also if earlier ones have no answer yet.
void Autosave(const Options& options) {
  client::Client client = Connect(options);
  const Saves saves{options};
  Histogram answer;
  Histogram delay;
  std::atomic<uint64_t> answered{0};
  std::thread watcher([&] { delay = WatchSaves(saves); });
  FastRandom random(1);
  for (uint64_t n = 0; n < saves.count; ++n) {
    std::this_thread::sleep_until(saves.Due(n));
    const uint64_t value = saves.first_value + n;
    // Two saves of a row can be in flight, and the older one must not win.
    client
        .Update(KeyOf(options, n % options.rows),
                client::Update().Set("value", value).Set("note", Draft(random)),
                !(client::Attr("value") > value))
        .Then([&, n](const client::Result<client::WriteAnswer>& saved) {
          if (!saved.ok() && saved.code() != api::CONDITION_FAILED)
            Fail("Fastpath: " + saved.message());
          answer.Record(saves.NanosecondsSinceDue(n));
          ++answered;
        });
  }
  watcher.join();
  while (answered < saves.count) std::this_thread::sleep_for(kWatchEvery);
  PrintSaves(answer, delay);
}

// The same saves, each as a transaction of PostgreSQL.
void AutosaveBySql(const Options& options) {
  const Saves saves{.options = options,
                    .begun = Clock::now() + std::chrono::seconds(1)};  // Lanes connect first.
  const Lanes lanes = RunLanes(options, [&](Lane& lane) {
    lane.database.Ask("PREPARE save AS UPDATE " + options.table +
                      " SET value = $2, note = $3 WHERE id = $1 AND value < $2");
    for (uint64_t n = lane.number; n < saves.count; n += options.lanes) {
      std::this_thread::sleep_until(saves.Due(n));
      lane.database.Ask(absl::StrCat("EXECUTE save(", n % options.rows, ", ", saves.first_value + n,
                                     ", '", Draft(lane.random), "')"));
      lane.latency.Record(saves.NanosecondsSinceDue(n));
    }
  });
  Histogram answer;
  for (const auto& lane : lanes) answer.Merge(lane->latency);
  PrintSaves(answer, answer);
}

// ------------------------------------------------------------------------- comparing

// Counts the rows that have a different value in Fastpath.
void Differences(const Options& options) {
  constexpr size_t kBatch = 100;
  Database database(options.postgres);
  client::Client client = Connect(options);
  const auto rows =
      database.Ask(absl::StrCat("SELECT id, value FROM ", options.table, " ORDER BY id"));
  uint64_t different = 0;
  for (size_t from = 0; from < rows.size(); from += kBatch) {
    std::vector<client::Operation<client::GetAnswer>> reads;
    const size_t to = std::min(rows.size(), from + kBatch);
    for (size_t i = from; i < to; ++i) {
      reads.push_back(client.Get(KeyOf(options, std::stoull(rows[i][0]))));
    }
    for (size_t i = from; i < to; ++i) {
      const client::Result<client::GetAnswer> got = std::move(reads[i - from]).Wait();
      if (!got.ok()) Fail(absl::StrCat("Fastpath: ", got.message()));
      if (ValueOf(got->item) != std::stoll(rows[i][1])) ++different;
    }
  }
  std::printf("{\"rows\":%zu,\"different\":%llu}\n", rows.size(),
              static_cast<unsigned long long>(different));
}

}  // namespace
}  // namespace fastpath::bench

int main(int argc, char** argv) {
  using namespace fastpath::bench;
  Options options;
  CLI::App app("Changes rows in PostgreSQL and looks for them in Fastpath.",
               "fastpath-bench-pairing");
  app.require_subcommand(1);
  app.fallthrough();
  app.add_option("--postgres", options.postgres, "libpq's connection string")->required();
  app.add_option("--endpoints", options.endpoints, "Fastpath's nodes")->capture_default_str();
  app.add_option("--table", options.table, "In both stores")->capture_default_str();
  app.add_option("--rows", options.rows)
      ->check(CLI::Range(1'000, 100'000'000))
      ->capture_default_str();
  app.add_option("--lanes", options.lanes, "Connections")
      ->check(CLI::Range(1, 90))
      ->capture_default_str();
  app.add_option("--seconds", options.seconds)->check(CLI::Range(1, 3'600))->capture_default_str();
  app.add_option("--rate", options.rate, "Rows changed a second (latency, double, autosave)")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str();
  app.add_option("--per-transaction", options.per_transaction, "Rows changed together (rate)")
      ->check(CLI::Range(1, 1'000))
      ->capture_default_str();
  app.add_option("--watch", options.watch, "Wait for one change in so many (latency)")
      ->check(CLI::Range(1, 1'000))
      ->capture_default_str();
  const auto add = [&](const char* name, const char* help, void (*work)(const Options&)) {
    app.add_subcommand(name, help)->callback([work, &options] { work(options); });
  };
  add("prepare", "Make the table, with its rows, in PostgreSQL", Prepare);
  add("latency", "From a commit until it is readable", Latency);
  add("rate", "As many changes as PostgreSQL commits, until the last is readable", Rate);
  add("double", "Write each change into both stores", Double);
  add("autosave", "From a save in Fastpath until PostgreSQL has it", Autosave);
  add("autosave-sql", "The same saves directly in PostgreSQL", AutosaveBySql);
  add("differences", "Count the rows that the stores have different values of", Differences);
  CLI11_PARSE(app, argc, argv);
}
