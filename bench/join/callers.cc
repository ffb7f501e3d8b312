#include "bench/join/callers.h"

#include <condition_variable>
#include <memory>
#include <mutex>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/generator/program.h"
#include "bench/join/shop.h"

namespace fastpath::bench {

Callers::Caller& Callers::Add() {
  return callers_.emplace_back(Caller{FastRandom(std::random_device{}())});
}

void Callers::AddBlocking(std::function<bool(uint64_t id)> read) { Add().read = std::move(read); }

void Callers::AddBySql(const std::string& url, const std::string& query) {
  const auto database = std::make_shared<Database>(url);
  const std::string sql = absl::StrCat("SELECT * FROM (", query, ") page WHERE id = $1");
  // PostgreSQL plans a prepared statement six times before it keeps a plan.
  for (int i = 0; i < 6; ++i) database->Run(sql, 0);
  AddBlocking([database, sql](uint64_t order) {
    if (database->Run(sql, order).size() != 1) Die("an order has no page");
    return true;
  });
}

void Callers::AddByBlockingGet(Items& items) {
  AddBlocking([&items](uint64_t id) { return items.Take(items.Get(id).Wait()).has_value(); });
}

void Callers::AddByCallbacks(Items& items) { Add().items = &items; }

void Callers::AddBySchedule(Items& items, uint64_t per_second) {
  AddByCallbacks(items);
  callers_.back().per_second = per_second;
}

void Callers::Start(Clock::time_point from, Clock::time_point until) {
  begun_ = Clock::now();
  from_ = from;
  until_ = until;
  running_.emplace(std::ssize(callers_));
  for (Caller& caller : callers_) {
    if (caller.read) {
      caller.thread = std::jthread([this, &caller] { ReadInLoop(caller); });
    } else if (caller.per_second > 0) {
      caller.thread = std::jthread([this, &caller] { ReadBySchedule(caller); });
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
  for (bool more = true; more;) {
    if (per_second_ > 0) {
      std::this_thread::sleep_until(
          begun_ + std::chrono::nanoseconds(next_++ * 1'000'000'000 / per_second_));
    }
    const Clock::time_point begun = Clock::now();
    more = Record(caller, begun, caller.read(caller.random.Below(rows_)));
  }
  running_->count_down();
}

void Callers::ReadByCallback(Caller& caller) {
  const Clock::time_point begun = Clock::now();
  caller.items->Get(caller.random.Below(rows_))
      .Then([this, &caller, begun](client::Result<client::GetAnswer> got) {
        const bool succeeded = caller.items->Take(std::move(got)).has_value();
        if (Record(caller, begun, succeeded)) return ReadByCallback(caller);
        running_->count_down();
      });
}

void Callers::ReadBySchedule(Caller& caller) {
  const Clock::duration interval = std::chrono::nanoseconds(1'000'000'000 / caller.per_second);
  std::mutex recording;  // A read that has ended already calls back on this thread.
  std::condition_variable ended;
  uint64_t reads = 0;
  uint64_t answers = 0;
  for (Clock::time_point due = Clock::now(); due < until_.load(); due += interval, ++reads) {
    std::this_thread::sleep_until(due);
    caller.items->Get(caller.random.Below(rows_))
        .Then([&, due](client::Result<client::GetAnswer> got) {
          std::lock_guard lock(recording);
          Record(caller, due, caller.items->Take(std::move(got)).has_value());
          ++answers;
          ended.notify_one();
        });
  }
  std::unique_lock lock(recording);
  ended.wait(lock, [&] { return answers == reads; });
  running_->count_down();
}

bool Callers::Record(Caller& caller, Clock::time_point begun, bool succeeded) const {
  const Clock::time_point now = Clock::now();
  if (now > until_.load()) return false;
  if (succeeded && begun >= from_) {
    caller.latency.Record(static_cast<uint64_t>((now - begun).count()));
  }
  return true;
}

}  // namespace fastpath::bench
