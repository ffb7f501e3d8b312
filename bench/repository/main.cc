// fastpath-bench-hybrid: one measurement of bench/hybrid, which makes the servers and tables. It
// prints a line of JSON, with times in nanoseconds.
#include <thread>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "bench/generator/histogram.h"
#include "bench/generator/keys.h"
#include "bench/repository/mix.h"

namespace fastpath::bench {
namespace {

using hybrid::Repository;
using hybrid::SteadyNow;

constexpr char kUsage[] =
    "usage: fastpath-bench-hybrid WORK DOCUMENTS SECONDS THREADS PROCESSES PAIR_FILE URL "
    "REDIS_PORT [CALLS_PER_SECOND]\n"
    "WORK is drafts, hit, path, postgres, redis, repository or tokens. bench/hybrid runs it.";

void ForEachDocument(const MixOptions& options,
                     const std::function<void(const client::Key&)>& work) {
  constexpr uint64_t kThreads = 256;
  std::vector<std::jthread> threads;
  for (uint64_t first = 0; first < kThreads; ++first) {
    threads.emplace_back([&, first] {
      for (uint64_t id = first; id < options.documents; id += kThreads) work({kDocuments, id});
    });
  }
}

// The times include one reading of the clock, and the release of the entity.
void MeasureHits(Repository& repository, const MixOptions& options) {
  ForEachDocument(options, [&](const client::Key& key) { OrFail(repository.Get(key)); });
  const KeyChooser keys(Distribution::kZipfian, options.documents);
  FastRandom random(1);
  Histogram hits;
  for (const auto until = SteadyNow() + options.time; SteadyNow() < until;) {
    const client::Key key(kDocuments, keys.Choose(random, 0));
    const auto begun = SteadyNow();
    if (OrFail(repository.Get(key)).store == hybrid::Store::kCache) hits.Record(NanosSince(begun));
  }
  absl::PrintF("{\"p50\": %d, \"p99\": %d}\n", hits.Quantile(0.5), hits.Quantile(0.99));
}

// Misses of the cache, with their fills, mixed at random with gets of the bare client.
void MeasurePath(Repository& repository, const MixOptions& options) {
  FastRandom random(1);
  Histogram bare;
  Histogram misses;
  for (const auto until = SteadyNow() + options.time; SteadyNow() < until;) {
    const client::Key key(kDocuments, random.Below(options.documents));
    const auto begun = SteadyNow();
    if (random.Below(2) == 0) {
      if (!repository.fastpath().Get(key, client::GetOptions().NoFresh()).Wait().ok())
        Fail("a get failed");
      bare.Record(NanosSince(begun));
    } else if (OrFail(repository.Get(key)).store == hybrid::Store::kFastpath) {
      misses.Record(NanosSince(begun));
    }
  }
  absl::PrintF("{\"p50\": %d, \"bare_p50\": %d}\n", misses.Quantile(0.5), bare.Quantile(0.5));
}

uint32_t Count(const std::string& text) {
  uint32_t count = 0;
  if (!absl::SimpleAtoi(text, &count) || count == 0) Fail(text + " is not a positive number");
  return count;
}

void Measure(const std::vector<std::string>& arguments) {
  if (arguments.size() != 8 && arguments.size() != 9) Fail(kUsage);
  const std::string& work = arguments[0];
  MixOptions options{Count(arguments[1]), Count(arguments[3]),
                     std::chrono::seconds(Count(arguments[2])), work == "tokens"};
  if (arguments.size() == 9) options.offered = Count(arguments[8]);
  const std::string& url = arguments[6];
  const auto redis_port = static_cast<int>(Count(arguments[7]));
  if (work == "postgres") return RunMix(options, [&] { return OnPostgres(url); });
  if (work == "redis") return RunMix(options, [&] { return WithRedis(url, redis_port); });
  std::vector<Repository> repositories;
  while (repositories.size() < Count(arguments[4])) {
    repositories.push_back(OrFail(Repository::Open(
        arguments[5], {.entities = {kDocuments}, .deadline = std::chrono::minutes(1)})));
  }
  if (work == "hit") return MeasureHits(repositories[0], options);
  if (work == "path") return MeasurePath(repositories[0], options);
  if (work == "repository" || work == "tokens") {
    return RunMix(options, [&] { return OnRepositories(repositories); });
  }
  if (work != "drafts") Fail(kUsage);
  ForEachDocument(options, [&](const client::Key& key) {
    OrFail(repositories[0].Save(key, client::MakeItem({{"draft", DraftText(0)}}),
                                hybrid::kAnyVersion));
  });
}

}  // namespace
}  // namespace fastpath::bench

int main(int argc, char** argv) { fastpath::bench::Measure({argv + 1, argv + argc}); }
