# shellcheck shell=bash disable=SC2154
# The part `copy` of bench/hybrid, which sources this file in a subshell after it has read its options.

orders=5 # It reads only notes.
# shellcheck source=bench/join/servers.sh
source "$root/bench/join/servers.sh"
new_keys=500 # A second.

sql() { "$pg_bin/psql" -qAtX -v ON_ERROR_STOP=1 -c "$1" "$(postgres_url)"; }
read_keys() { record "$1" "$new_keys" --way schedule --fresh yes --table notes --rows "$rows" --changes 0 "${@:2}"; }
migration() { sql "ALTER TABLE notes ADD later_$round int DEFAULT 1"; }
lost_slot() {
  wait_for pair 60 sql "SELECT pg_terminate_backend(active_pid, 5000), pg_drop_replication_slot(slot_name)
                        FROM pg_replication_slots WHERE slot_name = 'fastpath'"
}

# measure_repair EVENT: the pause around the event, and then the first reads of keys.
measure_repair() {
  read_keys "$1-pause" --seconds 10 &
  sleep 2
  "$1"
  wait $!
  read_keys "$1"
  ! pair wait --timeout 1 &>/dev/null || die 'the copy has ended before the reads did: give more --rows'
}

start_shop
sql "CREATE TABLE notes AS SELECT n::bigint AS id, md5(n::text) AS body FROM generate_series(0, $rows - 1) n;
     ALTER TABLE notes ADD PRIMARY KEY (id); ANALYZE notes"
start_fastpath
write_mapping
add_mapping notes 'fresh = true'
say "copying $rows rows" >&2
orders=$rows resume_projection
for ((round = 1; round <= rounds; round++)); do
  say "round $round of $rounds" >&2
  measure_repair migration
  measure_repair lost_slot
done

say "3 nodes, PostgreSQL, the pair and the load on $(machine "$data"); $(date +%F)."
say "$rows rows, $new_keys random keys a second. The worst of $rounds rounds of $seconds s."
say
python3 -B "$root/bench/join/copy_table.py" "$data/results" "$new_keys"
