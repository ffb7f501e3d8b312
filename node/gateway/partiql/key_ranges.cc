#include "node/gateway/partiql/key_ranges.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/gateway/partiql/where.h"
#include "partition/model/key.h"
#include "partition/model/key_range.h"

namespace fastpath::node::gateway::partiql {
namespace {

using Candidates = std::optional<std::set<std::string_view>>;  // Nullopt: any value.

Candidates CandidatesOf(const api::Condition& condition, const std::string& key) {
  Candidates found;
  if (const auto values = EqualValues(condition, key); !values.empty()) {
    found.emplace(values.begin(), values.end());
  }
  for (const api::Condition& part : condition.all().list()) {
    Candidates own = CandidatesOf(part, key);
    if (own && (!found || own->size() < found->size())) found = std::move(own);
  }
  for (const api::Condition& part : condition.any().list()) {
    Candidates own = CandidatesOf(part, key);
    if (!own) return std::nullopt;
    if (!found) found.emplace();
    found->merge(*own);
  }
  return found;
}

// A range of sort keys.
struct Span {
  api::SortCondition sort;
  std::string_view low, high;  // The values of an inequality or BETWEEN; empty: none.
  model::KeyPartRange keys;
};
using Spans = std::vector<Span>;

// Finds the spans of one partition key.
class SpanFinder {
 public:
  SpanFinder(const api::Table& schema, std::string_view partition, size_t limit)
      : schema_(schema),
        partition_(partition),
        limit_(limit),
        whole_{.keys = *model::RangeOfQuery(schema, partition, nullptr)} {}

  // Ascending and disjoint.
  Spans Of(const api::Condition& condition) {
    if (!condition.has_all() && !condition.has_any()) return Disjoint(OfTest(condition));
    Spans spans;
    if (condition.has_all()) spans.push_back(whole_);
    for (const api::Condition& part : condition.all().list()) spans = Common(spans, Of(part));
    for (const api::Condition& part : condition.any().list()) {
      for (Span& span : Of(part)) spans.push_back(std::move(span));
    }
    return Disjoint(std::move(spans));
  }

  const absl::Status& status() const { return status_; }

 private:
  Spans OfTest(const api::Condition& test) {
    const auto partitions = EqualValues(test, schema_.partition_key().name());
    if (!partitions.empty() && std::count(partitions.begin(), partitions.end(), partition_) == 0) {
      return {};
    }
    const auto values = EqualValues(test, schema_.sort_key().name());
    if (values.empty() || values.size() > limit_) return {OfRangeTest(test)};
    Spans spans;
    for (const std::string_view value : values) {
      Span span;
      span.sort.set_equal(std::string(value));
      spans.push_back(Placed(std::move(span), value));
    }
    return spans;
  }

  Span OfRangeTest(const api::Condition& test) {
    const std::string& key = schema_.sort_key().name();
    if (const auto& it = test.comparison();
        IsAttribute(it.left(), key) && it.right().has_value() && it.op() != api::NE) {
      return Inequality(it.op(), it.right().value());
    }
    if (const auto& it = test.between();
        IsAttribute(it.operand(), key) && it.low().has_value() && it.high().has_value()) {
      return Between(it.low().value(), it.high().value());
    }
    if (const auto& it = test.begins_with();
        IsAttribute(it.operand(), key) && it.prefix().has_value()) {
      Span span;
      span.sort.set_begins_with(it.prefix().value());
      return Placed(std::move(span), it.prefix().value());
    }
    return whole_;
  }

  Span Inequality(api::Comparator op, const std::string& value) {
    Span span;
    if (op == api::LT) span.sort.set_less(value);
    if (op == api::LE) span.sort.set_less_or_equal(value);
    if (op == api::GT) span.sort.set_greater(value);
    if (op == api::GE) span.sort.set_greater_or_equal(value);
    (op == api::LT || op == api::LE ? span.high : span.low) = value;
    return Placed(std::move(span), value);
  }

  Span Between(std::string_view low, std::string_view high) {
    Span span{.low = low, .high = high};
    span.sort.mutable_between()->set_low(std::string(low));
    span.sort.mutable_between()->set_high(std::string(high));
    return Placed(std::move(span), low);
  }

  // Sets the span's keys. A bound that no key can have, such as '', narrows nothing.
  Span Placed(Span span, std::string_view bound) {
    status_.Update(CheckKeyType(schema_.sort_key(), bound));
    auto keys = model::RangeOfQuery(schema_, partition_, &span.sort);
    if (!keys.ok()) return whole_;
    span.keys = *std::move(keys);
    return span;
  }

  // Covers the keys that two overlapping spans share.
  Span Overlap(const Span& a, const Span& b) {
    const Span& earlier = Before(a, b) ? a : b;
    const Span& later = Before(a, b) ? b : a;
    if (later.keys.end <= earlier.keys.end || later.low.empty()) return later;
    return earlier.high.empty() ? earlier : Between(later.low, earlier.high);
  }

  Spans Common(const Spans& left, const Spans& right) {
    Spans common;
    for (auto a = left.begin(), b = right.begin(); a != left.end() && b != right.end();) {
      if (a->keys.begin < b->keys.end && b->keys.begin < a->keys.end)
        common.push_back(Overlap(*a, *b));
      ++(a->keys.end < b->keys.end ? a : b);
    }
    return Disjoint(std::move(common));
  }

  // A span comes before those that it contains.
  static bool Before(const Span& a, const Span& b) {
    return std::tie(a.keys.begin, b.keys.end) < std::tie(b.keys.begin, a.keys.end);
  }

  // Covers all of the spans, so that no item is read twice.
  Spans Disjoint(Spans spans) {
    std::sort(spans.begin(), spans.end(), Before);
    Spans apart;
    for (Span& span : spans) {
      if (apart.empty() || apart.back().keys.end <= span.keys.begin) {
        apart.push_back(std::move(span));
      } else if (apart.back().keys.end < span.keys.end) {
        if (!apart.back().sort.has_between() || !span.sort.has_between()) return {whole_};
        apart.back() = Between(apart.back().low, span.high);
      }
    }
    if (apart.size() > limit_) return {whole_};
    return apart;
  }

  const api::Table& schema_;
  const std::string_view partition_;
  const size_t limit_;
  const Span whole_;
  absl::Status status_;
};

}  // namespace

absl::StatusOr<KeyRanges> FindKeyRanges(const api::Condition& where, const api::Table& schema) {
  const Candidates values = CandidatesOf(where, schema.partition_key().name());
  if (!values) return KeyRanges();
  if (values->size() > kPartitionKeysLimit) {
    return absl::InvalidArgumentError(
        absl::StrCat("The WHERE clause names ", values->size(),
                     " partition keys; limit: ", kPartitionKeysLimit));
  }
  std::map<std::string, std::string_view> ordered;
  for (const std::string_view value : *values) {
    if (absl::Status bad = CheckKeyType(schema.partition_key(), value); !bad.ok()) return bad;
    auto part = model::EncodePartitionPart(schema, value);
    if (!part.ok()) return part.status();
    ordered.emplace(*std::move(part), value);
  }
  std::vector<PartitionRanges> all;
  for (const auto& [part, value] : ordered) {
    SpanFinder finder(schema, value, kRangesLimit / ordered.size());
    all.push_back({.partition = std::string(value)});
    for (Span& span : finder.Of(where)) all.back().ranges.push_back(std::move(span.sort));
    if (!finder.status().ok()) return finder.status();
  }
  return KeyRanges(std::move(all));
}

absl::Status CheckKeyType(const api::KeyAttribute& key, std::string_view value) {
  if (value.front() == static_cast<char>(model::KeyModelType(key.type()))) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "Key attribute's data type should match its data type in table's schema: Key ", key.name()));
}

}  // namespace fastpath::node::gateway::partiql
