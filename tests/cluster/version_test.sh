#!/usr/bin/env bash
# --version names the release, the commit and the command version, and follows the checkout.
#   version_test.sh ROOT BIN CMAKE VERSION
set -euo pipefail
# shellcheck source=tests/support/said.sh
source "$(dirname "${BASH_SOURCE[0]}")/../support/said.sh"
root=$1 bin=$2 cmake=$3 version=$4
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

step 'all programs print the same text'
text=$("$bin/fastpathd" --version)
[[ $text == "fastpathd $version (commit "*", command version "*")" ]] || fail "fastpathd said $text"
for program in fastpath fastpath-pair; do
  expect_said "$program ${text#fastpathd }" "$bin/$program" --version
done

# source_for FOLDER [PATH]: prints the source that a build of this checkout would compile.
source_for() {
  PATH=${2:-$PATH} "$cmake" "-DROOT=$1" -DVERSION=7.8.9 "-DOUTPUT=$work/out.cc" \
    -P "$root/partition/protocol/build_version.cmake"
  cat "$work/out.cc"
}
tree=$work/tree
in_tree() { git -C "$tree" -c user.name=t -c user.email=t@localhost "$@"; }
mkdir -p "$tree/partition/commands"
echo 'inline constexpr uint32_t kCommandVersion = 42;' >"$tree/partition/commands/command_version.h"

step 'without a repository'
expect_said '"7.8.9 (commit unknown, command version 42)"' source_for "$tree"

step 'each commit has its own text'
in_tree init -q
in_tree add .
for message in first second; do
  in_tree commit -q --allow-empty -m "$message"
  commit=$(in_tree rev-parse --short=12 HEAD)
  expect_said "(commit $commit, " source_for "$tree"
done

step 'an unchanged checkout leaves the source alone'
touch -d @1000 "$work/out.cc"
touch "$tree/notes.txt"
source_for "$tree" >/dev/null
[[ $(stat -c %Y "$work/out.cc") == 1000 ]] || fail 'the source was written again'

step 'without git'
expect_said '(commit unknown, ' source_for "$tree" /nonexistent

step 'a new or a changed source is marked'
touch "$tree/partition/new.cc"
expect_said "(commit $commit-dirty, " source_for "$tree"
rm "$tree/partition/new.cc"
echo >>"$tree/partition/commands/command_version.h"
expect_said "(commit $commit-dirty, " source_for "$tree"

step 'a copy inside the repository has no commit'
mkdir "$tree/copy"
cp -r "$tree/partition" "$tree/copy"
expect_said '(commit unknown, ' source_for "$tree/copy"
