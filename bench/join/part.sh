# shellcheck shell=bash disable=SC2154
# The part `page` of bench/hybrid, which sources this file in a subshell after it has read its options.
# All sides read the same rows of one PostgreSQL. Servers that a side does not need are paused.

# shellcheck source=bench/peers/stores.sh
source "$root/bench/peers/stores.sh"
groups=16 query=$(<"$root/bench/join/page.sql")
pg_settings="wal_level = logical
max_slot_wal_keep_size = 16GB
wal_keep_size = 4GB
shared_buffers = $((256 + orders / 400))MB"

write_mapping() {
  free_port
  cat >"$data/pair.toml" <<END
[postgres]
url = "$(postgres_url)"

[fastpath]
endpoints = ["127.0.0.1:$fastpath_port"]

[http]
listen = "127.0.0.1:$port"

[[mapping]]
name = "pages"
key = { id = "{id}" }
query = """$query"""
END
}

pair() { "$bin/fastpath-pair" "$1" --config "$data/pair.toml" "${@:2}"; }
await_pair() { wait_for pair $((60 + orders / 500)) pair wait; }
resume_projection() {
  thaw fastpath
  launch pair "$data/pair/pair.log" "$bin/fastpath-pair" run --config "$data/pair.toml"
  await_pair
}
# A paused pair would lose its connection, so it ends instead.
pause_projection() {
  kill "${roots[pair]# }"
  wait "${roots[pair]# }"
  roots[pair]=''
  freeze fastpath
}

# measure sql|item|callbacks SERVERS CALLERS...: SERVERS is `alone` or `standbys`.
measure() {
  local callers
  for callers in "${@:3}"; do
    "$bin/fastpath-bench-join" "$1" "$callers" "$seconds" "$orders" "$changes" "$(postgres_url)" \
      "127.0.0.1:$fastpath_port" "$query" "${roots[postgres]}" "${roots[pair]}" "$(processes fastpath | xargs)" \
      >>"$data/results/$1-$2-$callers"
  done
}

prepare_data
mkdir "$data/pair" "$data/results"
say "making $orders orders" >&2
started=([postgres]=yes [fastpath]=yes [pair]=yes)
start_primary
"$pg_bin/psql" -qX -v ON_ERROR_STOP=1 -v "orders=$orders" -f "$root/bench/join/shop.sql" "$(postgres_url)" >/dev/null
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
  measure item alone 0 1 64
  measure callbacks alone 64
  resume_standbys
  measure item standbys 1 64
  await_pair
  pause_projection
  measure sql standbys 1 64
  pause_standbys
  measure sql alone 0 1 64
  resume_projection
done

say 'comparing all items with the query' >&2
quietly "$data/pair/verify.log" pair verify --strict
say "3 nodes, PostgreSQL, the pair and the load on $(machine "$data"); $(date +%F)."
say "$orders orders with $lines lines, $changes changes a second. Medians of $rounds rounds of $seconds s."
say "The pair copied all pages in $copy_seconds s. At the end, every item was equal to the query's row."
say
python3 -B "$root/bench/join/table.py" "$data/results"
