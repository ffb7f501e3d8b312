# shellcheck shell=bash disable=SC2154
# The part `relief` of bench/hybrid, which sources this file in a subshell after it has read its options.

# shellcheck source=bench/join/servers.sh
source "$root/bench/join/servers.sh"
groups=2 # As a new cluster has.
equal_reads=2000 flood_reads=200 # A second.
half=$((orders / 2))
declare -A daemons=([pair]=$bin)
[[ -z $before ]] || daemons[before]=$before

measure_idle() {
  daemon_bin=${daemons[$1]} resume_projection
  record "$1-idle" 0 --way sql --changes 0 --seconds "$idle" --warmup-ms 5000
  pause_projection
}

# With the way `sql`, no probe reads items.
measure_sql() {
  record sql-changes 0 --way sql
  record sql-equal 16 --way sql --rate "$equal_reads"
  for callers in 1 64; do record sql-peak "$callers" --way sql; done
}

measure_pair() {
  daemon_bin=${daemons[$1]} resume_projection
  record warmup 64 --way item --changes 0 --seconds 2
  record "$1-changes" 0 --way sql
  record "$1-equal" 16 --way schedule --callers "$equal_reads" --fresh yes
  for callers in 1 64; do record "$1-peak" "$callers" --way item --fresh yes; done
  ((round < rounds)) || measure_floods "$1"
  await_pair
  pause_projection
}

# flood NAME SQL: the statement changes the upper half of the pages, and the reads ask for the lower half.
flood() { record "$1" 0 --way schedule --callers "$flood_reads" --fresh yes --rows "$half" --changes 0 --seconds 600 --during "$2"; }

measure_floods() {
  await_pair
  flood "$1-product" "UPDATE products SET name = md5(name) WHERE id = -1"
  flood "$1-orders" "UPDATE orders SET revision = revision + 1 WHERE id >= $orders - $half"
}

start_shop
query_postgres "INSERT INTO products VALUES (-1, 'gift wrap');
                INSERT INTO lines SELECT id, 0, -1, 1, 100 FROM orders WHERE id >= $orders - $half"
query_postgres 'VACUUM ANALYZE lines'
query_postgres CHECKPOINT
start_fastpath
write_mapping
printf '%s = true\n' protect fresh >>"$data/pair.toml"
say 'copying the pages, and measuring an idle pair' >&2
for side in pair ${before:+before}; do measure_idle "$side"; done
for ((round = 1; round <= rounds; round++)); do
  say "round $round of $rounds" >&2
  measure_sql
  for side in pair ${before:+before}; do measure_pair "$side"; done
done

say "3 nodes, PostgreSQL, the pair and the load on $(machine "$data"); $(date +%F)."
say "$orders orders. Medians of $rounds rounds of $seconds s; the floods and $idle s of idleness are measured once."
say
python3 -B "$root/bench/join/relief_table.py" "$data/results" "$half" "$flood_reads"
