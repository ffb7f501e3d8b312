# shellcheck shell=bash
# Helpers for the tests written in shell. Sourced, also inside the Debian of tests/package.

step() { printf -- '--- %s\n' "$*"; }
fail() {
  printf 'FAILED: %s\n' "$*" >&2
  exit 1
}

# expect_refused TEXT COMMAND...: fails with an error that says TEXT.
expect_refused() {
  local text=$1 output
  shift
  if output=$("$@" 2>&1); then fail "should have been refused: $*"; fi
  [[ $output == *"$text"* ]] || fail "$* should have said '$text': $output"
}

# expect_said TEXT COMMAND...: succeeds and says TEXT.
expect_said() {
  local text=$1 output
  shift
  output=$("$@" 2>&1) || fail "$*: $output"
  [[ $output == *"$text"* ]] || fail "$* should have said '$text': $output"
}
