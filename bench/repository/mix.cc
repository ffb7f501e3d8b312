#include "bench/repository/mix.h"

#include <mutex>
#include <thread>

#include "absl/strings/str_format.h"
#include "bench/histogram.h"
#include "bench/keys.h"

namespace fastpath::bench {
namespace {

class Document {
 public:
  bool ReadIsStale(Application& application, uint64_t id, bool with_token) {
    std::unique_lock lock(mutex_);
    const Edition due = acknowledged_;
    hybrid::WriteToken token = with_token ? token_ : hybrid::WriteToken();
    lock.unlock();
    const Edition got = application.Read(id, std::move(token));
    return got.version < due.version || got.draft < due.draft;
  }

  // False: another thread is writing it. A document has one editor, so its drafts have an order.
  bool TryWrite(Application& application, uint64_t id, bool publish) {
    const std::unique_lock editing(editor_, std::try_to_lock);
    if (!editing) return false;
    const uint64_t draft = NanosSince({});
    const hybrid::Saved saved =
        publish ? application.Publish(id) : application.Autosave(id, DraftText(draft));
    const std::lock_guard lock(mutex_);
    token_.Add(saved.token);
    (publish ? acknowledged_.version : acknowledged_.draft) = publish ? saved.version : draft;
    return true;
  }

 private:
  std::mutex editor_;
  std::mutex mutex_;
  Edition acknowledged_;
  hybrid::WriteToken token_;
};

struct Tally {
  Histogram reads;
  Histogram writes;
  uint64_t stale = 0;
};

}  // namespace

void RunMix(const MixOptions& options, const std::function<std::unique_ptr<Application>()>& open) {
  std::vector<Document> documents(options.documents);
  const KeyChooser keys(Distribution::kZipfian, options.documents);
  const hybrid::Instant from = hybrid::SteadyNow() + options.time;
  std::vector<Tally> tallies(options.threads);
  const auto work = [&](size_t lane) {
    const std::unique_ptr<Application> application = open();
    FastRandom random(lane + 1);
    for (auto begun = hybrid::SteadyNow(); begun < from + options.time;
         begun = hybrid::SteadyNow()) {
      const uint64_t kind = random.Below(100);
      const bool read = kind < 90;
      uint64_t id = keys.Choose(random, lane);
      const bool stale = read && documents[id].ReadIsStale(*application, id, options.tokens);
      while (!read && !documents[id].TryWrite(*application, id, kind == 99))
        id = keys.Choose(random, lane);
      if (begun < from) continue;
      (read ? tallies[lane].reads : tallies[lane].writes).Record(NanosSince(begun));
      tallies[lane].stale += stale;
    }
  };
  std::vector<std::thread> threads;
  for (size_t lane = 0; lane < options.threads; ++lane) threads.emplace_back(work, lane);
  Tally all;
  for (size_t lane = 0; lane < options.threads; ++lane) {
    threads[lane].join();
    all.reads.Merge(tallies[lane].reads);
    all.writes.Merge(tallies[lane].writes);
    all.stale += tallies[lane].stale;
  }
  absl::PrintF(R"({"rate": %d, "reads": %d, "stale": %d, "p50": %d, "p95": %d, "write_p50": %d})"
               "\n",
               (all.reads.count() + all.writes.count()) / options.time.count(), all.reads.count(),
               all.stale, all.reads.Quantile(0.5), all.reads.Quantile(0.95),
               all.writes.Quantile(0.5));
}

}  // namespace fastpath::bench
