#!/usr/bin/env bash
# At boot the services wait for the time service, but not for ever.
#   clock_test.sh ROOT
set -euo pipefail
# shellcheck source=tests/support/said.sh
source "$1/tests/support/said.sh"
package=$1/cluster/package
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"

for unit in "$package"/*.service; do
  [[ $unit == */fastpath-clock.service || $(grep -cE '^(After|Wants)=.* fastpath-(pair-)?clock.service' "$unit") == 2 ]] ||
    fail "$unit does not wait for the clock"
done

cat >systemctl <<'END'
#!/bin/sh
echo "$STATE" && [ "$STATE" = running ]
END
cat >timedatectl <<'END'
#!/bin/sh
eval "$CLOCK"
END
chmod +x ./*
wait_for_clock() { STATE=$1 CLOCK=$2 PATH=$work:$PATH "$package/fastpath-wait-for-clock" "$3"; }
expect_only() {
  local output
  output=$(wait_for_clock "${@:2}" 2>&1)
  [[ $output == "$1" ]] || fail "${*:2} said '$output'"
}

expect_only again starting 'if [ -e asked ]; then echo again >&2 && echo yes; else touch asked && echo no; fi' 60
for clock in 'echo no' 'exit 1' 'exec sleep 1000'; do
  expect_said 'not synchronised after 1 s' wait_for_clock initializing "$clock" 1
done
expect_only '' running 'echo asked >&2' 1
expect_only '' degraded 'echo asked >&2' 1
expect_only '' starting 'echo asked >&2' 0
expect_refused "not '2min'" wait_for_clock starting true 2min
