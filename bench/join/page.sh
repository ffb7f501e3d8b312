# shellcheck shell=bash disable=SC2154
# The part `page` of bench/hybrid, which sources this file in a subshell after it has read its options.

# shellcheck source=bench/join/servers.sh
source "$root/bench/join/servers.sh"

# measure sql|item|callbacks SERVERS CALLERS...: SERVERS is `alone` or `standbys`.
measure() {
  local callers
  for callers in "${@:3}"; do record "$1-$2" "$callers" --way "$1"; done
}

start_shop
lines=$(query_postgres 'SELECT count(*) FROM lines')
start_standbys
pause_standbys
start_fastpath
write_mapping
begun=$SECONDS
resume_projection
copy_seconds=$((SECONDS - begun))
measure item warmup 64

for ((round = 1; round <= rounds; round++)); do
  say "round $round of $rounds" >&2
  measure item alone 1 64
  measure callbacks alone 64
  resume_standbys
  measure item standbys 1 64
  await_pair
  pause_projection
  measure sql standbys 1 64
  pause_standbys
  measure sql alone 1 64
  resume_projection
done

say 'comparing all items with the query' >&2
quietly "$data/pair/verify.log" pair verify --strict
say "3 nodes, PostgreSQL, the pair and the load on $(machine "$data"); $(date +%F)."
say "$orders orders with $lines lines, $changes changes a second. Medians of $rounds rounds of $seconds s."
say "The pair copied all pages in $copy_seconds s. At the end, every item was equal to the query's row."
say
python3 -B "$root/bench/join/table.py" "$data/results"
