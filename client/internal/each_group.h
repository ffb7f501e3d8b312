// Sends one request to every data group, all at once and under one deadline.
//
// Threads: the core's.
#pragma once

#include <functional>
#include <vector>

#include "client/internal/core.h"

namespace fastpath::client::internal {

struct EachGroup {
  // Makes the request for one group; `groups` is the number of all data groups.
  std::function<api::Request(uint32_t group, size_t groups)> request;
  // Makes one answer of the groups' answers, which are in the order of their arrival.
  std::function<Answer(std::vector<Answer>)> combine;
};

// Fetches the map first. If that fails, `done` gets the failure and no group is called.
void CallEachGroup(Core& core, EachGroup each, Micros timeout, Core::Done done);

}  // namespace fastpath::client::internal
