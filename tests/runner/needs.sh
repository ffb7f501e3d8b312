# shellcheck shell=bash
# Finds what the chosen suites need, and installs it. tests/run sources it after cluster/lib.sh.

# edited_sources: prints the uncommitted sources as a list of CMake. Many of them compile faster in their units.
edited_sources() {
  local sources
  [[ -e ${root:?}/.git ]] || return 0
  mapfile -t sources < <(git -C "$root" --no-optional-locks status --porcelain --no-renames --untracked-files=all -- '*.cc' 2>/dev/null | cut -c4-)
  ((${#sources[@]} > 16)) || (IFS=';' && say "${sources[*]}")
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

# unpack_release COMMIT: puts its sources into .build/released-COMMIT. Fails if git's history lacks it.
unpack_release() {
  local tree=$root/.build/released-$1
  [[ ! -d $tree ]] || return 0
  if ! git -C "$root" cat-file -e "$1" 2>/dev/null; then
    say "this checkout lacks the commit $1, so its programs are not run"
    return 1
  fi
  rm -rf "$tree.new" && mkdir -p "$tree.new"
  git -C "$root" archive "$1" | tar -x -C "$tree.new" || die "cannot unpack the commit $1"
  mv "$tree.new" "$tree"
}

# offer_release VARIABLE COMMIT: builds the commit's programs and exports their folder, unless the variable is set.
offer_release() {
  local tree=$root/.build/released-$2
  if [[ -z ${!1:-} ]] && unpack_release "$2"; then
    root=$tree with_tests=OFF build release fastpathd fastpath fastpath-pair
    export "$1=$tree/.build/release/bin"
  fi
}

# build_released: builds the released programs that the chosen suites run. release_splits and
# hybrid_migrations need the clients of the last release before splits. fault_held_version and hybrid_fills need
# the one with command version 25, and hybrid_odd_rows that with 26. everything, bench_year, fault_operations, node_pods and hybrid_defaults need
# the last release, and the mixed suites the one in their names.
build_released() {
  local tree=$root/.build/released-c603aa2 commit
  if [[ -z ${FASTPATH_RELEASED:-} && ${suites[*]} =~ release_splits|hybrid_migrations ]] && unpack_release c603aa2; then
    if [[ ! -e $tree/split_program.cc ]]; then
      sed -i 's/"-O2 -g1"/"-O0"/' "$tree/CMakeLists.txt" # This halves the time of the build.
      printf '%s\n' 'add_executable(release_split_program split_program.cc)' \
        'target_link_libraries(release_split_program PRIVATE fastpath_client)' >>"$tree/CMakeLists.txt"
    fi
    cp -p "$root/tests/release/split_program.cc" "$tree"
    root=$tree with_tests=OFF build release fastpath fastpath-pair release_split_program
    export FASTPATH_RELEASED=$tree/.build/release/bin
  fi
  for commit in d9b23a2 cda7e1d7 b807633f 0fc4505f d413bc6c; do
    if [[ ${suites[*]} == *mixed_$commit* ]] && unpack_release "$commit"; then
      root=$root/.build/released-$commit with_tests=OFF build release fastpathd
    fi
  done
  [[ ! ${suites[*]} =~ fault_held_version|hybrid_fills ]] || offer_release FASTPATH_RELEASE_25 cda7e1d7
  [[ ${suites[*]} != *hybrid_odd_rows* ]] || offer_release FASTPATH_RELEASE_26 b807633f
  [[ ! ${suites[*]} =~ everything|fault_operations|bench_year|node_pods|hybrid_defaults ]] || offer_release FASTPATH_LAST_RELEASE d413bc6c
  [[ -z ${FASTPATH_RELEASED:-} ]] || export FASTPATH_OLD_BIN=${FASTPATH_OLD_BIN:-$FASTPATH_RELEASED}
  [[ -z ${FASTPATH_LAST_RELEASE:-} ]] ||
    export FASTPATH_OLD_SERVER=${FASTPATH_OLD_SERVER:-$FASTPATH_LAST_RELEASE/fastpathd}
}
