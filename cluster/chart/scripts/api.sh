# shellcheck shell=bash
# api PATH [OPTION]...: calls Kubernetes with the pod's account, and sets `code` and `body`. Without an answer the code is 000.
api() {
  local account=/var/run/secrets/kubernetes.io/serviceaccount host=${KUBERNETES_SERVICE_HOST:?}
  [[ $host != *:* ]] || host="[$host]"
  body=$(curl --silent --noproxy '*' --max-time 10 --write-out '%{http_code}' --cacert $account/ca.crt \
    --header "Authorization: Bearer $(<$account/token)" "${@:2}" "https://$host:${KUBERNETES_SERVICE_PORT:?}$1") || true
  code=${body: -3} body=${body%???}
}

# wanted_pods: prints the StatefulSet's size, which is 0 if it was deleted. Fails if Kubernetes does not tell.
wanted_pods() {
  local size='"spec":\{"replicas":([0-9]+)'
  api "/apis/apps/v1/namespaces/${NAMESPACE:?}/statefulsets/${STATEFULSET:?}/scale?pretty=false"
  [[ $code == 200 || $code == 404 ]] || return 1
  if [[ $body =~ $size ]]; then echo "${BASH_REMATCH[1]}"; else echo 0; fi
}
