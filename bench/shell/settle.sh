# shellcheck shell=bash
# Waits for a cluster's background work after a load. Sourced after cluster/lib.sh.

# cluster_ticks DATA: prints the three nodes' processor time so far, in hundredths of a second.
cluster_ticks() {
  local i pid fields sum=0
  for i in 1 2 3; do
    pid=$(node_pid "$1" "$i") || die "node $i has ended"
    read -ra fields <"/proc/$pid/stat"
    sum=$((sum + fields[13] + fields[14]))
  done
  say "$sum"
}

# await_compactions DATA: waits until the nodes are idle, but at most a minute.
await_compactions() {
  local before now deadline=$((SECONDS + 60))
  now=$(cluster_ticks "$1")
  while ((SECONDS < deadline)); do
    before=$now
    sleep 2
    now=$(cluster_ticks "$1")
    ((now - before > 20)) || return 0
  done
}
