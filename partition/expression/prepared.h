// A condition and a projection prepared for many items: work that does not depend on the item is
// done once. The results equal those of Holds (evaluate.h) and ProjectTree (path.h). The trees must
// be valid and outlive these objects. Thread-safe: immutable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "partition/api.pb.h"
#include "partition/expression/path.h"
#include "partition/model/value.h"

namespace fastpath::expression {

// A tree's decoded constants, by operand. Never iterated.
using Constants = absl::flat_hash_map<const api::Operand*, model::Value>;

class PreparedCondition {
 public:
  PreparedCondition(const api::Condition& condition, uint32_t version);

  bool Holds(const model::Item& item) const;
  // The highest cost of one item, in operands.
  size_t weight() const { return weight_; }

 private:
  const api::Condition& condition_;
  const uint32_t version_;
  Constants constants_;
  size_t weight_ = 0;
};

class PreparedProjection {
 public:
  explicit PreparedProjection(const google::protobuf::RepeatedPtrField<api::Path>& paths);

  // Projects an encoded item, which must be valid, without decoding the values that it leaves out.
  std::string OfEncoded(std::string_view item) const;
  size_t weight() const { return weight_; }  // The cost of one item, in path steps.

 private:
  PathTree tree_;
  size_t weight_ = 0;
};

}  // namespace fastpath::expression
