# shellcheck shell=bash disable=SC2154,SC2034
# Shared by bench/pairing and bench/write-behind, which set $bin, $data, $rows and $seconds first.
# Builds the programs, and removes the cluster when the script ends.

if [[ -z $bin ]]; then
  install_packages build postgres bench >&2
  build release fastpathd fastpath fastpath-pair fastpath-bench fastpath-bench-pairing >&2
  bin=$root/.build/release/bin
fi
base_port=7860
export FASTPATH_SAMPLE_SALES=no
[[ ! -e $data ]] || die "$data is already there; name another"
results=$(mktemp -d)
trap '"$root/cluster/down" --data "$data" --wipe >&2; rm -r "$results"' EXIT
trap 'exit 130' INT TERM

up() { "$root/cluster/up" --manual-splits --groups 16 --with-postgres --data "$data" --base-port "$base_port" --bin "$bin" >/dev/null; }
become_load() { # Replaces this shell.
  PGPASSFILE=$data/postgres.pass exec "$bin/fastpath-bench-pairing" \
    --postgres "host=127.0.0.1 port=$(pg_port) user=fastpath dbname=shop" \
    --endpoints "127.0.0.1:$base_port" --rows "$rows" --seconds "$seconds" "$@"
}
load() { (become_load "$@"); }
# field NAME: prints a field of a JSON object.
field() { python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1"; }

metric() { # metric NAME: prints a metric of fastpath-pair.
  curl -sf "http://127.0.0.1:$(pair_port)/metrics" | sed -n "s/^fastpath_pair_$1 //p"
}
note() { say "$2" >>"$results/$1"; }   # note WHAT RESULT: a line of JSON.
middle() { # middle WHAT FIELD: the median over the rounds.
  python3 -c 'import json, statistics, sys
print("%g" % statistics.median(json.loads(line)[sys.argv[1]] for line in sys.stdin))' "$2" <"$results/$1"
}

# serve TABLE [RULES]: maps the table, waits until Fastpath has all its rows, and sets $took.
serve() {
  local begun=$SECONDS pid
  printf '\n[[mapping]]\nname = "%s"\nfrom = "public.%s"\nkey = { id = "{id}" }\n%s\n' "$1" "$1" "${2:-}" >>"$data/pair.toml"
  pid=$(pair_pid "$data") && stop_one fastpath-pair "$pid" TERM >/dev/null
  up
  until [[ $(metric mappings_filling) == 0 ]]; do sleep 0.2; done
  took=$((SECONDS - begun))
}
