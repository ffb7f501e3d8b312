# shellcheck shell=bash
# The runs of tests/run that are no suites of ctest: --fuzz, --mutants, --package and --kubernetes. Sourced after needs.sh.

# fuzz_one TARGET: from the kept corpus and what earlier runs here found.
fuzz_one() {
  local target=$1 below="${root:?}/.build/fuzz" found grown
  found="$below/findings/$target" grown="$below/corpus/$target"
  rm -rf "$found" && mkdir -p "$found" "$grown" "$below/log"
  local arguments=("$grown" "$root/tests/fuzz/corpus/$target")
  [[ ! -d $root/tests/fuzz/regressions/$target ]] ||
    arguments+=("$root/tests/fuzz/regressions/$target")
  # A target that stops by itself, or needs 20 s for one input, is a finding too.
  # libFuzzer's entropic choice of inputs would take most of the time of the large targets.
  if "$below/bin/fuzz_$target" -max_total_time="${FASTPATH_FUZZ_SECONDS:-60}" -timeout=20 \
    -entropic=0 -len_control=20 -rss_limit_mb=2048 -max_len=16384 -print_final_stats=1 \
    -artifact_prefix="$found/" "${arguments[@]}" >"$below/log/$target.log" 2>&1; then
    say "passed  $target  $(sed -n 's/^stat::number_of_executed_units: *//p' "$below/log/$target.log") inputs"
  else
    tail -n 60 "$below/log/$target.log"
    say "FAILED  $target  log $below/log/$target.log, input below $found"
    return 1
  fi
}

# fuzz [TARGET]: all of them, or one; fails if any did.
fuzz() {
  local targets=() target failed=0 passed=0 running=0
  mapfile -t targets < <(sed -n 's/^fuzz_target(\([a-z_]*\).*/\1/p' "$root/tests/fuzz/CMakeLists.txt")
  if [[ -n $1 ]]; then
    [[ " ${targets[*]} " == *" $1 "* ]] || die "no target $1; there are: ${targets[*]}"
    targets=("$1")
  fi
  build fuzz "${targets[@]/#/fuzz_}"
  say "fuzzing ${targets[*]}: ${FASTPATH_FUZZ_SECONDS:-60} s each, two at a time"
  for target in "${targets[@]}" ''; do
    while ((running == 2 || (running > 0 && ${#target} == 0))); do
      if wait -n; then ((++passed)); else ((++failed)); fi
      ((running -= 1)) || true
    done
    [[ -n $target ]] || continue
    fuzz_one "$target" &
    ((++running))
  done
  say "$passed passed, $failed failed"
  ((failed == 0))
}

# mutants [NAME]: fails if a bug does not apply any more, or is not caught.
mutants() {
  local tree="$root/.build/mutants" names kinds targets
  names=$("$root/tests/mutants/mutants.py" plant "$tree" "$1")
  root=$tree configure release
  root=$tree plan release -R "$names"
  install_kinds "${kinds[@]}"
  root=$tree build release "${targets[@]}"
  FASTPATH_LONG=1 "$root/tests/mutants/mutants.py" judge "$tree" "$1"
}

# packages [PART]: a part that cannot run here does not keep the others from running.
packages() {
  local code=0 out=$root/.build/packages
  [[ $1 =~ ^(archive|image|compose|debs|debian13|)$ ]] || die "no part $1; there are: archive image compose debs debian13"
  install_packages build chroot
  if [[ $1 != deb* ]]; then
    install_from_conda_for linters
    "$root/cluster/package/make-archive"
    "$root/tests/package/containers_test.sh" "$root" "$out" "$1" || code=$?
    [[ -z $1 && ($code == 0 || $code == 77) ]] || return "$code"
  fi
  if [[ $1 != debian13 ]]; then
    "$root/cluster/package/make"
    "$root/tests/package/deb_test.sh" "$root" "$out" || code=$?
    [[ -z $1 && ($code == 0 || $code == 77) ]] || return "$code"
  fi
  "$root/tests/package/debian13_test.sh" "$root"
  return "$code"
}

# kubernetes [NAME]: runs the scenarios on real pods. The name "images" only makes their images.
kubernetes() {
  local below=$root/.build/pods bin=$root/.build/release/bin
  [[ $(id -u) == 0 ]] || { say 'skipped: Kubernetes needs root' && return 77; }
  install_packages build chroot kubernetes test-git test-yaml
  with_tests=AUTO build release fastpathd fastpath fastpath-pair
  offer_last_release
  "$root/tests/kubernetes/make-images" "$below/images" dev="$bin" 0.6="${FASTPATH_LAST_RELEASE:?}"
  [[ $1 != images ]] || return 0
  install_from_conda_for helm kubernetes
  [[ -e $root/.build/helm/installed && -e $root/.build/kubernetes/installed ]] ||
    { say 'skipped: Helm and Kubernetes need micromamba' && return 77; }
  unpack_runtime "$below/runtime"
  rm -rf --one-file-system "$below/state"
  PATH=$root/.build/helm/bin:$root/.build/kubernetes/bin:$below/runtime/usr/bin:$below/runtime/usr/sbin:/usr/sbin:/usr/bin:/sbin:/bin \
    CNI=$below/runtime/usr/lib/cni "$root/tests/kubernetes/with-kubernetes" "$below/state" "$below/images" \
    env CTEST_PARALLEL_LEVEL="${CTEST_PARALLEL_LEVEL:-}" /usr/bin/python3 -B "$root/tests/kubernetes/scenarios.py" "$below/state" "$1"
}
