#!/usr/bin/env bash
# cluster/up --with-postgres --tls works where user namespaces are forbidden, as for root in a container.
set -euo pipefail
# shellcheck disable=SC2317 # The scripts call it.
unshare() { return 1; }
export -f unshare
# shellcheck source=tests/cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

port=$(free_ports)
"$root/cluster/up" --with-postgres --tls --nodes 1 --groups 1 --data "$data" --bin "$bin" --base-port "$port"
"$bin/fastpath-pair" owed --config "$data/pair.toml" # It reaches the cluster by that file alone.
export FASTPATH_TLS_CA=$data/tls/ca.crt
expect_said '"stock"' "$bin/fastpath" --endpoints "127.0.0.1:$port" item get products --key '{"sku":"lamp-1"}'
