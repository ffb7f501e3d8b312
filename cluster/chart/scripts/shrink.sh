# shellcheck shell=bash disable=SC2154
# Runs before an upgrade, which stops no pod unless this succeeds.
pods=$(wanted_pods) || { echo 'Kubernetes did not tell the number of pods' && exit 1; }
((pods > REPLICAS)) || exit 0
[[ $CONFIRMED == "$pods-to-$REPLICAS" ]] || { echo "to shrink, set confirmShrink=$pods-to-$REPLICAS" && exit 1; }
status=$(fastpath --timeout 60 cluster status)
ids=()
while read -r id address _; do
  [[ ! $address =~ ^$STATEFULSET-([0-9]+)\.$DOMAIN:7400$ ]] || ((BASH_REMATCH[1] < REPLICAS)) || ids+=("$id")
done <<<"$status"
[[ ${#ids[@]} == 0 ]] || fastpath --timeout 120 cluster remove "${ids[@]}"
