#include "bench/repository/mix.h"

#include <sys/prctl.h>

#include <algorithm>
#include <cmath>
#include <mutex>
#include <thread>

#include "absl/strings/str_format.h"
#include "bench/generator/histogram.h"
#include "bench/generator/keys.h"

namespace fastpath::bench {
namespace {

// The open loop begins unmeasured, while the servers finish the work of the closed one, and
// the repositories forget its rates and delays.
constexpr std::chrono::seconds kSettleTime{4};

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
  void Merge(const Tally& other) {
    reads.Merge(other.reads);
    writes.Merge(other.writes);
    stale += other.stale;
  }
  // Returns members of a JSON object, whose names begin with `prefix`.
  std::string Fields(const char* prefix, std::chrono::seconds time) const {
    return absl::StrFormat(R"("%1$srate": %2$d, "%1$sreads": %3$d, "%1$sstale": %4$d, )"
                           R"("%1$sp50": %5$d, "%1$sp95": %6$d, "%1$swrite_p50": %7$d)",
                           prefix, (reads.count() + writes.count()) / time.count(), reads.count(),
                           stale, reads.Quantile(0.5), reads.Quantile(0.95), writes.Quantile(0.5));
  }

  Histogram reads;
  Histogram writes;
  uint64_t stale = 0;
};

// Poisson arrivals, which all threads share. A call's latency counts from its arrival, also if no
// thread was free then.
class Arrivals {
 public:
  Arrivals(double per_second, hybrid::Instant from) : gap_(1 / per_second), due_(from) {}

  // Takes the next arrival, sleeps until it is due, and returns its time.
  hybrid::Instant Await() {
    std::unique_lock lock(mutex_);
    due_ += std::chrono::round<std::chrono::nanoseconds>(-std::log1p(-random_.Fraction()) * gap_);
    const hybrid::Instant due = due_;
    lock.unlock();
    std::this_thread::sleep_until(due);
    return due;
  }

 private:
  const std::chrono::duration<double> gap_;
  std::mutex mutex_;
  FastRandom random_{1};
  hybrid::Instant due_;
};

class Mix {
 public:
  Mix(const MixOptions& options, const std::function<std::unique_ptr<Application>()>& open)
      : options_(options),
        documents_(options.documents),
        keys_(Distribution::kZipfian, options.documents) {
    for (size_t i = 0; i < options.threads; ++i) lanes_.push_back({open(), FastRandom(i + 1)});
  }

  // Measures the calls that begin within the options' time after `from`. `next` returns when a
  // thread's next call is to begin, and tells that time.
  Tally Run(hybrid::Instant from, const std::function<hybrid::Instant()>& next) {
    std::vector<Tally> tallies(lanes_.size());
    std::vector<std::thread> threads;
    for (size_t lane = 0; lane < lanes_.size(); ++lane) {
      threads.emplace_back([&, lane] {
        prctl(PR_SET_TIMERSLACK, 1);  // Otherwise each sleep lasts up to 50 µs longer.
        Tally warm_up;
        for (auto begun = next(); begun < from + options_.time; begun = next()) {
          Call(lane, begun, begun < from ? warm_up : tallies[lane]);
        }
      });
    }
    for (std::thread& thread : threads) thread.join();
    Tally all;
    for (const Tally& tally : tallies) all.Merge(tally);
    return all;
  }

 private:
  struct Lane {
    std::unique_ptr<Application> application;
    FastRandom random;
  };

  void Call(size_t lane, hybrid::Instant begun, Tally& tally) {
    auto& [application, random] = lanes_[lane];
    const uint64_t kind = random.Below(100);
    const bool read = kind < 90;
    uint64_t id = keys_.Choose(random, lane);
    tally.stale += read && documents_[id].ReadIsStale(*application, id, options_.tokens);
    while (!read && !documents_[id].TryWrite(*application, id, kind == 99)) {
      id = keys_.Choose(random, lane);
    }
    (read ? tally.reads : tally.writes).Record(NanosSince(begun));
  }

  const MixOptions& options_;
  std::vector<Document> documents_;
  const KeyChooser keys_;
  std::vector<Lane> lanes_;
};

}  // namespace

void RunMix(const MixOptions& options, const std::function<std::unique_ptr<Application>()>& open) {
  Mix mix(options, open);
  const Tally closed = mix.Run(hybrid::SteadyNow() + options.time, hybrid::SteadyNow);
  std::string fields = closed.Fields("", options.time);
  if (options.offered > 0) {
    const hybrid::Instant now = hybrid::SteadyNow();
    Arrivals arrivals(options.offered, now);
    const Tally paced =
        mix.Run(now + std::min(options.time, kSettleTime), [&] { return arrivals.Await(); });
    fields += ", " + paced.Fields("offered_", options.time);
  }
  absl::PrintF("{%s}\n", fields);
}

}  // namespace fastpath::bench
