# shellcheck shell=bash
# For tests of scripts. Sourced after `set -euo pipefail`, with the arguments of the test: ROOT (the
# checkout) and BIN (the folder of fastpathd and fastpath).

root=$1 bin=$2
# shellcheck source=cluster/lib.sh
source "$root/cluster/lib.sh"
# shellcheck source=tests/support/said.sh
source "$root/tests/support/said.sh"
if [[ $(id -u) == 0 ]] && ! unshare --user --map-user=nobody true 2>/dev/null; then
  # PostgreSQL then runs as the user postgres, who may be unable to enter the checkout.
  umask 022
  work=$(mktemp -d /tmp/fastpath-script-XXXXXX)
  chmod 755 "$work"
else
  work=$(mkdir -p "$root/.build/test-data" && mktemp -d "$root/.build/test-data/script-XXXXXX")
fi
data=$work/data
export root bin work data

clean_up() {
  local code=$?
  [[ -e $data/cluster.conf ]] && "$root/cluster/down" --data "$data" >/dev/null
  if [[ $code == 0 ]]; then rm -rf "$work"; else printf 'kept for inspection: %s\n' "$work" >&2; fi
  exit "$code"
}
trap clean_up EXIT

# free_ports: prints the first of 60 free ports in a row. They are reserved until the test's script ends.
free_ports() {
  head -n 1 < <(cd "$root/tests/support" && exec python3 -Bc '
import math, node, sys
print(node.free_ports(60), flush=True)
node.eventually("the test ends", lambda: node.has_ended(sys.argv[1]), timeout_s=math.inf, interval_s=0.2)' $$)
}
