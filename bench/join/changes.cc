#include "bench/join/changes.h"

#include <random>

#include "bench/generator/keys.h"
#include "bench/generator/program.h"

namespace fastpath::bench {
namespace {

constexpr size_t kWriters = 16;  // They must keep the schedule while commits are slow.
constexpr size_t kUnpausedWriters = 4;
constexpr std::chrono::microseconds kPollEvery{500};
constexpr std::chrono::minutes kLagLimit{1};

constexpr char kChangeOrder[] =
    "UPDATE orders SET state = CASE state WHEN 'open' THEN 'held' ELSE 'open' END,"
    " revision = revision + 1 WHERE id = $1 RETURNING revision";

// A customer's change reaches 5 pages on average, a product's 10, and the others one.
const char* ChooseStatement(FastRandom& random) {
  const uint64_t percent = random.Below(100);
  if (percent < 40) return kChangeOrder;
  if (percent < 70) {
    return "UPDATE lines SET quantity = quantity % 10 + 1 WHERE order_id = $1 AND number = 1";
  }
  if (percent < 80) {
    return "INSERT INTO lines SELECT $1::bigint, coalesce(max(number), 0) + 1, $1, 1, 100"
           " FROM lines WHERE order_id = $1 ON CONFLICT DO NOTHING";
  }
  if (percent < 90) {
    return "DELETE FROM lines WHERE order_id = $1"
           " AND number = (SELECT max(number) FROM lines WHERE order_id = $1)";
  }
  if (percent < 95) return "UPDATE customers SET city = left(md5(city), 10) WHERE id = $1 / 5";
  return "UPDATE products SET name = left(md5(name), 24) WHERE id = $1";
}

int64_t RevisionOf(const client::Item& page) {
  const client::Value* const value = page.Find("revision");
  int64_t revision = 0;
  if (value == nullptr || !value->number().ToInt64(revision)) Die("an item has no revision");
  return revision;
}

Clock::duration DueAfter(uint64_t number, uint64_t per_second) {
  return std::chrono::nanoseconds(number * 1'000'000'000 / per_second);
}

}  // namespace

Changes::Changes(Options options)
    : options_(std::move(options)),
      probe_(options_.notes.empty() ? kChangeOrder : ChangeOfNote(options_.notes)) {
  if (options_.per_second == 0U) return;
  const size_t writers = options_.per_second ? kWriters : kUnpausedWriters;
  while (databases_.size() <= writers) databases_.emplace_back(options_.url);
  begun_ = Clock::now();
  for (size_t i = 0; i < writers; ++i) {
    threads_.emplace_back([this, i](const std::stop_token& stop) { Change(databases_[i], stop); });
  }
  threads_.emplace_back([this](const std::stop_token& stop) { Probe(databases_.back(), stop); });
}

Histogram Changes::Stop(Clock::time_point from) {
  for (std::jthread& thread : threads_) thread.request_stop();
  threads_.clear();
  Histogram lags;
  for (const Lag& lag : lags_) {
    if (lag.committed >= from) lags.Record(static_cast<uint64_t>(lag.took.count()));
  }
  return lags;
}

void Changes::Change(Database& database, const std::stop_token& stop) {
  FastRandom random(std::random_device{}());  // Each run changes other rows.
  while (!stop.stop_requested()) {
    if (options_.per_second) {
      std::this_thread::sleep_until(begun_ +
                                    DueAfter(next_++, *options_.per_second - kProbesPerSecond));
    }
    database.Run(options_.notes.empty() ? ChooseStatement(random) : probe_,
                 random.Below(options_.rows));
    ++committed_;
  }
}

void Changes::Probe(Database& database, const std::stop_token& stop) {
  FastRandom random(std::random_device{}());
  for (uint64_t number = 0; !stop.stop_requested(); ++number) {
    std::this_thread::sleep_until(begun_ + DueAfter(number, kProbesPerSecond));
    const uint64_t id = random.Below(options_.rows);
    const int64_t revision = std::stoll(std::string(database.Run(probe_, id).text(0, 0)));
    ++committed_;
    if (options_.items != nullptr) AwaitRevision(id, revision);
  }
}

void Changes::AwaitRevision(uint64_t id, int64_t revision) {
  Items& items = *options_.items;
  const Clock::time_point committed = Clock::now();
  for (;; std::this_thread::sleep_for(kPollEvery)) {
    const std::optional<client::Item> item = items.Take(items.Get(id).Wait());
    if (!item) return;
    const bool behind = RevisionOf(*item) < revision;
    if (items.fresh()) items.NoteChecked(/*stale=*/behind);
    if (items.fresh() || !behind) break;
    if (Clock::now() - committed > kLagLimit) Die("an item lacks a change after a minute");
  }
  lags_.push_back({committed, Clock::now() - committed});
}

}  // namespace fastpath::bench
