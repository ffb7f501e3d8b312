#!/usr/bin/env bash
# usage: old_pch_test.sh COMPILER
#
# Two checkouts share a cache and a precompiled header. Each then changes a header in its own way, and must get its own.
set -euo pipefail
root=$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../..
# shellcheck source=cluster/lib.sh
source "$root/cluster/lib.sh"
if ! command -v ccache >/dev/null || ! "$1" -v 2>&1 | grep -q '^gcc version'; then
  echo 'skipped: it needs ccache and GCC'
  exit 77
fi
compiler=$1
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
export CCACHE_DIR=$folder/cache

# declares CHECKOUT NAME: precompiles a header with this name, as CMake does, and uses it.
declares() {
  mkdir -p "$folder/$1"
  cd "$folder/$1"
  share_objects "$PWD"
  printf '%s\n' "extern int $2;" "#define NAME $2" >generated.h
  echo '#include "generated.h"' >pch.hxx
  : >pch.cxx
  "$root/cluster/without-old-pch" ccache "$compiler" -fpch-preprocess -x c++-header -include "$PWD/pch.hxx" \
    -MD -MF pch.d -o pch.hxx.gch -c pch.cxx
  echo "int* use = &$2;" | "$compiler" -include pch.hxx -fsyntax-only -x c++ -
  echo 'int* use = &NAME;' >user.cc
  ccache "$compiler" -fpch-preprocess -Winvalid-pch -include "$PWD/pch.hxx" -MD -MF user.d -o user.o -c user.cc
  nm user.o | grep -w "$2" || die "$1 got the object of another header"
}

declares one shared
declares two shared
declares one first
declares two second
