# shellcheck shell=bash disable=SC2154
# The part `fresh` of bench/hybrid, which sources this file in a subshell after it has read its options.

# shellcheck source=bench/join/servers.sh
source "$root/bench/join/servers.sh"
notes=2000
offered_reads=2000 # A second. This is more than the daemon's limit of rounds.

add_fresh_mappings() {
  printf '%s = true\n' protect fresh >>"$data/pair.toml"
  add_mapping notes 'fresh = true'
  add_mapping plain_notes 'fresh = false'
}

# The daemon reads the catalogue for each /wait, until such looks have taken it a second. So the first second
# shows the cost for an occasional caller, and the later ones that for a busy caller.
measure_saves() {
  local quiet=(--rows "$notes" --changes 0)
  record save-first 1 --way save --table plain_notes "${quiet[@]}" --warmup-ms 0 --seconds 1
  record save-wait 1 --way save --table plain_notes "${quiet[@]}" --warmup-ms 1500
  record save-fresh 1 --way save --table notes --fresh yes "${quiet[@]}"
  record save-sql 1 --way save-sql --table plain_notes "${quiet[@]}"
}

# Both sides have the same writers, table and schedule of reads. They take turns at being first.
measure_commits() {
  local sides=(no yes no) fresh
  for fresh in "${sides[@]:round % 2:2}"; do
    record "commits-$fresh" 0 --way schedule --callers "$offered_reads" --fresh "$fresh" --table notes --rows "$notes" --changes most
    await_pair
  done
}

# measure_pages SIDE OPTION...
measure_pages() {
  local callers
  for callers in 1 64; do record "$1" "$callers" "${@:2}"; done
  [[ $1 == sql-* ]] || record "$1" 512 "${@:2}" --way callbacks
}

measure_round() {
  record unread 0 --way item
  await_pair
  measure_saves
  measure_pages fresh-quiet --way item --fresh yes --changes 0
  measure_pages fresh-changing --way item --fresh yes
  measure_commits
  pause_projection
  measure_pages sql-quiet --way sql --changes 0
  measure_pages sql-changing --way sql
}

start_shop
run_sql notes.sql "notes=$notes"
start_fastpath
write_mapping
add_fresh_mappings
for ((round = 1; round <= rounds; round++)); do
  resume_projection
  ((round > 1)) || record warmup 64 --way item --changes 0
  say "round $round of $rounds" >&2
  measure_round
done

say "3 nodes, PostgreSQL, the pair and the load on $(machine "$data"); $(date +%F)."
say "$orders orders. Medians of $rounds rounds of $seconds s. Failed and stale reads are sums, with those of the warm-ups."
say
python3 -B "$root/bench/join/fresh_table.py" "$data/results"
