# shellcheck shell=bash
# Functions that the scripts of cluster/, tests/ and bench/ share. Sourced, never run.
#
# A cluster's data folder, as `up` makes it:
#   cluster.conf     the cluster's settings. `down --wipe` removes only folders that have it
#   node1/ node2/ ...  each node's own data
#   log/node1.log ...  what each node printed
#   run/node1.pid ...  "PID START-TIME" of the process that `up` started
#   gateway.keys     access keys of DynamoDB's API, for the nodes
#   aws.env aws/     the first of them, for AWS's tools and SDKs: aws_env.sh
#   tls/             with --tls: the authority and the nodes' certificates, from make-certs
#   postgres/ ...    with a PostgreSQL beside it: postgres.sh
#   regions/         the clusters of --regions, each with a region.toml for its nodes: regions.sh

unset CDPATH # If it is exported, `cd` could go to another folder, and print its name.
root=$(cd -P "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

say() { printf '%s\n' "$*"; }
die() {
  printf '%s: %s\n' "${0##*/}" "$*" >&2
  exit 1
}

shown() { # shown PATH: prints the path as you would type it in this folder.
  local path=${1#"$PWD/"}
  [[ $path == */* ]] || path=./$path
  printf %q "$path"
}

# toml_text TEXT: prints it as it stands between TOML's double quotes.
toml_text() { say "$1" | sed 's/["\\]/\\&/g'; }

# need_value OPTION [VALUE]: for options that take one.
need_value() { [[ $# -ge 2 && -n $2 ]] || die "$1 needs a value (see --help)"; }

# ------------------------------------------------------------------- building

# shellcheck source=/dev/null # It is checked by itself. Following it would slow the check of every script.
source "$root/cluster/packages.sh"

# quietly LOG COMMAND...: shows the output only if the command fails.
quietly() {
  local log=$1
  shift
  mkdir -p "$(dirname "$log")"
  if ! "$@" >"$log" 2>&1; then
    cat "$log" >&2
    die "failed: $*"
  fi
}

# share_objects FOLDER: with ccache, builds below it share compiled objects with this user's other builds.
share_objects() {
  export CCACHE_BASEDIR=$1 CCACHE_NOHASHDIR=1
  # Not CCACHE_DEPEND: a unit names its sources by absolute paths, so only its preprocessed text is the same everywhere.
  export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
}

# room_in_group FOLDER: prints the kB that a control group of version 1 or 2 has left, or nothing if it has no limit.
# Cached files count as room, since the kernel gives them up.
room_in_group() {
  { cat "$1"/memory.{max,high,limit_in_bytes,stat} 2>/dev/null || true; } | awk '
    /^[0-9]+$/ && (limit == "" || $1 < limit) { limit = $1 }
    $1 ~ /^(anon|shmem|total_rss)$/ { used += $2 }
    END { if (limit != "") printf "%.0f\n", (limit - used) / 1024 }'
}

# available_kb: prints the memory that this machine, this process's control groups and their parents all have left.
# In a container the mount itself is the container's group. Tests name their own /proc and /sys in FASTPATH_KERNEL_FILES.
available_kb() {
  local top=${FASTPATH_KERNEL_FILES:-} controllers path
  {
    awk '/^MemAvailable/ { print $2 }' "$top/proc/meminfo"
    [[ ! -r $top/proc/self/cgroup ]] || while IFS=: read -r _ controllers path; do
      [[ -z $controllers || ,$controllers, == *,memory,* ]] || continue
      path=${path%/}/
      while [[ $path == */* ]]; do
        path=${path%/*}
        room_in_group "$top/sys/fs/cgroup${controllers:+/memory}$path"
      done
    done <"$top/proc/self/cgroup"
  } | sort -n | sed -n 1p
}

# jobs_of KB: prints how many jobs may run at once: one for each processor, if each gets that much memory.
jobs_of() {
  local fit=$(($(available_kb) / $1)) processors
  processors=$(nproc)
  say $((fit < 1 ? 1 : fit < processors ? fit : processors))
}

# build_jobs: likewise for compilers. The largest units need 2.1 GB.
build_jobs() { jobs_of 2200000; }

# compile_minutes MINUTES: prints how long a build takes here that takes MINUTES on one recent processor.
# The longest unit and the order of the libraries keep it above an eighth of that.
compile_minutes() {
  local jobs
  jobs=$(build_jobs)
  ((jobs <= 8)) || jobs=8
  say $((($1 + jobs - 1) / jobs + 1))
}

# lock_build PRESET: waits until no other script changes or copies the build. The lock lasts until the subshell ends.
lock_build() {
  mkdir -p "$root/.build/$1"
  exec 8<"$root/.build/$1"
  flock --nonblock 8 && return
  say "waiting for another script that uses .build/$1"
  flock 8
}

# build PRESET [TARGET...]: configures and builds; without TARGET all targets.
build() {
  configure "$1" || exit
  compile "$@"
}

# configure PRESET: with with_tests=ON it fails if a package of the tests is missing. `edited` may list sources to
# compile alone. It runs in a subshell, so the caller's folder stays the same.
configure() (
  lock_build "$1"
  cd "$root" || die "cannot enter $root"
  quietly ".build/$1-configure.log" cmake --preset "$1" -DFASTPATH_TESTS="${with_tests:-AUTO}" -DFASTPATH_EDITED="${edited:-}"
)

# compile PRESET [TARGET...]: builds in a folder that is configured.
compile() (
  local variant=$1
  shift
  lock_build "$variant"
  share_objects "$root"
  cd "$root" || die "cannot enter $root"
  say "building ($variant)"
  NINJA_STATUS='[%f/%t] ' cmake --build --preset "$variant" \
    --parallel "${CMAKE_BUILD_PARALLEL_LEVEL:-$(build_jobs)}" ${1:+--target "$@"} ||
    die "the build failed"
)

# ---------------------------------------------------------------- a cluster's nodes

node_config='' manual_splits=no # The function start_node reads these.

conf_of() { printf '%s/cluster.conf' "$1"; }

# lock DATA: waits until no other script starts or stops nodes of the cluster. The lock lasts until unlock
# or the script's end. It is on the folder itself, so no file is left. Start programs that outlive the
# script with 9>&-, so that they do not inherit the lock.
lock() {
  exec 9<"$1"
  flock --nonblock 9 && return
  say "waiting for another cluster/up or cluster/down on $1"
  flock 9
}
unlock() { exec 9<&-; }

# use_tls DATA yes|no: sets the variable tls. From now on this script's clients connect in that way.
use_tls() {
  tls=$2
  unset FASTPATH_TLS_CA FASTPATH_TLS_CERT FASTPATH_TLS_KEY FASTPATH_TLS_CRL
  [[ $tls == no ]] || export FASTPATH_TLS_CA=$1/tls/ca.crt
}
tls=no
scheme() { if [[ $tls == yes ]]; then say https; else say http; fi; }

# read_conf DATA: sets the variables nodes, groups, base_port, formed, postgres and tls from cluster.conf.
read_conf() {
  local name value
  postgres=no tls=no
  while IFS='=' read -r name value; do
    case $name in
      nodes | groups | base_port | formed | postgres | tls) printf -v "$name" '%s' "$value" ;;
    esac
  done <"$(conf_of "$1")"
  use_tls "$1" "$tls"
}

# write_conf DATA: writes these variables. Two scripts can do it at once.
write_conf() {
  local file new
  file=$(conf_of "$1")
  new=$file.$BASHPID
  {
    say '# Made by cluster/up. Its presence lets cluster/down --wipe remove this folder.'
    say "nodes=${nodes:?}"
    say "groups=${groups:?}"
    say "base_port=${base_port:?}"
    say "formed=${formed:?}"
    say "postgres=${postgres:?}"
    say "tls=$tls"
  } >"$new" && mv "$new" "$file"
}

client_port() { say $((base_port + 10 * ($1 - 1))); }
peer_port() { say $(($(client_port "$1") + 1)); }
http_port() { say $(($(client_port "$1") + 2)); }
gateway_port() { say $(($(client_port "$1") + 3)); }

# random_text COUNT CHARACTERS: prints COUNT random characters out of CHARACTERS, such as A-Z0-9.
random_text() {
  local text=''
  while ((${#text} < $1)); do text+=$(head -c 256 /dev/urandom | LC_ALL=C tr -dc "$2"); done
  say "${text:0:$1}"
}

# make_access_key DATA: makes an access key if the cluster has none.
make_access_key() {
  [[ -s $1/gateway.keys ]] && return
  (
    umask 077
    say "FP$(random_text 18 A-Z0-9) $(random_text 40 A-Za-z0-9)" >"$1/gateway.keys.new"
    mv "$1/gateway.keys.new" "$1/gateway.keys"
  )
}

# shellcheck source=cluster/aws_env.sh
source "$root/cluster/aws_env.sh"

endpoints() {
  local i list=()
  for ((i = 1; i <= nodes; i++)); do list+=("127.0.0.1:$(client_port "$i")"); done
  (IFS=,; say "${list[*]}")
}

# start_time PID: prints when the process started, in ticks since boot; fails if it does not exist.
start_time() {
  local stat fields
  stat=$(cat "/proc/$1/stat" 2>/dev/null) || return 1
  read -ra fields <<<"${stat##*) }" # The name before it may hold anything.
  say "${fields[19]}"
}

# has_ended PID: whether the process is gone, or a zombie. A killed process looks like a zombie while its
# other threads still have its ports and locks, so this waits up to 30 s for them.
has_ended() {
  local stat fields deadline=$((SECONDS + 30))
  while stat=$(cat "/proc/$1/stat" 2>/dev/null); do
    read -ra fields <<<"${stat##*) }"
    [[ ${fields[0]} == [ZX] ]] && ((SECONDS < deadline)) || return 1
    ((fields[17] > 1)) || break
    sleep 0.01
  done
  return 0
}

# pid_in FILE ARGUMENT: prints the pid in the file if that process still runs. Another process may have the
# same pid by now, so the start time must be the same, and ARGUMENT must be in its command line. During an
# exec the command line is empty for a moment.
pid_in() {
  local pid started now line
  [[ -r $1 ]] && read -r pid started <"$1" && [[ -n $pid && -n $started ]] || return 1
  now=$(start_time "$pid") && [[ $now == "$started" ]] || return 1
  line=$(tr '\0' '\n' 2>/dev/null <"/proc/$pid/cmdline") || return 1
  if [[ -z $line ]]; then
    has_ended "$pid" && return 1
  else
    grep -qxF -- "$2" <<<"$line" || return 1
  fi
  say "$pid"
}
node_pid() { pid_in "$1/run/node$2.pid" "$1/node$2"; }

# note_pid FILE PID ARGUMENT: saves the pid of a process that this shell has just started, for pid_in.
# Waits until the process has become the program.
note_pid() {
  local started i
  started=$(start_time "$2") || started=gone
  say "$2 $started" >"$1"
  for ((i = 0; i < 100; i++)); do
    pid_in "$1" "$3" >/dev/null && return
    sleep 0.01
  done
}

# start_node DATA I BIN: starts fastpathd as node I of the cluster.
start_node() {
  local data=$1 i=$2 bin=$3 j help config=$node_config arguments=()
  arguments=(--data "$data/node$i" --client-listen "127.0.0.1:$(client_port "$i")"
    --peer-listen "127.0.0.1:$(peer_port "$i")" --http-listen "127.0.0.1:$(http_port "$i")"
    --gateway-listen "127.0.0.1:$(gateway_port "$i")" --gateway-keys "$data/gateway.keys")
  [[ $tls == no ]] || arguments+=(--tls-ca "$data/tls/ca.crt" --tls-crl "$data/tls/ca.crl"
    --tls-cert "$data/tls/node$i.crt" --tls-key "$data/tls/node$i.key")
  [[ -n $config || ! -e $data/region.toml ]] || config=$data/region.toml
  [[ -z $config ]] || arguments+=(--config "$config")
  # --bin may name a program from before backups or splits.
  help=$("$bin/fastpathd" --help) || true
  # The flag would override a folder or bucket in the configuration.
  if [[ $help == *--backup-folder* ]] && ! grep -Eq '^([^#]*[[:space:].{,])?folder[[:space:]]*=' "${config:-/dev/null}"; then
    arguments+=(--backup-folder "$data/backup")
  fi
  [[ $help != *--manual-splits* || $manual_splits == no ]] || arguments+=(--manual-splits)
  # Only the first start of node 1 creates a cluster. Later it joins the others like every node, also if
  # its data was lost.
  if [[ $i == 1 && $formed == no ]]; then
    arguments+=(--bootstrap)
    [[ $groups == automatic ]] || arguments+=(--groups "$groups")
  elif ((nodes > 1)); then
    for ((j = 1; j <= nodes; j++)); do
      ((j == i)) || arguments+=(--seed "127.0.0.1:$(peer_port "$j")")
    done
  fi
  mkdir -p "$data/log" "$data/run"
  # The nodes divide this machine's memory among them.
  FASTPATH_MEMORY_SHARE=${FASTPATH_MEMORY_SHARE:-1/$nodes} \
    setsid "$bin/fastpathd" "${arguments[@]}" >>"$data/log/node$i.log" 2>&1 </dev/null 9>&- &
  note_pid "$data/run/node$i.pid" $! "$data/node$i"
}

# http_get PORT PATH: prints the whole answer, which may take 5 s; fails if nothing listens there.
http_get() {
  exec 3<>"/dev/tcp/127.0.0.1/$1" || return 1
  printf 'GET %s HTTP/1.0\r\nHost: localhost\r\n\r\n' "$2" >&3
  timeout 5 cat <&3
  exec 3>&-
}

# https_get PORT PATH: the same over TLS.
https_get() {
  printf 'GET %s HTTP/1.0\r\nHost: localhost\r\n\r\n' "$2" |
    timeout 5 openssl s_client -quiet -verify_return_error -CAfile "$FASTPATH_TLS_CA" -connect "127.0.0.1:$1"
}

# gateway_healthy PORT: whether DynamoDB's API is served there.
gateway_healthy() { [[ $("$(scheme)_get" "$1" /healthz 2>/dev/null) == 'HTTP/1.1 200 '* ]]; }

# port_in_use PORT: whether something answers there.
port_in_use() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# build_kind BIN: says whether its fastpathd is tuned.
build_kind() { if [[ $("$1/fastpathd" --version) == *', tuned)' ]]; then say 'tuned build'; else say 'untuned build'; fi; }

# machine DATA: prints processor, cores, memory, the filesystem of DATA and the kind of build in $bin, in a line.
machine() {
  local model memory
  model=$(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -n 1)
  memory=$(awk '/^MemTotal/ { printf "%.0f", $2 / 1048576 }' /proc/meminfo)
  say "$(nproc) cores (${model:-$(uname -m)}), $memory GiB, $(df --output=fstype "$1" | tail -n 1), Linux $(uname -r)${bin:+, $(build_kind "$bin")}"
}
