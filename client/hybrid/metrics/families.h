// Collects the samples of one scrape, and has prometheus-cpp write them as text. The daemon and the
// repository count in their own variables, so they need no registry of that library.
//
// Not thread-safe.
#pragma once

#include <prometheus/metric_family.h>

#include <string>
#include <vector>

namespace fastpath::hybrid {

class MetricFamilies {
 public:
  using Type = prometheus::MetricType;
  using Labels = std::vector<prometheus::ClientMetric::Label>;
  using Histogram = prometheus::ClientMetric::Histogram;

  // Every name gets `prefix`.
  explicit MetricFamilies(std::string prefix);

  // The samples that follow belong to this family. A family without samples is written, too.
  void Begin(const std::string& name, Type type, std::string help);
  // REQUIRES: the latest family is a counter or a gauge.
  void Add(double value, Labels labels = {});
  // The library adds the bucket +Inf. REQUIRES: the latest family is a histogram.
  void Add(Histogram histogram, Labels labels);

  std::string Text() const;

 private:
  const std::string prefix_;
  std::vector<prometheus::MetricFamily> families_;
};

}  // namespace fastpath::hybrid
