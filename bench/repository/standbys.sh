# shellcheck shell=bash disable=SC2154
# Runs one round of the mix on a fresh PostgreSQL with synchronous standbys. bench/hybrid sources this
# file in a subshell, because stores.sh and cluster/postgres.sh have functions of the same names.

# shellcheck source=bench/peers/stores.sh
source "$root/bench/peers/stores.sh"
data=$data/standbys
prepare_data
started[postgres]=yes
start_primary
documents_sql plain_documents | "$pg_bin/psql" -qX -v ON_ERROR_STOP=1 "$(postgres_url)"
start_standbys
run_load postgres "$(postgres_url)" >>"$results/standbys"
