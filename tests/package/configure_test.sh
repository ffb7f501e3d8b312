#!/usr/bin/env bash
# CMake without some packages. If only the tests need a package, it configures without the tests and says
# so. If the server needs it, or the tests were asked for, the error names the package.
set -euo pipefail
# shellcheck source=tests/cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cluster/lib.sh"
cmake=$3

configure_without() {
  "$cmake" -S "$root" -B "$work/without-$1" -G Ninja "-DCMAKE_DISABLE_FIND_PACKAGE_$1=ON" "${@:2}"
}
for package in GTest rapidcheck Python3; do
  step "without $package"
  expect_said "configured without the tests, for this is not installed: $package" configure_without "$package"
done

step 'without a package of the benchmarks, when the tests are required'
expect_refused 'the tests need benchmark' configure_without benchmark -DFASTPATH_TESTS=ON

step 'without RocksDB'
expect_refused 'RocksDB' configure_without RocksDB
