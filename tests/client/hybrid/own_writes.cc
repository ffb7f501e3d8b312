// own_writes URL ENDPOINT TABLE CYCLES ADDRESS...
//
// Commits to PostgreSQL, waits until the pair has served the commit, and reads the row from
// Fastpath. Several threads do so, each with its own row, at least CYCLES times and until standard
// input ends. The exit code is 1 at the first read that does not have the commit. ADDRESS: of the
// pair's daemons. The table has the columns (id int PRIMARY KEY, n int, ...).
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/client.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/wait.h"

namespace {

using fastpath::client::Client;
using fastpath::client::Key;
using fastpath::hybrid::PairWaiter;
using fastpath::hybrid::Postgres;

constexpr int kThreads = 4;
constexpr int kFirstRow = 1'000'000;
constexpr std::chrono::seconds kPatience{60};  // Long, because daemons are killed meanwhile.

[[noreturn]] void Fail(const std::string& what) {
  std::fprintf(stderr, "%s\n", what.c_str());
  std::_Exit(1);
}

std::string Ask(Postgres& postgres, const std::string& sql) {
  const auto rows = postgres.Query(sql, "run the test");
  if (!rows.ok()) Fail(rows.status().ToString());
  return rows->size() == 0 ? "" : std::string(rows->text(0, 0));
}

// The row's new state. Every seventh cycle deletes it.
std::string Change(const std::string& table, int row, int cycle) {
  if (cycle % 7 == 6) return absl::StrCat("DELETE FROM ", table, " WHERE id = ", row);
  return absl::StrCat("INSERT INTO ", table, " (id, n) VALUES (", row, ", ", cycle,
                      ") ON CONFLICT (id) DO UPDATE SET n = excluded.n");
}

std::string Read(Client& client, const std::string& table, int row) {
  const auto got = client.Get(Key(table, row), fastpath::client::GetOptions().NoFresh()).Wait();
  if (!got.ok()) Fail(got.message());
  if (!got->item) return "nothing";
  const auto* const n = got->item->Find("n");
  return n == nullptr ? "no n" : n->number().ToString();
}

void Run(const char* url, Client& client, const std::string& table, const PairWaiter& pair, int row,
         const std::atomic<bool>& may_end, std::atomic<int>& done, int cycles) {
  auto postgres = Postgres::Connect({.url = url});
  if (!postgres.ok()) Fail(postgres.status().ToString());
  for (int cycle = 0; !may_end || done < cycles; ++cycle, ++done) {
    // Without a flush a commit returns before the server could send it.
    Ask(*postgres, absl::StrCat("SET synchronous_commit = ", cycle % 10 == 0 ? "off" : "on"));
    Ask(*postgres, Change(table, row, cycle));
    const std::string position = Ask(*postgres, "SELECT pg_current_wal_insert_lsn()");
    const auto served = pair.Wait(position, kPatience);
    if (!served.ok()) Fail(served.status().ToString());
    const std::string wanted = cycle % 7 == 6 ? "nothing" : std::to_string(cycle);
    const std::string found = Read(client, table, row);
    if (found == wanted) continue;
    Fail(absl::StrCat("row ", row, ", committed before ", position, ": ", wanted, " expected, ",
                      found, " read"));
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 6) Fail("own_writes URL ENDPOINT TABLE CYCLES ADDRESS...");
  auto client = Client::Connect({.endpoints = {argv[2]}});
  if (!client.ok()) Fail(client.status().ToString());
  const std::string table = argv[3];
  const int cycles = std::atoi(argv[4]);
  std::atomic<int> done{0};
  std::atomic<bool> may_end{false};
  const PairWaiter pair(std::vector<std::string>(argv + 5, argv + argc));
  std::vector<std::thread> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back(
        [&, i] { Run(argv[1], *client, table, pair, kFirstRow + i, may_end, done, cycles); });
  }
  while (std::getchar() != EOF) continue;
  may_end = true;
  for (std::thread& thread : threads) thread.join();
  std::printf("%d cycles of commit, wait and read\n", done.load());
}
