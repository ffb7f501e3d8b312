// A mapping with barriers that lacks only its copy or its sweep. The stream keeps each of its items
// current once that item is right. Immutable.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/hybrid/projector/proof.h"
#include "client/hybrid/rows/binding.h"

namespace fastpath::hybrid {

struct OpenCopy {
  // The mapping gets a higher one whenever right items may have become wrong: with another repair,
  // a TRUNCATE or a new stream. No other mapping has it.
  uint64_t number = 0;
  ProofPtr proof;
  BindingPtr binding;
  api::Table table;  // The binding's Definition.
  Position since;    // The stream brings all changes from here on.
  // These two are as in its MappingRecord.
  std::optional<Position> sweep;
  std::vector<std::string> prefixes;

  const Mapping& mapping() const { return binding->mapping.mapping(); }
};
using OpenCopyPtr = std::shared_ptr<const OpenCopy>;

}  // namespace fastpath::hybrid
