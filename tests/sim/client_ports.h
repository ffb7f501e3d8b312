// The client's ports on the simulated world. They forward to the ports that the servers have.
#pragma once

#include "client/internal/ports.h"
#include "node/regions/client_ports.h"

namespace fastpath::sim {

namespace ports = client::internal;

using node::ClientChannel;
using node::ClientClock;
using node::ClientDialer;
using node::ClientExecutor;
using node::ClientRandom;

}  // namespace fastpath::sim
