# shellcheck shell=bash disable=SC2154
# The servers and the load of the parts `page`, `fresh`, `relief` and `copy` of bench/hybrid.
# All sides read the same rows of one PostgreSQL. Servers that a side does not need are paused.

# shellcheck source=bench/peers/stores.sh
source "$root/bench/peers/stores.sh"
groups=16 query=$(<"$root/bench/join/page.sql")
pg_settings="wal_level = logical
max_slot_wal_keep_size = 16GB
wal_keep_size = 4GB
shared_buffers = $((256 + orders / 400))MB"

# run_sql FILE VARIABLE=VALUE
run_sql() { "$pg_bin/psql" -qX -v ON_ERROR_STOP=1 -v "$2" -f "$root/bench/join/$1" "$(postgres_url)" >/dev/null; }

start_shop() {
  prepare_data
  mkdir "$data/pair" "$data/results"
  say "making $orders orders" >&2
  started=([postgres]=yes [fastpath]=yes [pair]=yes)
  start_primary
  run_sql shop.sql "orders=$orders"
}

# The mapping of the pages comes last, so that a part can add rules to it.
write_mapping() {
  free_port
  pair_address=127.0.0.1:$port
  cat >"$data/pair.toml" <<END
[postgres]
url = "$(postgres_url)"

[fastpath]
endpoints = ["127.0.0.1:$fastpath_port"]

[http]
listen = "$pair_address"

[[mapping]]
name = "pages"
key = { id = "{id}" }
query = """$query"""
END
}

# add_mapping TABLE [RULE]: adds the mapping of a table whose key is `id`.
add_mapping() {
  cat >>"$data/pair.toml" <<END

[[mapping]]
name = "$1"
from = "public.$1"
key = { id = "{id}" }
protect = true
${2:-}
END
}

pair() { "$bin/fastpath-pair" "$1" --config "$data/pair.toml" "${@:2}"; }
await_pair() { wait_for pair $((60 + orders / 500)) pair wait; }
resume_projection() {
  thaw fastpath
  launch pair "$data/pair/pair.log" "${daemon_bin:-$bin}/fastpath-pair" run --config "$data/pair.toml"
  await_pair
}
# A paused pair would lose its connection, so it ends instead.
pause_projection() {
  kill "${roots[pair]# }"
  wait "${roots[pair]# }"
  roots[pair]=''
  freeze fastpath
}

# record SIDE CALLERS OPTION...: adds one run of fastpath-bench-join to the results.
record() {
  "$bin/fastpath-bench-join" --callers "$2" --seconds "$seconds" --table pages --rows "$orders" --changes "$changes" \
    --warmup-ms 500 --rate 0 --during '' --fresh no --url "$(postgres_url)" --query "$query" \
    --endpoint "127.0.0.1:$fastpath_port" --gateway "$(base_port=$fastpath_port gateway_port 1)" --keys "$data/fastpath/gateway.keys" \
    --pair "${roots[pair]:+$pair_address}" --postgres-pids "${roots[postgres]}" --pair-pids "${roots[pair]}" \
    --node-pids "$(processes fastpath | xargs)" "${@:3}" >>"$data/results/$1-$2"
}
