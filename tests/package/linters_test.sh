#!/usr/bin/env bash
# Checks the workflows with actionlint, or the compose file with docker-compose. tests/run installs both.
#   linters_test.sh ROOT actionlint|docker-compose
set -euo pipefail
root=$1 tool=$2
# shellcheck source=tests/support/said.sh
source "$root/tests/support/said.sh"
PATH=$root/.build/linters/bin:$PATH
command -v "$tool" >/dev/null || { echo "skipped: there is no $tool; tests/run installs it with micromamba" && exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$root"

if [[ $tool == actionlint ]]; then
  actionlint .github/workflows/*.yml
  sed 's/matrix\.runner/matrix.walker/' .github/workflows/tests.yml >"$work/wrong.yml"
  expect_refused walker actionlint "$work/wrong.yml"
  while read -r command; do
    [[ -e $command ]] || fail "a workflow names $command, which does not exist"
  done < <(grep -ohE '(\.ci|cluster|tests)/[A-Za-z./-]+' .github/workflows/*.yml)
else
  export DOCKER_HOST=unix://$work/no-engine
  docker-compose -f cluster/container/compose.yaml config >"$work/config" 2>"$work/warnings" || fail "$(<"$work/warnings")"
  [[ ! -s $work/warnings ]] || fail "$(<"$work/warnings")"
  [[ $(grep -c ' published: ' "$work/config") == "$(grep -c ' host_ip: 127.0.0.1$' "$work/config")" ]] ||
    fail 'a port is published beyond loopback'
  sed 's/stop_grace_period/stop_period/' cluster/container/compose.yaml >"$work/wrong.yaml"
  expect_refused stop_period docker-compose -f "$work/wrong.yaml" config
fi
