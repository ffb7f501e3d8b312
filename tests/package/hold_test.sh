#!/usr/bin/env bash
# An upgrade restarts pairs, mirrors and triggers, unless a node of the machine holds its version, or the pair's check fails.
#   hold_test.sh ROOT
set -euo pipefail
# shellcheck source=tests/support/said.sh
source "$1/tests/support/said.sh"
package=$1/cluster/package
machine=$(mktemp -d)
trap 'rm -r "$machine"' EXIT
mkdir -p "$machine"/{bin,etc/fastpath,run/systemd/system,var/lib/fastpath/2,'my 100%'}
touch "$machine/etc/fastpath/pair.password"
printf '#!/bin/sh\necho "$*"\n' | tee "$machine"/bin/{systemctl,runuser,getent} >/dev/null
chmod +x "$machine"/bin/*

upgrade() { DPKG_ROOT=$machine PATH=$machine/bin:$PATH sh "$package/$1/postinst" configure 0.3.0; }

expect_hold_in() {
  local name hold=$machine$1/HOLD_VERSION
  for name in cli pair; do
    expect_said try-restart upgrade "$name"
    echo 26 >"$hold"
    [[ $(upgrade "$name") != *try-restart* ]] || fail "$name restarts in spite of $hold"
    expect_said "$hold exists" upgrade "$name"
    rm "$hold"
  done
}

expect_hold_in /var/lib/fastpath
expect_hold_in /var/lib/fastpath/2
echo 'data = "/my 100%"' >"$machine/etc/fastpath/fastpathd.toml"
FASTPATH_ETC=$machine/etc "$package/fastpathd-mounts" "$machine/run/systemd/generator"
expect_hold_in '/my 100%'

printf '#!/bin/sh\necho "LACKS $*"; exit 1\n' >"$machine/bin/runuser"
expect_said 'fastpath-pair check --config /etc/fastpath/pair.toml' upgrade pair
[[ $(upgrade pair) != *try-restart* ]] || fail 'the pair restarts although its check fails'
