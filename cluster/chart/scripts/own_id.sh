# shellcheck shell=bash disable=SC2154
# own_id: if the pod has lost a volume, the lost node has the same address.
own_id() { fastpath cluster status | sed -n "s/^\([0-9]*\)  *$HOST:7400 .* up\$/\1/p" | grep .; }
