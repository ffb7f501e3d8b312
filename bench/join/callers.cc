#include "bench/join/callers.h"

#include <memory>
#include <random>

#include "absl/strings/str_cat.h"
#include "bench/join/shop.h"
#include "bench/program.h"

namespace fastpath::bench {

Callers::Caller& Callers::Add() {
  return callers_.emplace_back(Caller{FastRandom(std::random_device{}())});
}

void Callers::AddBySql(const std::string& url, const std::string& query) {
  const auto database = std::make_shared<Database>(url);
  const std::string sql = absl::StrCat("SELECT * FROM (", query, ") page WHERE id = $1");
  // PostgreSQL plans a prepared statement six times before it keeps a plan.
  for (int i = 0; i < 6; ++i) database->Run(sql, 0);
  Add().read = [database, sql](uint64_t order) {
    if (database->Run(sql, order).size() != 1) Die("an order has no page");
  };
}

void Callers::AddByBlockingGet(client::Client& client) {
  Add().read = [&client](uint64_t order) { PageOf(client.Get(PageKey(order)).Wait()); };
}

void Callers::AddByCallbacks(client::Client& client) { Add().client = &client; }

void Callers::Start(Clock::time_point from, Clock::time_point until) {
  from_ = from;
  until_ = until;
  running_.emplace(std::ssize(callers_));
  for (Caller& caller : callers_) {
    if (caller.read) {
      caller.thread = std::jthread([this, &caller] { ReadInLoop(caller); });
    } else {
      ReadByCallback(caller);
    }
  }
}

Histogram Callers::Join() {
  running_->wait();
  Histogram all;
  for (const Caller& caller : callers_) all.Merge(caller.latency);
  return all;
}

void Callers::ReadInLoop(Caller& caller) {
  Clock::time_point begun;
  do {
    begun = Clock::now();
    caller.read(caller.random.Below(orders_));
  } while (Record(caller, begun));
  running_->count_down();
}

void Callers::ReadByCallback(Caller& caller) {
  const Clock::time_point begun = Clock::now();
  caller.client->Get(PageKey(caller.random.Below(orders_)))
      .Then([this, &caller, begun](client::Result<client::GetAnswer> got) {
        PageOf(std::move(got));
        if (Record(caller, begun)) return ReadByCallback(caller);
        running_->count_down();
      });
}

bool Callers::Record(Caller& caller, Clock::time_point begun) const {
  const Clock::time_point now = Clock::now();
  if (now > until_) return false;
  if (begun >= from_) caller.latency.Record(static_cast<uint64_t>((now - begun).count()));
  return true;
}

}  // namespace fastpath::bench
