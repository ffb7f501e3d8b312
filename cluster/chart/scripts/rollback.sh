# shellcheck shell=bash disable=SC2154
# Runs before a rollback to this revision, which would stop all surplus pods at once.
pods=$(wanted_pods) || { echo 'Kubernetes did not tell the number of pods' && exit 1; }
((pods > REPLICAS)) || exit 0
echo "this revision has $REPLICAS pods, and the cluster has $pods. No pod was changed. Roll back to the deployed revision,"
echo "which ends the pending state. Then upgrade with the earlier values and replicas=$pods."
exit 1
