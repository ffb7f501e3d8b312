// The limits of Fastpath that only several mappings together can break.
#pragma once

#include <string>
#include <vector>

#include "client/hybrid/mapping/mapping.h"

namespace fastpath::hybrid {

// Both return a sentence for each broken limit. The first needs only the mapping file.
std::vector<std::string> BrokenLimits(const std::vector<Mapping>& mappings);
std::vector<std::string> BrokenLimits(const std::vector<const BoundMapping*>& mappings);

}  // namespace fastpath::hybrid
