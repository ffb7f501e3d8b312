#!/usr/bin/env bash
# Runs on_node_test.cc with a node of its own.
set -euo pipefail
# shellcheck source=tests/cluster/lib.sh
source "$1/tests/cluster/lib.sh"

port=$(free_ports)
"$root/cluster/up" --nodes 1 --groups 4 --data "$data" --base-port "$port" --bin "$bin" >/dev/null
export FASTPATH_ENDPOINTS=127.0.0.1:$port
"$bin/client_value_tests" --sources=on_node_test.cc
