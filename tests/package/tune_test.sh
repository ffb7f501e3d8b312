#!/usr/bin/env bash
# The steps of cluster/package/tune, with stand-ins for BOLT, binutils and the training. tests/run --tuned has the real ones.
#   tune_test.sh ROOT
set -euo pipefail
# shellcheck source=tests/cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cluster/lib.sh" "$1" ''

mkdir -p "$work"/{cluster/package,bench,bin}
cp "$root"/cluster/{lib,packages,aws_env}.sh "$work/cluster"
cp "$root/cluster/package/tune" "$work/cluster/package"

# Like BOLT's counters, a child writes the counts once the node's pid is gone.
cat >"$work/node" <<'END'
#!/bin/sh
(while kill -0 $$ 2>/dev/null; do sleep 0.1; done; echo '1 _ZN8fastpath5model9TakeValue' >counts) &
touch "$1"
exec sleep 100
END
cat >"$work/bench/train" <<'END'
#!/bin/sh
[ $# = 2 ] || exec grep -qx stripped "$2/fastpathd"
"$2/fastpathd" "$2/started" &
until [ -e "$2/started" ]; do sleep 0.1; done
kill $!
END
chmod +x "$work/node" "$work/bench/train"
cat >"$work/stand-ins" <<'END'
llvm-bolt() { cp "$1" "$3"; }
merge-fdata() { cp "$1" "$3"; }
objcopy() { cp "$3" "$4"; }
strip() { echo "$after_strip" >"$3"; }
END

# tune WORD: runs it below a process that adopts orphans and reaps none, as the first process of a workflow's container.
tune() {
  cp "$work/node" "$work/bin/fastpathd"
  after_strip=$1 BASH_ENV=$work/stand-ins python3 -c '
import ctypes, subprocess, sys
PR_SET_CHILD_SUBREAPER = 36
ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
sys.exit(subprocess.call(sys.argv[1:]))' "$work/cluster/package/tune" "$work/bin"
}

step 'the counts arrive although orphans stay zombies, and the result keeps its symbols'
expect_said 'trying the result' tune stripped
cmp "$work/node" "$work/bin/fastpathd"

step 'no server remains if the stripped one fails'
expect_refused 'trying the result' tune destroyed
[[ ! -e $work/bin/fastpathd ]]
