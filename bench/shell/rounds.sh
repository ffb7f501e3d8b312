# shellcheck shell=bash disable=SC2154
# Runs fastpath-bench in alternating rounds on fresh clusters, and collects the results as JSON lines.
# The sourcing script sets rounds, seconds, warmup, data, base_port, bin, shape and part; it may set
# keys, endpoints and node_config.

# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../cluster/lib.sh"

# set_option --SOME-NAME VALUE: sets the variable some_name.
set_option() {
  local name=${1#--}
  need_value "$@"
  printf -v "${name//-/_}" '%s' "$2"
}

# need_positive VARIABLE...
need_positive() {
  local name
  for name; do
    [[ ${!name} =~ ^[1-9][0-9]*$ ]] || die "--${name/_/-} must be a positive number, not '${!name}'"
  done
}

# Builds, creates $data and prints the machine. At exit, the clusters and the process $background end.
begin_rounds() {
  if [[ -z $bin ]]; then
    install_packages build bench >&2
    build release fastpathd fastpath fastpath-bench fastpath-fsync-rate >&2
    bin=$root/.build/release/bin
  fi
  [[ ! -e $data ]] || die "$data is already there; remove it or name another"
  mkdir -p "$data"
  data=$(cd "$data" && pwd -P)
  syncs=$("$bin/fastpath-fsync-rate" "$data") || { rmdir "$data"; exit 1; }
  results=$data/results.jsonl
  address=${endpoints:-127.0.0.1:${base_port:-7800}} background=''
  trap clean_up EXIT
  trap 'exit 130' INT TERM
  say "All on $(machine "$data"); $(date +%F)."
  say "fdatasync of 4 KiB: $syncs/s. 256 B values; medians of $rounds rounds of $seconds s, in alternation."
}

# Kills the nodes, since their data is no longer needed.
stop_clusters() {
  local cluster node pid
  for cluster in "$data"/cluster-*; do
    [[ -d $cluster ]] || continue
    for node in "$cluster"/node*; do
      if pid=$(node_pid "$cluster" "${node##*/node}"); then kill -KILL "$pid" || true; fi
    done
    "$root/cluster/down" --data "$cluster" --wipe >/dev/null || true
    rm -rf "$cluster" # cluster/down keeps backups.
  done
}
clean_up() {
  [[ -z $background ]] || kill "$background" 2>/dev/null || true
  stop_clusters
  rm -rf "$data"
}

fastpath() { "$bin/fastpath" --endpoints "$address" --timeout 60 "$@"; }
load() { "$bin/fastpath-bench" --endpoints "$address" --keys "${keys:-20000}" "$@"; }
prepare() { load --prepare only --prepare-lanes 2048 "$@" || die 'the items could not be loaded'; }
record() { say "{\"shape\":\"$shape\",\"name\":\"$1\",\"result\":$2}" >>"$results"; }

# start [BIN]: starts a cluster of $shape at $address, and waits up to 30 s until its leaders stay.
start() {
  local port=${address##*:} leaders last='' i more=()
  [[ $tls == no ]] || more=(--tls)
  [[ -z $node_config ]] || more+=(--config "$node_config")
  quietly "$data/up.log" "$root/cluster/up" --manual-splits --data "$data/cluster-$port" --base-port "$port" \
    --nodes "${shape%x*}" --groups "${shape#*x}" --bin "${1:-$bin}" "${more[@]}"
  for ((i = 0; i < 30; i++)); do
    leaders=$(fastpath --json cluster status | grep -o '"leader_node":[0-9]*')
    [[ $leaders != "$last" ]] || break
    last=$leaders
    sleep 1
  done
}

# alternate "NAME OPTION..."...: each round runs the generator once for each argument.
alternate() {
  local round i words result runs=("$@")
  for ((round = 1; round <= rounds; round++)); do
    say "$part, $shape, round $round of $rounds" >&2
    for ((i = 0; i < $#; i++)); do
      read -ra words <<<"${runs[(i + round) % $#]}"
      result=$(load --prepare no --seconds "$seconds" --warmup "$warmup" --seed "$round" --output json \
        "${words[@]:1}") || die "the run ${words[0]} failed"
      record "${words[0]}" "$result"
    done
  done
}
