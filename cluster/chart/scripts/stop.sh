# shellcheck shell=bash disable=SC2154
# A surplus pod is drained, for as long as its grace period allows. A pod that will return waits up to five
# minutes until every group can do without it. On SIGTERM, which follows, the node hands its leadership over.
[[ $(</proc/1/comm) != bash ]] || exit 0 # The node has not started.
while true; do
  if ! pods=$(wanted_pods); then
    getent hosts "$DOMAIN" || exit 0 # The Service was deleted too.
    pods=3
  fi
  ((pods > 0)) || exit 0
  if ((${POD##*-} >= pods)); then
    [[ ! -e $DATA/REMOVED && -e $DATA/engine ]] || exit 0
    id=$(own_id) && touch "$DATA/DRAINED" && timeout 30 fastpath cluster drain "$id" && exit 0
  else
    ((pods > 1 && SECONDS < 300)) || exit 0
    fastpath cluster rolling-restart --dry-run && exit 0
    curl --silent --fail --noproxy '*' --max-time 10 --cacert "$TLS/ca.crt" "https://$HOST:7402/readyz" || ((++unready < 3)) || exit 0
  fi
  sleep 1
done
