# shellcheck shell=bash
# The private PostgreSQL of `cluster/up --with-postgres`, and the fastpath-pair that follows it.
# Sourced after lib.sh.
#
#   DATA/postgres/          the server's own folder; reached over loopback only
#   DATA/postgres.password  of its user fastpath
#   DATA/postgres.pass      the same for psql: PGPASSFILE
#   DATA/pair.toml          which tables Fastpath serves, and how

# The sample database. client/hybrid/example/run sets its own.
pg_database=shop pg_schema=${root:?}/cluster/example/shop.sql pair_template=$root/cluster/example/pair.toml
pg_port() { say $((${base_port:?} + 4)); }
pair_port() { say $((base_port + 5)); }

# as_not_root COMMAND...: runs the command in place of this shell. PostgreSQL refuses to run as root. So root
# becomes nobody in a user namespace or, if namespaces are forbidden, becomes Debian's user postgres. initdb
# needs a user with a name, and every system has nobody.
as_not_root() {
  if [[ $(id -u) != 0 ]]; then
    exec "$@"
  elif has_namespaces; then
    exec unshare --user --map-user=nobody --map-group=65534 "$@"
  fi
  exec setpriv --reuid=postgres --regid=postgres --clear-groups --inh-caps=-all "$@"
}
has_namespaces() { unshare --user --map-user=nobody --map-group=65534 true 2>/dev/null; }

postgres_pid() { pid_in "$1/run/postgres.pid" "$1/postgres"; }
pair_pid() { pid_in "$1/run/pair.pid" "$1/pair.toml"; }

# find_postgres DATA: sets pg_bin. A server opens only folders of its own major version, so the script ends
# here if the version that made DATA/postgres is gone.
find_postgres() {
  local made='' found
  need_postgres
  [[ ! -e $1/postgres/PG_VERSION ]] || made=$(<"$1/postgres/PG_VERSION")
  pg_bin=$(postgres_bin "$made")
  found=$("$pg_bin/postgres" --version | sed -E 's/^[^0-9]*([0-9]+).*/\1/')
  [[ -z $made || $made == "$found" ]] ||
    die "PostgreSQL $made made $1/postgres, and $pg_bin has version $found.
Install PostgreSQL $made, or set FASTPATH_PG_BIN to the folder of its programs. Or use another --data, or
remove this cluster with all its data: cluster/down --data $(quoted "$1") --wipe"
}

# make_postgres DATA: makes the server's folder if there is none. It gets its name once it is complete.
make_postgres() {
  local data=$1 new=$1/postgres.new password
  [[ -e $data/postgres/PG_VERSION ]] && return
  rm -rf "$data/postgres" "$new" # From an interrupted start.
  mkdir -p "$new" "$data/log"
  password=$(random_text 32 A-Za-z0-9)
  (
    umask 077
    say "$password" >"$data/postgres.password"
    say "127.0.0.1:*:*:fastpath:$password" >"$data/postgres.pass"
  )
  if [[ $(id -u) == 0 ]] && ! has_namespaces; then
    chown postgres: "$new"
    (as_not_root test -w "$new") ||
      die "PostgreSQL does not run as root, and the user postgres cannot reach $data; name another --data"
  fi
  # initdb opens its input again. The user postgres may do that only with a pipe of its own.
  (as_not_root sh -c 'cat | "$@"' sh "$pg_bin/initdb" -D "$new" -U fastpath -A scram-sha-256 -E UTF8 --no-locale \
    --pwfile=/dev/stdin <"$data/postgres.password") >"$data/log/initdb.log" 2>&1 || {
    cat "$data/log/initdb.log" >&2
    die "initdb failed"
  }
  (as_not_root tee -a "$new/postgresql.conf") >/dev/null <<END
listen_addresses = '127.0.0.1'
port = $(pg_port)
unix_socket_directories = ''
wal_level = logical
max_slot_wal_keep_size = 1GB
END
  mv -T "$new" "$data/postgres"
}

# query_postgres DATA DATABASE [ARGUMENT...]: runs psql with these arguments.
query_postgres() {
  [[ -n ${pg_bin:-} ]] || find_postgres "$1" # Another script may have started the server.
  PGPASSFILE=$1/postgres.pass "$pg_bin/psql" -qAtX -v ON_ERROR_STOP=1 -h 127.0.0.1 -p "$(pg_port)" \
    -U fastpath -d "$2" "${@:3}"
}

start_postgres() {
  local data=$1 deadline=$((SECONDS + 60))
  find_postgres "$data"
  make_postgres "$data"
  if ! postgres_pid "$data" >/dev/null; then
    port_in_use "$(pg_port)" && die "port $(pg_port) is taken by another program; try --base-port"
    (as_not_root setsid "$pg_bin/postgres" -D "$data/postgres") \
      >>"$data/log/postgres.log" 2>&1 </dev/null 9>&- &
    note_pid "$data/run/postgres.pid" $! "$data/postgres"
  fi
  until query_postgres "$data" postgres -c 'SELECT 1' >/dev/null 2>&1; do
    if ! postgres_pid "$data" >/dev/null || ((SECONDS >= deadline)); then
      tail -n 15 "$data/log/postgres.log" >&2
      die "PostgreSQL does not answer; its log is $data/log/postgres.log"
    fi
    sleep 0.1
  done
  make_example "$data"
}

# make_example DATA: makes the sample database if there is none. It gets its name once it is complete.
make_example() {
  local new=${pg_database}_new
  [[ -z $(query_postgres "$1" postgres -c "SELECT 1 FROM pg_database WHERE datname = '$pg_database'") ]] || return 0
  query_postgres "$1" postgres -c "DROP DATABASE IF EXISTS $new" -c "CREATE DATABASE $new" 2>/dev/null
  query_postgres "$1" "$new" -1 -f "$pg_schema" >/dev/null
  query_postgres "$1" postgres -c "ALTER DATABASE $new RENAME TO $pg_database"
}

# toml_for_sed TEXT: prints it as a string of TOML has it, escaped for a replacement of sed between bars.
toml_for_sed() { toml_text "$1" | sed 's/[&|\\]/\\&/g'; }

# make_pair_toml DATA [PG_DATA PG_PORT SLOT]: writes the example's mapping file, with this cluster's addresses, if
# there is none. The further arguments are for a PostgreSQL that several pairs share. Benchmarks of mappings leave
# the SQL copy out, by FASTPATH_SAMPLE_SALES=no.
make_pair_toml() {
  local list
  [[ ! -e $1/pair.toml ]] || return 0
  list=$(endpoints)
  sed -e "s|@PG_PORT@|${3:-$(pg_port)}|; s|@HTTP_PORT@|$(pair_port)|; s|@ENDPOINTS@|\"${list//,/\", \"}\"|" \
    -e "s|@DATA@|$(toml_for_sed "${2:-$1}")|" "$pair_template" >"$1/pair.toml.new"
  (($# == 1)) || sed -i "s|^\\[postgres]$|&\\nslot = \"$4\"\\npublication = \"$4\"|" "$1/pair.toml.new"
  # A database takes the tables of only one cluster.
  if [[ $# != 1 || ${FASTPATH_SAMPLE_SALES:-yes} == no ]]; then
    sed -i '/^# Programs write this table/,/^$/d' "$1/pair.toml.new"
  fi
  mv "$1/pair.toml.new" "$1/pair.toml"
}

has_sample_sales() { grep -qx 'tables = \["sales"]' "$1/pair.toml"; }

# make_sample_sales DATA BIN: creates the table that the sample copies to PostgreSQL, if it is missing.
make_sample_sales() {
  local tables=("$2/fastpath" --endpoints "$(endpoints)" table)
  if has_sample_sales "$1" && ! "${tables[@]}" describe sales >/dev/null 2>&1; then
    "${tables[@]}" create sales --partition-key id:S >/dev/null || say 'the sample has no table sales'
  fi
}

# give_pair_tls DATA: names the authority in the mapping file, which may be older than the cluster's TLS.
give_pair_tls() {
  [[ -z ${FASTPATH_TLS_CA:-} ]] || grep -q tls_ca_file "$1/pair.toml" ||
    sed -i "s|^\\[fastpath]$|&\\ntls_ca_file = \"$(toml_for_sed "$1")/tls/ca.crt\"|" "$1/pair.toml"
}

# fresh_tables DATA: prints the tables whose mappings are fresh, if the file is laid out like the template.
fresh_tables() {
  awk -F '"' 'function end() { if (fresh) print (into == "" ? name : into); into = "" }
    /^\[\[mapping]]/ { end(); fresh = 1 }
    /^name *=/ { name = $2 }
    /^into *=/ { into = $2 }
    /^(fresh|protect) *= *false/ || /^shared_table *= *true/ { fresh = 0 }
    END { end() }' "$1/pair.toml"
}

# pair_serves DATA BIN: whether both stores are current, and no fresh read fails for a reason that passes by itself.
pair_serves() {
  local table said
  "$2/fastpath-pair" wait --config "$1/pair.toml" --timeout 2 >/dev/null 2>&1 || return 1
  for table in $(fresh_tables "$1"); do
    said=$("$2/fastpath" --endpoints "$(endpoints)" item scan "$table" --fresh --limit 1 --count 2>&1) || true
    [[ $said != *'is not fresh'* || $said == *'(set_aside)'* ]] || return 1
  done
}

# say_read_of_lamp DATA BIN COMMAND: prints the lines that show the sample's last commit. COMMAND runs `fastpath`.
say_read_of_lamp() {
  local fresh=' --fresh'
  if ! grep -qx products <<<"$(fresh_tables "$1")"; then
    fresh=''
    say "  $(shown "$2/fastpath-pair") wait --config $(shown "$1/pair.toml")"
  fi
  say "  $3 item get products$fresh --key '{\"sku\":\"lamp-1\"}'"
}

# start_pair DATA BIN: starts fastpath-pair, and waits at most a minute until it serves.
start_pair() {
  local data=$1 deadline=$((SECONDS + 60))
  make_pair_toml "$data"
  give_pair_tls "$data"
  make_sample_sales "$data" "$2"
  if ! pair_pid "$data" >/dev/null; then
    port_in_use "$(pair_port)" && die "port $(pair_port) is taken by another program; try --base-port"
    setsid "$2/fastpath-pair" run --config "$data/pair.toml" \
      >>"$data/log/pair.log" 2>&1 </dev/null 9>&- &
    note_pid "$data/run/pair.pid" $! "$data/pair.toml"
  fi
  until pair_serves "$data" "$2"; do
    if ! pair_pid "$data" >/dev/null; then
      tail -n 15 "$data/log/pair.log" >&2
      die "fastpath-pair ended; its log is $data/log/pair.log"
    fi
    if ((SECONDS >= deadline)); then
      say "fastpath-pair still copies rows, or waits for something; its log is $data/log/pair.log"
      return
    fi
    sleep 0.1
  done
}

# stop_one NAME PID SIGNAL: waits at most 40 s for the orderly end, then kills the process.
stop_one() {
  local deadline=$((SECONDS + 40))
  kill "-$3" "$2" 2>/dev/null || return 0
  while ! has_ended "$2" && ((SECONDS < deadline)); do sleep 0.1; done
  if ! has_ended "$2"; then
    say "$1 did not stop within 40 s: killed"
    kill -KILL "$2" 2>/dev/null || true
    while ! has_ended "$2"; do sleep 0.1; done
  fi
  say "stopped $1"
}

# stop_postgres DATA: stops the pair first, so that it can acknowledge its last rows.
stop_postgres() {
  local pid
  if pid=$(pair_pid "$1"); then stop_one fastpath-pair "$pid" TERM; fi
  if pid=$(postgres_pid "$1"); then stop_one PostgreSQL "$pid" INT; fi
}

# wipe_postgres DATA
wipe_postgres() {
  rm -rf "$1/postgres" "$1/postgres.new"
  rm -f "$1/postgres.pass" "$1/postgres.password" "$1/pair.toml"
}
