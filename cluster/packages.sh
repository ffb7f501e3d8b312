# shellcheck shell=bash
# Installs the packages of packages.txt, and finds their programs. lib.sh sources it.
#
# The scripts install packages only on Debian 12 and 13. On another system they list the packages and end.
# A user who has installed the equivalents goes on with FASTPATH_INSTALL=no.

# os_field NAME: prints a field of os-release(5), or nothing. Tests name their own file in FASTPATH_OS_RELEASE.
os_field() {
  local file=${FASTPATH_OS_RELEASE:-/etc/os-release}
  [[ ! -r $file ]] || sed -n "s/^$1=//p" "$file" | tr -d "\"'"
}

# debian_release: prints 12 or 13 on these releases of Debian, and nothing on another system.
debian_release() {
  case $(os_field ID)-$(os_field VERSION_ID) in
    debian-12) say 12 ;;
    debian-13) say 13 ;;
  esac
}

is_installed() { [[ $(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null) == installed ]]; }

# listed_packages KIND...: prints "NAME COMMAND" for each package of these kinds. Another system gets the
# names of Debian 13.
listed_packages() {
  local name kind command release
  release=$(debian_release)
  while read -r name kind command; do
    [[ $name == "#"* || -z $name || " $* " != *" ${kind%@"${release:-13}"} "* ]] || say "$name $command"
  done <"${root:?}/cluster/packages.txt"
}

# missing_packages KIND...: prints each package of these kinds that this machine may lack, once.
missing_packages() {
  local name command
  listed_packages "$@" | while read -r name command; do
    is_installed "$name" && continue
    [[ -n $command ]] && command -v "$command" >/dev/null && continue
    [[ $name == postgresql-* && -z $(debian_release) && -x $(postgres_bin)/initdb ]] && continue
    say "$name"
  done | sort -u
}

# postgres_bin [MAJOR]: prints the folder of PostgreSQL's programs. It prefers FASTPATH_PG_BIN, then version
# MAJOR, then the version in packages.txt, then the programs on PATH, then the newest version.
# shellcheck disable=SC2120 # postgres.sh passes MAJOR.
postgres_bin() {
  local listed on_path folder
  [[ -z ${FASTPATH_PG_BIN:-} ]] || { say "$FASTPATH_PG_BIN" && return; }
  listed=$(listed_packages postgres | sed -n 's/^postgresql-\([0-9]*\) .*/\1/p')
  on_path=$(readlink -f "$(command -v initdb)") || true
  for folder in /usr/lib/postgresql/{"${1:-$listed}","$listed"}/bin "${on_path%/*}" \
    $(printf '%s\n' /usr/lib/postgresql/[1-9][0-9]/bin /usr/pgsql-[1-9][0-9]/bin | sort -r); do
    [[ ! -x $folder/initdb ]] || { say "$folder" && return; }
  done
  say "/usr/lib/postgresql/$listed/bin" # The package is not installed yet.
}

need_postgres() {
  [[ -x $(postgres_bin)/initdb ]] || die "PostgreSQL's server is not in $(postgres_bin).
Install PostgreSQL 14 or newer, or set FASTPATH_PG_BIN to the folder of its initdb, postgres and psql."
}

need_programs() {
  local name missing=''
  for name; do command -v "$name" >/dev/null || missing+=" $name"; done
  [[ -z $missing ]] || die "these programs are not on PATH:$missing. Install them, and run the same command again"
}

# need_installer PACKAGE...: ends the script, and tells the user how to go on, unless it can install these.
need_installer() {
  local system
  system=$(os_field PRETTY_NAME)
  if [[ -z $(debian_release) ]] || ! command -v apt-get >/dev/null; then
    die "this script installs packages only with the apt-get of Debian 12 or 13, and this is ${system:-another system}.
Install your system's equivalents of these Debian packages (-dev is a library with its headers):

$(say "$*" | fold -s -w 76 | sed 's/^/  /; s/ $//')

Fastpath needs at least GCC 12 and CMake 3.25, and its pairing needs PostgreSQL 14 or newer.
Then run the same command again, after:

  export FASTPATH_INSTALL=no"
  fi
  [[ $(id -u) == 0 ]] || command -v sudo >/dev/null ||
    die "packages are missing and neither root nor sudo is available; as root, run:
  apt-get update && apt-get install --no-install-recommends $*"
}

# check_system [KIND...]: ends the script if this system cannot run it with the packages of these kinds.
# It changes nothing, so a script calls it before its first change.
check_system() {
  local missing
  [[ $(uname -s) == Linux ]] || die "Fastpath runs only on Linux, and this is $(uname -s).
Install Debian 12 or 13 in a virtual machine or a container, and run the same command there."
  if [[ ${FASTPATH_INSTALL:-} != no ]]; then
    mapfile -t missing < <(missing_packages "$@")
    [[ ${#missing[@]} == 0 ]] || need_installer "${missing[@]}"
    return
  fi
  # CMake names a missing library before it compiles anything.
  [[ " $* " != *" build "* ]] || need_programs cmake ninja protoc pkg-config
  [[ " $* " != *" postgres "* && " $* " != *" test "* ]] || need_postgres
}

as_root() { if [[ $(id -u) == 0 ]]; then "$@"; else sudo "$@"; fi; }

# install_idle PACKAGE...: installs the missing ones. Services that come with them are not started, neither
# now nor at the next boot.
install_idle() {
  local name unit missing=() units=() policy=/usr/sbin/policy-rc.d made=no good=no
  [[ ${FASTPATH_INSTALL:-} != no ]] || return 0
  for name; do
    is_installed "$name" && continue
    missing+=("$name")
    case $name in
      etcd-server) unit=etcd ;;
      redis-server) unit=redis-server ;;
      postgresql-*) unit=postgresql ;;
      prometheus | haproxy) unit=$name ;;
      *) continue ;;
    esac
    [[ -e /lib/systemd/system/$unit.service ]] || units+=("$unit") # An existing service stays as it is.
  done
  [[ ${#missing[@]} == 0 ]] && return
  need_installer "${missing[@]}"
  say "installing ${missing[*]}"
  if [[ ! -e $policy ]]; then
    made=yes
    printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
    as_root chmod 755 "$policy"
  fi
  if as_root apt-get update -qq && as_root env DEBIAN_FRONTEND=noninteractive \
    apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null; then
    good=yes
  fi
  [[ $made == no ]] || as_root rm -f "$policy"
  [[ $good == yes ]] || die "apt-get install failed"
  if [[ -d /run/systemd/system ]]; then
    for unit in "${units[@]}"; do
      as_root systemctl disable -q "$unit" || say "could not disable the service $unit"
    done
  fi
}

# install_packages KIND...: installs the missing packages that cluster/packages.txt lists for these kinds.
install_packages() {
  local missing
  check_system "$@"
  mapfile -t missing < <(missing_packages "$@")
  install_idle "${missing[@]}"
}

# install_from_conda NAME FOLDER PACKAGE...: installs conda-forge's builds in .build/FOLDER, for tests. Without
# micromamba, or if the installation fails, the suites that need it are skipped.
install_from_conda() {
  local folder=$root/.build/$2
  [[ ! -e $folder/installed ]] && command -v micromamba >/dev/null || return 0
  say "installing $1 in $folder"
  rm -rf "$folder" && mkdir -p "$root/.build"
  if CONDA_PKGS_DIRS=$root/.build/conda-packages \
    micromamba create -y -p "$folder" -c conda-forge "${@:3}" >"$folder.log" 2>&1; then
    touch "$folder/installed"
  else
    say "could not install $1, so its suites are skipped: see $folder.log"
  fi
}
