#!/usr/bin/env bash
# usage: watch_test.sh FAULTY_PROGRAM SANITIZER,...
#
# A report fails the run and is printed, although nobody reads its process's output or exit code.
set -euo pipefail

watch=$(dirname "${BASH_SOURCE[0]}")/watch faulty=$1
declare -A report=([address]=heap-buffer-overflow [undefined]='signed integer overflow' [thread]='data race')

fail() {
  echo "$1" >&2
  exit 1
}
# shellcheck disable=SC2016 # The inner shell expands them.
unheard() { "$watch" 'planted reports' sh -c 'exec >/dev/null 2>&1; cd /; "$0" "$1"; true' "$faulty" "$1"; }

for sanitizer in ${2//,/ }; do
  if said=$(unheard "$sanitizer"); then fail "$sanitizer: the run has passed"; fi
  [[ $said == *"${report[$sanitizer]}"* ]] || fail "$sanitizer: the report is not in: $said"
done
unheard none || fail 'a run without a mistake has failed'
if "$watch" 'planted reports' false; then fail "the command's failure is lost"; fi
