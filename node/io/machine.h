// Finds out which machine and which volume a node runs on, so that the cluster knows which nodes
// fail together.
//
// Thread-safe: no state.
#pragma once

#include <string>

#include "node/config/config.h"

namespace fastpath::node {

struct MachineFiles {
  std::string machine_id = "/etc/machine-id";
  // All containers of a machine see the same one. It changes when the machine boots.
  std::string boot_id = "/proc/sys/kernel/random/boot_id";
};

// Sets `node.volume`, and `node.host` unless it is configured. The host is a hash of the machine's
// id, or else of the boot's. A node that peers reach on loopback gets neither: its cluster is a
// trial on one machine. Requires a valid configuration.
void IdentifyMachine(const MachineFiles& files, Config& config);

}  // namespace fastpath::node
