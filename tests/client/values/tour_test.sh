#!/usr/bin/env bash
# The C++ lines of the top README.md are those of the program tour, and do what their comments say.
set -euo pipefail
# shellcheck source=tests/cluster/lib.sh
source "$1/tests/cluster/lib.sh"

port=$(free_ports)
"$root/cluster/up" --nodes 1 --groups 4 --data "$data" --base-port "$port" --bin "$bin" >/dev/null
export FASTPATH_ENDPOINTS=127.0.0.1:$port

step 'the lines are the same'
diff <(awk '/^```/ { inside = /cpp/; next } inside' "$root/README.md") \
  <(sed '1,/clang-format off/d; /clang-format on/,$d; s/^  //' "$root/client/example/tour.cc") ||
  fail 'README.md differs from client/example/tour.cc'

step 'the first run'
began=$(date +%s)
shown=$("$bin/tour")
[[ $shown == ok* && $shown == *'{"id":"lamp","stock":99}'* ]] || fail "no lamp was sold: $shown"
expires=$(grep -oP '"expires":\K\d+(?=,"id":"cart-1")' <<<"$shown") || fail "no cart: $shown"
((expires >= began + 3600 && expires <= $(date +%s) + 3600)) || fail "the cart expires at $expires"
expect_said expires "$bin/fastpath" table describe tour

step 'the second run'
shown=$("$bin/tour")
for part in 'refused CONDITION_FAILED' '"stock":98' '{"count":2,"id":"carts"}' cart-2; do
  [[ $shown == *"$part"* ]] || fail "no $part in: $shown"
done

step 'a run without lamps'
"$bin/fastpath" item put tour '{"id":"lamp","stock":0}' >/dev/null
expect_refused TRANSACTION_CANCELLED "$bin/tour"
