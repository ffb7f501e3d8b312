#include "client/hybrid/metrics/families.h"

#include <prometheus/text_serializer.h>

#include <utility>

namespace fastpath::hybrid {

MetricFamilies::MetricFamilies(std::string prefix) : prefix_(std::move(prefix)) {}

void MetricFamilies::Begin(const std::string& name, Type type, std::string help) {
  families_.push_back({.name = prefix_ + name, .help = std::move(help), .type = type});
}

void MetricFamilies::Add(double value, Labels labels) {
  // The family's type decides which of the two values the library writes.
  families_.back().metric.push_back(
      {.label = std::move(labels), .counter = {value}, .gauge = {value}});
}

void MetricFamilies::Add(Histogram histogram, Labels labels) {
  families_.back().metric.push_back(
      {.label = std::move(labels), .histogram = std::move(histogram)});
}

std::string MetricFamilies::Text() const {
  return prometheus::TextSerializer().Serialize(families_);
}

}  // namespace fastpath::hybrid
