#include "client/hybrid/repository/metrics.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "client/trace.h"

namespace fastpath::hybrid {
namespace {

constexpr std::array<int64_t, 17> kBoundsUs = {
    1,      2,      10,     100,     250,     500,       1'000,     2'500,     5'000,
    10'000, 25'000, 50'000, 100'000, 250'000, 1'000'000, 2'500'000, 10'000'000};

size_t ThreadNumber() {
  static std::atomic<size_t> next{0};
  static thread_local const size_t number = next++;
  return number;
}

}  // namespace

const char* StoreName(Store store) {
  constexpr std::array kNames = {"cache", "fastpath", "postgres"};
  return kNames[static_cast<size_t>(store)];
}

std::string MetricHead(const std::string& name, const char* type, const char* help) {
  return absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " ", type, "\n");
}

void Metrics::Series::Record(Instant begun, std::optional<ErrorClass> error) {
  static_assert(kBoundsUs.size() + 1 == kBuckets);
  const std::chrono::nanoseconds took = SteadyNow() - begun;
  size_t bucket = 0;
  while (bucket < kBoundsUs.size() && took.count() > kBoundsUs[bucket] * 1000) ++bucket;
  Stripe& stripe = stripes_[ThreadNumber() % stripes_.size()];
  stripe.buckets[bucket].fetch_add(1, std::memory_order_relaxed);
  stripe.sum_ns.fetch_add(static_cast<uint64_t>(took.count()), std::memory_order_relaxed);
  if (error) ++errors_[static_cast<size_t>(*error)];
  if (observer_ == nullptr) return;
  (*observer_)(
      {client::TraceScope::Current(), labels_.request, labels_.store, labels_.op, took, error});
}

uint64_t Metrics::Series::count() const {
  uint64_t count = 0;
  for (const Stripe& stripe : stripes_) {
    for (const std::atomic<uint64_t>& bucket : stripe.buckets) count += bucket;
  }
  return count;
}

std::string Metrics::Series::Labels() const {
  const std::string op =
      absl::StrReplaceAll(std::string(labels_.op), {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}});
  return absl::StrCat("store=\"", StoreName(labels_.store), "\",op=\"", op, "\"");
}

void Metrics::Series::AppendHistogram(const std::string& name, std::string& out) const {
  const std::string labels = Labels();
  uint64_t count = 0;
  for (size_t i = 0; i < kBuckets; ++i) {
    for (const Stripe& stripe : stripes_) count += stripe.buckets[i];
    const std::string bound =
        i < kBoundsUs.size() ? absl::StrCat(static_cast<double>(kBoundsUs[i]) / 1e6) : "+Inf";
    absl::StrAppend(&out, name, "_bucket{", labels, ",le=\"", bound, "\"} ", count, "\n");
  }
  double sum_s = 0;
  for (const Stripe& stripe : stripes_) sum_s += static_cast<double>(stripe.sum_ns) / 1e9;
  absl::StrAppendFormat(&out, "%s_sum{%s} %.9f\n", name, labels, sum_s);
  absl::StrAppend(&out, name, "_count{", labels, "} ", count, "\n");
}

void Metrics::Series::AppendErrors(const std::string& name, std::string& out) const {
  const std::string labels = Labels();
  for (size_t i = 0; i < kErrorClasses; ++i) {
    absl::StrAppend(&out, name, "{", labels, ",class=\"", ErrorName(static_cast<ErrorClass>(i)),
                    "\"} ", errors_[i].load(), "\n");
  }
}

Metrics::Series& Metrics::Find(bool request, Store store, const std::string& op) {
  std::lock_guard lock(mutex_);
  const bool fits = series_.size() < kSeriesLimit || series_.contains({request, store, op});
  const auto [place, fresh] = series_.try_emplace({request, store, fits ? op : "other"});
  if (fresh) {
    place->second.labels_ = {.request = request, .store = store, .op = std::get<2>(place->first)};
    if (observer_) place->second.observer_ = &observer_;
  }
  return place->second;
}

std::string Metrics::Text() const {
  std::lock_guard lock(mutex_);
  std::string out;
  for (const bool request : {true, false}) {
    const std::string stem = request ? "fastpath_repository_request" : "fastpath_repository_call";
    std::string times = MetricHead(
        stem + "_seconds", "histogram",
        request ? "Requests, by the store that decided the answer." : "Calls to the stores.");
    std::string errors = MetricHead(stem + "_errors_total", "counter", "Failures, by class.");
    for (const auto& [key, series] : series_) {
      if (series.labels_.request != request) continue;
      series.AppendHistogram(stem + "_seconds", times);
      series.AppendErrors(stem + "_errors_total", errors);
    }
    absl::StrAppend(&out, times, errors);
  }
  return out;
}

}  // namespace fastpath::hybrid
