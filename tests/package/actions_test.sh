#!/usr/bin/env bash
# Checks that the workflows use no retired generation of an action.
#   actions_test.sh ROOT
set -euo pipefail
root=$1
# shellcheck source=tests/support/said.sh
source "$root/tests/support/said.sh"

# The first major version of each action that runs on Node.js 24. GitHub has retired Node.js 20.
declare -A oldest=(
  [actions/cache]=5 [actions/cache/restore]=5 [actions/cache/save]=5 [actions/checkout]=5
  [actions/download-artifact]=7 [actions/upload-artifact]=6 [mamba-org/setup-micromamba]=3
)

# check_actions: reads workflows from standard input.
check_actions() {
  local use least
  while read -r use; do
    [[ $use != ./* ]] || continue
    least=${oldest[${use%@*}]:-}
    [[ -n $least ]] || fail "$use is unknown: add its oldest supported version to ${0##*/}"
    [[ $use =~ @v([0-9]+) ]] || fail "$use names no version"
    ((BASH_REMATCH[1] >= least)) || fail "$use is retired: use v$least or later"
  done < <(sed -nE "s/^[^#]*\buses: *[\"']?([^\"' ,}]+).*/\1/p")
}

find "$root/.github" -name '*.y*ml' -exec cat {} + | check_actions
expect_refused retired check_actions <<<'  - uses: actions/upload-artifact@v4'
expect_refused retired check_actions <<<'    uses: "actions/download-artifact@v6.0.0"'
expect_refused unknown check_actions <<<'  - uses: someone/something@v9'
expect_refused 'no version' check_actions <<<'  - uses: actions/checkout@main'
