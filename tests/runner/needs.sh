# shellcheck shell=bash
# Finds what the chosen suites need, and installs it. tests/run sources it after cluster/lib.sh.

# edited_sources: prints the uncommitted sources as a list of CMake. Many of them compile faster in their units.
edited_sources() {
  local sources
  [[ -e ${root:?}/.git ]] || return 0
  mapfile -t sources < <(git -C "$root" --no-optional-locks status --porcelain --no-renames --untracked-files=all -- '*.cc' 2>/dev/null | cut -c4-)
  ((${#sources[@]} > 16)) || (IFS=';' && say "${sources[*]}")
}

# commit_number: prints the number that chooses the turn, which is the count of commits. A shallow clone always counts the same,
# so there the commit's hash gives the number. Fails without git's history.
commit_number() {
  local shallow
  [[ -e $root/.git ]] && shallow=$(git -C "$root" rev-parse --is-shallow-repository 2>/dev/null) || return
  if [[ $shallow == true ]]; then
    echo $((16#$(git -C "$root" rev-parse HEAD | cut -c1-7)))
  else
    git -C "$root" rev-list --count HEAD 2>/dev/null
  fi
}

# configure_if_changed PRESET: Ninja notices changed files by itself, but neither other options nor new packages.
configure_if_changed() {
  local folder=$root/.build/$1 installed=/var/lib/dpkg/status
  if [[ -e $installed && $folder/build.ninja -nt $installed ]] &&
    grep -qxF FASTPATH_TESTS:STRING=ON "$folder/CMakeCache.txt" &&
    grep -qxF "FASTPATH_EDITED:STRING=${edited:-}" "$folder/CMakeCache.txt"; then
    (lock_build "$1" && quietly "$folder-configure.log" ninja -C "$folder" build.ninja)
  else
    configure "$1"
  fi
}

# plan PRESET OPTION...: sets the arrays suites, kinds and targets. The options are those of main.py.
plan() {
  local lines
  lines=$("$root/tests/runner/main.py" needs "$root/.build/$1" "${@:2}") || exit
  # shellcheck disable=SC2034 # The caller reads them.
  { read -ra suites && read -ra kinds && read -ra targets; } <<<"$lines"$'\n\n'
}

# install_kinds KIND...: installs Debian's packages for these kinds of fastpath_needs.
install_kinds() { (($# == 0)) || install_packages "${@/#/test-}" ${FASTPATH_LONG:+"${@/#/long-}"}; }

# all_kinds: prints those that have packages of Debian.
all_kinds() { awk '!/^#/ && sub(/^test-/, "", $2) { print $2 }' "$root/cluster/packages.txt" | sort -u; }

# install_from_conda_for KIND...: installs the programs that Debian 12 lacks, or has in an older version.
install_from_conda_for() {
  local kind
  for kind; do
    case $kind in
      seaweedfs) [[ -n ${FASTPATH_WEED:-} ]] || install_from_conda SeaweedFS seaweedfs 'seaweedfs>=4.18' ;;
      postgresql-18) install_from_conda 'PostgreSQL 18' postgresql-18 'postgresql=18' ;;
      pgvector) install_from_conda 'PostgreSQL 18 with pgvector' pgvector postgresql=18 pgvector ;;
      nodejs-24) install_from_conda 'Node.js 24' nodejs-24 nodejs=24 ;;
      linters) install_from_conda 'actionlint and docker-compose' linters actionlint docker-compose ;;
      helm) install_from_conda Helm helm kubernetes-helm ;;
      kubernetes) install_from_conda Kubernetes kubernetes kubernetes-{server,node,client} etcd coredns ;;
      glibc-2.34) [[ $(uname -m) != x86_64 ]] ||
        install_from_conda "RHEL 9's glibc and libgcc" glibc-2.34 --no-deps sysroot_linux-64=2.34 libgcc-ng=11 ;;
      toolchain) [[ -z ${FASTPATH_LONG:-} ]] ||
        install_from_conda 'GCC with gRPC' toolchain gxx cmake 'libprotobuf>=7.35' libgrpc 'asio>=1.36' openssl zlib libboost-headers gtest gmock ;;
      python-newest)
        install_from_conda 'the newest boto3' python-newest python boto3 pynamodb opentelemetry-sdk wrapt sentry-sdk aws-xray-sdk vcrpy ;;
      python-setups) [[ -z ${FASTPATH_LONG:-} ]] ||
        install_from_conda 'Python 3.10 with Datadog' python-setups python=3.10 boto3 ddtrace=1.17 'moto>=5' gevent eventlet pyinstaller ;;
      awscli) [[ -z ${FASTPATH_LONG:-} ]] || install_from_conda "AWS's CLI" awscli 'awscli>=2.13' ;;
      openssh) [[ -z ${FASTPATH_LONG:-} ]] || install_from_conda OpenSSH openssh openssh ;;
      moto) [[ -n ${FASTPATH_MOTO:-} ]] || install_from_conda moto moto 'moto>=5.1' flask flask-cors ;;
      tofu) [[ -n ${FASTPATH_TERRAFORM:-} ]] ||
        install_from_conda "OpenTofu with AWS's provider" tofu opentofu=1.11.5 terraform-provider-aws=6.46.0 ;;
    esac
  done
}

# unpack_runtime FOLDER: unpacks Debian's container runtime. Installing it would add a service, or replace Docker's.
unpack_runtime() (
  [[ ! -d $1 ]] || return 0
  rm -rf "$1.new" && mkdir -p "$1.new"
  cd "$1.new" || exit
  update_apt
  quietly "$1.log" apt-get download containerd runc containernetworking-plugins
  for file in *.deb; do dpkg -x "$file" . && rm "$file"; done
  mv "$1.new" "$1"
)

# offer_last_release: builds the programs of 0.6, and exports their folder as FASTPATH_LAST_RELEASE, unless that is set.
offer_last_release() {
  local commit=dde2ca12
  local tree=$root/.build/released-$commit
  [[ -z ${FASTPATH_LAST_RELEASE:-} ]] || return 0
  if [[ ! -d $tree ]]; then
    git -C "$root" cat-file -e "$commit" 2>/dev/null ||
      { say "this checkout lacks the commit $commit, so its programs are not run" && return 0; }
    rm -rf "$tree.new" && mkdir -p "$tree.new"
    git -C "$root" archive "$commit" | tar -x -C "$tree.new" || die "cannot unpack the commit $commit"
    mv "$tree.new" "$tree"
  fi
  root=$tree with_tests=OFF build release fastpathd fastpath fastpath-pair
  export FASTPATH_LAST_RELEASE=$tree/.build/release/bin
}

# build_released: builds the last release's programs, if a chosen suite runs them.
build_released() {
  local users='mixed_[12]_|everything|fault_operations|fault_held_version|bench_year|node_pods|cluster_erase|release_running'
  [[ ! ${suites[*]} =~ $users ]] || offer_last_release
  [[ -z ${FASTPATH_LAST_RELEASE:-} ]] ||
    export FASTPATH_OLD_SERVER=${FASTPATH_OLD_SERVER:-$FASTPATH_LAST_RELEASE/fastpathd}
}
