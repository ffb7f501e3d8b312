#!/usr/bin/env bash
# --version and `cluster status` name the release and the commit, and follow the checkout.
#   version_test.sh ROOT BIN CMAKE VERSION
set -euo pipefail
# shellcheck source=tests/cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cmake=$3 version=$4

step 'all programs print the same text'
text=$("$bin/fastpathd" --version)
[[ $text == "fastpathd $version (commit "*", command version "*")" ]] || fail "fastpathd said $text"
for program in fastpath fastpath-pair; do
  expect_said "$program ${text#fastpathd }" "$bin/$program" --version
done

step 'a node reports the same build, in one word'
name=$version+$(sed 's/.*(commit //; s/, sources /./; s/, command .*//' <<<"$text")
port=$(free_ports)
expect_said 'Fastpath serves' "$root/cluster/up" --nodes 1 --groups 1 --data "$data" --base-port "$port" --bin "$bin"
expect_said " $name " "$bin/fastpath" --endpoints "127.0.0.1:$port" cluster status
expect_said "\"version\":\"$name\"" "$bin/fastpath" --endpoints "127.0.0.1:$port" --json cluster status

# source_for FOLDER [PATH]: prints the source that a build of this checkout would compile.
source_for() {
  PATH=${2:-$PATH} "$cmake" "-DROOT=$1" -DVERSION=7.8.9 "-DOUTPUT=$work/out.cc" \
    -P "$root/partition/protocol/build_version.cmake"
  cat "$work/out.cc"
}
name_for() { source_for "$1" | sed -n 's/.*return "\(.*\)".*/\1/p'; }
tree=$work/tree
in_tree() { git -C "$tree" -c user.name=t -c user.email=t@localhost "$@"; }
mkdir -p "$tree/partition/commands"
echo 'inline constexpr uint32_t kCommandVersion = 42;' >"$tree/partition/commands/command_version.h"
touch "$tree/CMakeLists.txt"

step 'without a repository, the sources name the build'
plain=$(name_for "$tree")
[[ $plain =~ ^7\.8\.9\+unknown\.([0-9a-f]{8})$ ]] || fail "the name is $plain"
expect_said "\"7.8.9 (commit unknown, sources ${BASH_REMATCH[1]}, command version 42)\"" source_for "$tree"
cp -r "$tree" "$work/else where"
touch "$work/else where/partition/README.md"
[[ $(name_for "$work/else where") == "$plain" ]] || fail 'the same sources have another name'
echo >>"$work/else where/partition/commands/command_version.h"
[[ $(name_for "$work/else where") != "$plain" ]] || fail 'other sources have the same name'

step 'a tuned build says so'
for tuned in 'OFF:42)' 'ON:42, tuned)'; do
  "$cmake" "-DROOT=$tree" "-DTUNED=${tuned%:*}" "-DOUTPUT=$work/out.cc" -P "$root/partition/protocol/build_version.cmake"
  expect_said "command version ${tuned#*:}" cat "$work/out.cc"
done

step 'each commit has its own text'
in_tree init -q
in_tree add .
for message in first second; do
  in_tree commit -q --allow-empty -m "$message"
  commit=$(in_tree rev-parse --short=12 HEAD)
  expect_said "(commit $commit, command " source_for "$tree"
  [[ $(name_for "$tree") == "7.8.9+$commit" ]] || fail "the name is $(name_for "$tree")"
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
with_new=$(name_for "$tree")
rm "$tree/partition/new.cc"
echo >>"$tree/partition/commands/command_version.h"
expect_said "(commit $commit-dirty, " source_for "$tree"
[[ $with_new == "7.8.9+$commit-dirty."* && $(name_for "$tree") != "$with_new" ]] || fail "two builds are named $with_new"

step 'a copy inside the repository has no commit'
mkdir "$tree/copy"
cp -r "$tree"/{partition,CMakeLists.txt} "$tree/copy"
expect_said '(commit unknown, ' source_for "$tree/copy"
