#!/usr/bin/env bash
# Builds the checkout and passes the short run in a root of Debian 13, which has a newer compiler, libraries, Python and
# PostgreSQL. The root sees the checkout read-only. It stays below .build, so the next run compiles only what changed.
# A warning of the compiler is a failure.
#   debian13_test.sh ROOT [COMMAND...]     the command replaces tests/run, such as: tests/run --failed
# The exit code is 77 if this machine cannot make such a root; the script says why.
set -euo pipefail
root=$(realpath "$1")
shift
# shellcheck source=tests/package/fresh_debian.sh
source "$root/tests/package/fresh_debian.sh"
kept=$root/.build/package/trixie

# enter NEW CHECKOUT COMMAND...: runs in its own namespaces, so that no mount or process can be left behind.
enter() {
  mount --bind "$1" "$1"
  mount -t proc proc "$1/proc"
  mount --rbind /dev "$1/dev"
  mount --rbind /sys "$1/sys"
  mount --bind -o ro "$2" "$1/fastpath"
  mount --bind "$1/build" "$1/fastpath/.build"
  # This shell stays PID 1, and reaps the nodes whose scripts have ended.
  env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 chroot "$1" env -C /fastpath "${@:3}" || exit
}

need_roots chroot
fresh_debian trixie
if [[ ! -d $kept/builder ]]; then
  rm -rf --one-file-system "$kept/builder.new"
  cp -a "$kept/base" "$kept/builder.new"
  mkdir -m 755 "$kept"/builder.new/{fastpath,build}
  mv "$kept/builder.new" "$kept/builder"
fi
cp /etc/resolv.conf /etc/hosts "$kept/builder/etc"

(($#)) || set -- tests/run
step "in Debian 13: $*"
unshare --mount --pid --ipc --fork --kill-child bash -ec "$(declare -f enter); enter \"\$@\"" - "$kept/builder" "$root" "$@" 2>&1 |
  tee "$kept/output.log" || fail "that root's .build is $kept/builder/build. To run a command there: $0 $root COMMAND"
! grep -E 'warning: .*\[-W' "$kept/output.log" || fail 'its compiler warns'
step passed
