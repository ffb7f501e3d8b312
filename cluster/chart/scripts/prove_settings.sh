# shellcheck shell=bash disable=SC2154
# prove_settings FLAG...: with changed settings, waits until S3 and the other regions accept them. So a bad rollout stalls.
# It waits only while the other pods serve every group, so that no outage elsewhere can stop this cluster.
prove_settings() {
  local sum code unhealthy=0
  while
    sum=$({ echo "$CONFIG" && grep -o "$SECRETS/[^\"']*" "$CONFIG"; } | xargs cat 2>/dev/null | sha256sum)
    [[ -s $DATA/SETTINGS && $(<"$DATA/SETTINGS") != "$sum" ]]
  do
    if timeout 20 fastpathd check "$@"; then break; else code=$?; fi
    ((code != 2)) || return 0 # The node will refuse them too.
    if curl --silent --fail --insecure --noproxy '*' --max-time 3 "https://$STATEFULSET-gateway.$NAMESPACE.svc:7403/" >/dev/null; then
      echo 'This pod waits until its new settings work. To start it anyway, set FASTPATH_CHECK_REMOTES to 0 (checkRemotes=false).' >&2
      unhealthy=0
    elif ((++unhealthy == 3)); then
      echo 'The cluster needs this pod, so it starts although its new settings do not work.' >&2
      return 0
    fi
    sleep 2
  done
  echo "$sum" >"$DATA/SETTINGS" || true # The disk may be full.
}
