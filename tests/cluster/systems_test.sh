#!/usr/bin/env bash
# Tests what cluster/up and tests/run do first on other systems, which are made up: a copy of the scripts gets
# an os-release of its own, and stand-ins for the programs that install and build.
#   systems_test.sh ROOT
set -euo pipefail
# shellcheck source=tests/support/said.sh
source "$1/tests/support/said.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
copy=$work/copy
mkdir -p "$copy/tests" "$work/bin" "$work/pg"
cp -r "$1/cluster" "$copy"
cp "$1/tests/run" "$copy/tests"
unset FASTPATH_INSTALL FASTPATH_DATA
export PATH=$work/bin:$PATH FASTPATH_OS_RELEASE=$work/os-release FASTPATH_PG_BIN=$work/pg

system() { printf 'ID=%s\nVERSION_ID="%s"\nPRETTY_NAME="%s %s"\n' "$1" "$2" "$1" "$2" >"$work/os-release"; }
stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"$work/$1" && chmod +x "$work/$1"; } # stand_in PATH SCRIPT
nothing_was_done() { [[ ! -e $copy/.data && ! -e $copy/.build ]] || fail "made: $(ls -A "$copy")"; }
# The user is not root, so every change of the machine goes to the stand-in for sudo.
stand_in bin/id 'echo 1000'
stand_in bin/sudo "echo \"\$*\" >>'$work/as-root'; [ \"\$1\" != tee ] || cat"
stand_in bin/apt-get 'exit 1'
stand_in bin/dpkg-query 'exit 1'
stand_in bin/micromamba 'exit 1'
stand_in bin/cmake 'echo the build began; exit 1'

step 'another distribution or release gets a list'
for name in 'fedora 42' 'ubuntu 12' 'debian 11' 'debian 14'; do
  system "${name% *}" "${name#* }"
  expect_refused "this is $name" "$copy/cluster/up"
done
expect_refused librocksdb-dev "$copy/cluster/up"
expect_refused postgresql-17 "$copy/cluster/up" --with-postgres
expect_refused libgtest-dev "$copy/tests/run"
rm "$work/os-release"
expect_refused 'export FASTPATH_INSTALL=no' "$copy/tests/run"
nothing_was_done

step 'another kernel'
stand_in bin/uname 'echo Darwin'
expect_refused 'only on Linux' "$copy/cluster/up" --bin "$work/bin"
FASTPATH_INSTALL=no expect_refused 'virtual machine' "$copy/tests/run"
rm "$work/bin/uname"
nothing_was_done

step 'a user who has the equivalents goes on'
system fedora 42
FASTPATH_INSTALL=no expect_refused 'set FASTPATH_PG_BIN' "$copy/cluster/up" --with-postgres
nothing_was_done
stand_in pg/initdb 'exit 1'
FASTPATH_INSTALL=no expect_refused 'the build began' "$copy/cluster/up" --with-postgres
FASTPATH_INSTALL=no expect_refused 'the build began' "$copy/tests/run"
[[ ! -e $work/as-root ]] || fail "ran as root: $(<"$work/as-root")"

step 'each Debian gets its own packages'
for versions in '12 postgresql-15 postgresql-17' '13 postgresql-17 postgresql-15'; do
  read -r release own other <<<"$versions"
  system debian "$release"
  : >"$work/as-root"
  expect_refused 'the build began' "$copy/cluster/up" --with-postgres
  grep -q "apt-get install.* $own" "$work/as-root" || fail "Debian $release did not get $own"
  ! grep "$other" "$work/as-root" || fail "Debian $release got $other"
done

step 'a relative of Debian that has all the packages goes on'
system ubuntu 24.04
stand_in bin/dpkg-query 'printf installed'
expect_refused 'the build began' "$copy/cluster/up"

step "another PostgreSQL's folder is refused before a node starts"
mkdir "$copy/.data/postgres"
echo 15 >"$copy/.data/postgres/PG_VERSION"
stand_in pg/postgres 'echo "postgres (PostgreSQL) 17.6 (Debian 17.6-0+deb13u1)"'
expect_refused 'PostgreSQL 15 made' "$copy/cluster/up" --with-postgres --bin "$work/bin"
[[ ! -e $copy/.data/run ]] || fail 'a node was started'
