// For tests that run under with_servers.py. Their repositories have a clock that stands still, so
// only a bust or the test itself can end a cache entry.
#pragma once

#include <gmock/gmock.h>
#include <sys/socket.h>

#include <stdexcept>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/hybrid/repository/repository.h"

namespace fastpath::hybrid {

using client::Key;
using client::MakeItem;
using testing::HasSubstr;
using namespace std::chrono_literals;

inline constexpr auto kPatience = 120s;

template <class T>
T Must(Expected<T> outcome) {
  if (!outcome.ok()) throw std::runtime_error(outcome.error().message);
  return std::move(*outcome);
}

template <class T>
T Must(client::Operation<T> operation) {
  client::Result<T> result = std::move(operation).Wait();
  if (!result.ok()) throw std::runtime_error(result.message());
  return std::move(*result);
}

// "ok", or "CLASS: message".
template <class T>
std::string Told(const Expected<T>& outcome) {
  if (outcome.ok()) return "ok";
  return absl::StrCat(ErrorName(outcome.error().kind), ": ", outcome.error().message);
}

MATCHER_P2(Fails, kind, words, "") {
  *result_listener << Told(arg);
  return arg.is(kind) && Told(arg).find(words) != std::string::npos;
}

inline void Eventually(const std::string& what, const std::function<bool()>& holds) {
  for (const Instant until = SteadyNow() + kPatience; !holds(); std::this_thread::sleep_for(5ms)) {
    if (SteadyNow() > until) throw std::runtime_error("still not: " + what);
  }
}

inline std::string FromServers(const char* variable) {
  if (const char* const value = std::getenv(variable)) return value;
  throw std::runtime_error("run this test by with_servers.py");
}

// Calls a method of Servers in with_servers.py.
inline std::string Ask(const std::string& request) {
  const int socket = std::stoi(FromServers("FASTPATH_TEST_SOCKET"));
  std::string answer(4096, '\0');
  send(socket, request.data(), request.size(), 0);
  const ssize_t size = recv(socket, answer.data(), answer.size(), 0);
  if (size <= 0) std::abort();
  return answer.substr(0, static_cast<size_t>(size));
}

inline client::Item Title(const std::string& text) { return MakeItem({{"title", text}}); }
inline client::Item DraftOf(const std::string& text) { return MakeItem({{"draft", text}}); }

// One process of an application.
class Process {
 public:
  // `edit` changes the mapping file for this process alone.
  explicit Process(const std::string& entity, RepositoryOptions options = {},
                   const std::function<void(PairConfig&)>& edit = nullptr) {
    options.entities = {entity};
    options.deadline = kPatience;
    options.clock = [this] { return Instant(1h + passed.load()); };
    options.observer = [this](const Span& span) { Observe(span); };
    repository_ = Must(Repository::Open(FromServers("FASTPATH_PAIR_CONFIG"), options));
    if (!edit) return;
    PairConfig config = repository_->config();
    edit(config);
    repository_ = Must(Repository::Open(config, options));
  }
  Repository* operator->() { return &*repository_; }

  // Runs `action` once, inside a request, right after its next call such as "postgres get".
  void After(const std::string& call, std::function<void()> action) {
    std::lock_guard lock(mutex_);
    actions_[call] = std::move(action);
  }
  uint64_t Calls(Store store, const std::string& op) {
    return repository_->metrics().Calls(store, op).count();
  }
  bool HasMetric(const std::string& line) {
    return repository_->MetricsText().find("fastpath_repository_" + line) != std::string::npos;
  }

  // "VALUE from STORE"
  std::string Read(const Key& key, const std::string& attribute, const ReadOptions& options = {}) {
    const Fetched got = Must(repository_->Get(key, options));
    return absl::StrCat(got.entity ? got.entity->Text(attribute) : "nothing", " from ",
                        StoreName(got.store));
  }
  void AwaitRead(const Key& key, const std::string& attribute, const std::string& expected) {
    Eventually(expected, [&] { return Read(key, attribute) == expected; });
  }

  // These go around the repository.
  std::string Sql(const std::string& sql) {
    const auto rows = repository_->pool().Read({{sql}}, sql, SteadyNow() + kPatience);
    if (!rows.ok()) throw std::runtime_error(rows.status().ToString());
    return rows->front().size() == 0 ? "no row" : std::string(rows->front().text(0, 0));
  }
  Entity ItemOf(const Key& key) {
    return {Must(repository_->fastpath().Get(key, client::GetOptions().NoFresh()))
                .item.value_or(client::Item())};
  }
  void AwaitItem(const Key& key, const std::string& title) {
    Eventually("an item titled " + title, [&] { return ItemOf(key).Text("title") == title; });
  }
  void AwaitNothingOwed(const Key& key) {
    Eventually("nothing is owed", [&] { return !Must(repository_->fastpath().GetOwed(key)); });
  }
  // Inserts a row of version 1 titled "first", and waits for its item.
  Key Insert(const std::string& table, int id) {
    Sql(absl::StrCat("INSERT INTO ", table, " (id, title) VALUES (", id, ", 'first')"));
    AwaitItem(Key(table, id), "first");
    return Key(table, id);
  }

  std::atomic<std::chrono::milliseconds> passed{0ms};
  std::vector<std::string> traced;  // "TRACE STORE OP"

 private:
  void Observe(const Span& span) {
    const std::string call = absl::StrCat(StoreName(span.store), " ", std::string(span.op));
    std::unique_lock lock(mutex_);
    if (!span.trace.empty()) traced.push_back(std::string(span.trace) + " " + call);
    if (span.request) return;
    const auto action = actions_.extract(call);
    lock.unlock();
    if (action) action.mapped()();
  }

  std::mutex mutex_;
  std::map<std::string, std::function<void()>> actions_;
  std::optional<Repository> repository_;
};

// While it lives, nothing is projected or consolidated.
struct PausedPair {
  PausedPair() { Ask("pause_pair"); }
  ~PausedPair() { Ask("resume_pair"); }
};

struct EndedPair {
  EndedPair() { Ask("end_pair"); }
  ~EndedPair() { Ask("start_pair"); }
};

inline void InThreads(int count, const std::function<void(int)>& work) {
  std::vector<std::jthread> threads;
  for (int i = 0; i < count; ++i) threads.emplace_back([&, i] { EXPECT_NO_THROW(work(i)); });
}

}  // namespace fastpath::hybrid
