#include "client/options.h"

#include <cstdlib>

namespace fastpath::client {

Options Options::FromEnvironment() {
  Options options;
  // Connect refuses an empty list, so a script's mistake does not select the default cluster.
  if (const char* endpoints = std::getenv("FASTPATH_ENDPOINTS")) options.endpoints = {endpoints};
  if (const char* id = std::getenv("FASTPATH_CLUSTER_ID")) options.cluster_id = id;
  if (const char* zone = std::getenv("FASTPATH_ZONE")) options.zone = zone;
  return options;
}

}  // namespace fastpath::client
