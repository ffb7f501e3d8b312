# shellcheck shell=bash disable=SC2154
# The part `bench/scale --grow`. Sourced by bench/scale, whose options and control groups it uses.
#
# The growth runs in an open loop, so a pause counts for every request that it delays, and the number of
# groups does not depend on the machine's speed. A group splits at a 24th of the final reads: 16 groups
# are above that, and 32 below. The control groups only hold the nodes for the peak rates, since they would
# stretch each pause.

sample_seconds=2 stage_limit_seconds=600 beside=()
clusters='' # Their folder. The exit trap may run while `on` has changed `data`.

# on CLUSTER COMMAND...: runs the command for the cluster `grown` or `created`.
on() {
  local data=$clusters/$1 base_port=$base_port
  [[ $1 == grown ]] || base_port=$((base_port + 100))
  "${@:2}"
}
up() { quietly "$data.log" "$root/cluster/up" --data "$data" --base-port "$base_port" --bin "$bin" "$@"; }
fastpath() { "$bin/fastpath" --endpoints "$(endpoints)" --timeout 120 "$@"; }
mix() { bench --prepare no --indexes 1 --read-share 0.5 --output json "$@"; }
count_groups() {
  { fastpath --json cluster status || true; } | python3 -c 'import json, sys; print(len(json.load(sys.stdin)["groups"]) - 1)'
}

# figures: reads a result from stdin; prints its requests a second, and the higher p99 of reads and writes.
figures() {
  python3 -c 'import json, sys
result = json.load(sys.stdin)
kinds = result["reads"], result["writes"]
print(sum(kind["per_second"] for kind in kinds), max(kind["p99_ms"] for kind in kinds))'
}

# Pauses balancing and splits, so that the plot begins with one group.
create_tables() {
  fastpath cluster balance --pause >/dev/null
  bench --prepare only --indexes 1 >/dev/null
  bench --prepare only --table counts --work count >/dev/null
  bench --prepare only --table moves --work transact-group >/dev/null
  fastpath table update bench --stream keys >/dev/null
}

# Other clients count, transact, query the index and follow the stream.
start_beside() {
  local each words common=(--endpoints "$(endpoints)" --keys 20000 --prepare no --rate 10 --seconds 86400)
  for each in '--table counts --work count' '--table moves --work transact-group' \
    '--indexes 1 --read query-index --read-share 1'; do
    read -ra words <<<"$each"
    "$bin/fastpath-bench" "${common[@]}" "${words[@]}" >/dev/null &
    beside+=($!)
  done
  "$bin/fastpath" --endpoints "$(endpoints)" stream tail bench >/dev/null 2>"$data.tail.log" &
  beside+=($!)
}

# stop_beside: fails if one of them has ended by itself.
stop_beside() {
  local pid running=yes
  for pid in "${beside[@]}"; do kill "$pid" 2>/dev/null || running=no; done
  beside=()
  [[ $running == yes ]]
}

# sample RATE: offers this load for a moment, and adds a line to the plot's data. Sets `groups`.
sample() {
  local measured
  measured=$(mix --rate "$1" --in-flight 4096 --warmup 0 --seconds "$sample_seconds" --seed "$SECONDS" | figures) ||
    die 'a request failed during the growth'
  groups=$(count_groups)
  say "$((SECONDS - begun)) $measured $groups $nodes" >>"$out.data"
}

# sample_until_groups RATE GROUPS
sample_until_groups() {
  local deadline=$((SECONDS + stage_limit_seconds))
  while ((groups < $2)); do
    ((SECONDS < deadline)) || die "there are only $groups groups; try a lower --rate"
    sample "$1"
  done
}

# sample_during RATE COMMAND...
sample_during() {
  "${@:2}" >/dev/null &
  local pid=$!
  while kill -0 "$pid" 2>/dev/null; do sample "$1"; done
  wait "$pid"
}

# grow_under_load CONFIG: sets `nodes` and `groups` to the final size.
grow_under_load() {
  local begun i
  nodes=3 groups=1
  up --nodes 3 --groups 1 --config "$1"
  create_tables
  say '# second requests/s p99_ms groups nodes' >"$out.data"
  start_beside
  begun=$SECONDS
  for ((i = 0; i < 4; i++)); do sample $((rate / 2)); done
  fastpath cluster balance --no-wait >/dev/null
  sample_until_groups $((rate / 2)) 16
  sample_during $((rate / 2)) up --nodes 6 --config "$1"
  nodes=6
  sample_until_groups "$rate" 32
  sample_during "$rate" fastpath cluster balance
  for ((i = 0; i < 5; i++)); do sample "$rate"; done
  stop_beside || die 'a client has ended during the growth'
  fastpath cluster balance >/dev/null
  fastpath cluster balance --pause >/dev/null
  groups=$(count_groups)
}

create_at_that_size() {
  up --nodes "$nodes" --groups "$groups" --manual-splits
  fastpath cluster balance >/dev/null
  create_tables
}

plot_growth() {
  gnuplot <<END
set terminal svg size 1000,700 background 'white'
set output '$out.svg'
set multiplot layout 2,1 title 'From one group on three nodes to $groups groups on six'
set grid
set key top left
set ylabel 'requests a second'
set y2label 'groups, nodes'
set y2tics
set yrange [0:*]
set y2range [0:*]
plot '$out.data' using 1:2 with lines lw 2 title 'requests', '' using 1:4 axes x1y2 with steps title 'groups', \
  '' using 1:5 axes x1y2 with steps title 'nodes'
set xlabel 'seconds'
set ylabel 'p99, ms'
set yrange [*:*]
set logscale y
plot '' using 1:3 with lines lw 2 title 'p99', '' using 1:4 axes x1y2 with steps title 'groups'
unset multiplot
END
}

# compare_peaks: prints the table. The two clusters take turns, in a closed loop.
compare_peaks() {
  local round cluster
  declare -A peak=()
  for cluster in grown created; do on "$cluster" hold $((period_us * percent / 100)); done
  for ((round = 0; round < rounds; round++)); do
    for cluster in grown created; do
      on "$cluster" mix --in-flight $((lanes * nodes)) --warmup 1 --seconds "$seconds" | figures >>"$data/$cluster.peaks"
    done
  done
  say '| cluster | requests a second | p99, ms | relative rate |'
  say '|---|---|---|---|'
  for cluster in created grown; do
    peak[$cluster]=$(sort -n "$data/$cluster.peaks" | sed -n "$(((rounds + 1) / 2))p")
    awk '{ printf "| %s | %.0f | %.1f | %.2f |\n", $1, $2, $3, $2 / $4 }' <<<"$cluster ${peak[$cluster]} ${peak[created]}"
  done
}

measure_growth() {
  clusters=$data
  export FASTPATH_MEMORY_SHARE=1/12
  printf '[split]\nreads_per_second = %d\nwindow_s = 5\n' $((rate / 2 / 24)) >"$data/splits.toml"
  on grown grow_under_load "$data/splits.toml"
  on created create_at_that_size
  say "$(machine "$data"); $percent % of a core for each of $nodes nodes, $groups groups"
  say 'Half of the requests are strong reads, and half are writes to a table with a global index and a stream.'
  say
  compare_peaks
  say
  if command -v gnuplot >/dev/null; then
    plot_growth
    say "The growth: $out.svg, from $out.data"
  else
    say "The growth: $out.data; its plot needs gnuplot"
  fi
}

end_growth() {
  local cluster
  stop_beside || true
  for cluster in "${clusters:?}"/{grown,created}; do
    [[ ! -d $cluster ]] || "$root/cluster/down" --data "$cluster" --wipe >&2
  done
  rm -rf "$clusters"
}
