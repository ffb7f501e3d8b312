#!/usr/bin/env bash
# Tests the service fastpath-pair with a PostgreSQL and the running Fastpath node. Part of
# chroot_service.sh.
set -euo pipefail
# shellcheck source=tests/package/chroot_lib.sh
source /test/chroot_lib.sh

unit=fastpath-pair
sql() { runuser -u postgres -- psql -qAtX -v ON_ERROR_STOP=1 "$@"; }
has() { [[ $(fastpath item get orders --key "$1") == *"\"total\": $2"* ]]; } # has ID TOTAL
runs_again() { [[ $(of NRestarts) != 0 && $(of ActiveState) == active ]]; }

step 'the pair: PostgreSQL, as an administrator prepares it'
major=$(ls /etc/postgresql)
cat >>"/etc/postgresql/$major/main/postgresql.conf" <<'END'
wal_level = logical
max_slot_wal_keep_size = 1GB
END
systemctl restart "postgresql@$major-main" # It began when the machine did, with its old settings.
cd /
sql -c "CREATE ROLE fastpath LOGIN REPLICATION PASSWORD 'an apple'" -c 'CREATE DATABASE shop OWNER fastpath'
sql -d shop -c 'SET ROLE fastpath' -c 'CREATE TABLE orders (id int PRIMARY KEY, total int)' \
  -c 'INSERT INTO orders VALUES (1, 10)'
echo 'an apple' >/etc/fastpath/pair.password
fastpath key create pair --read '*' --write '*' --manage '*' --project '*' >>/etc/fastpath/pair.key

step "the pair: the configuration's own example"
sed -i '0,/^#key/ s/^#\([^ ]\)/\1/' /etc/fastpath/pair.toml
quietly systemctl enable --now fastpath-pair
wait_for has 1 10
unit=fastpath-pair-clock expect_said exited of SubState
sql -d shop -c 'INSERT INTO orders VALUES (2, 20)' -c 'UPDATE orders SET total = 11 WHERE id = 1'
wait_for has 2 20
wait_for has 1 11
pid=$(of MainPID)
expect_said fastpath-pair stat -c %U "/proc/$pid"
expect_said 'NoNewPrivs:	1' cat "/proc/$pid/status"
expect_said 'CapEff:	0000000000000000' cat "/proc/$pid/status"

step 'the pair: killed, it comes back and goes on'
kill -9 "$pid"
sql -d shop -c 'UPDATE orders SET total = 12 WHERE id = 1'
wait_for runs_again
wait_for has 1 12

step "the pair: an upgrade restarts it only if the new program's check passes"
pid=$(of MainPID)
cp -p /etc/fastpath/pair.toml /tmp/saved.toml
echo 'ttl = { attribute = "expires" }' >>/etc/fastpath/pair.toml
expect_said 'fresh = ' dpkg -i /test/fastpath-pair_*.deb
expect_said "$pid" of MainPID
cp -p /tmp/saved.toml /etc/fastpath/pair.toml
quietly dpkg -i /test/fastpath-pair_*.deb
[[ $(of MainPID) != "$pid" && $(of ActiveState) == active ]] || fail 'the upgrade has not restarted it'
sql -d shop -c 'UPDATE orders SET total = 13 WHERE id = 1'
wait_for has 1 13

step 'the pair: stopped, it ends cleanly'
systemctl stop fastpath-pair
expect_said success of Result
expect_said 0 of ExecMainStatus

step 'the pair: a wrong configuration keeps it down'
cp -p /etc/fastpath/pair.toml /tmp/saved.toml
echo 'wrong = 1' >>/etc/fastpath/pair.toml
systemctl start fastpath-pair || true
wait_for systemctl is-failed fastpath-pair
expect_said 2 of ExecMainStatus
expect_said 'pair.toml:' journalctl --no-pager -u fastpath-pair
cp -p /tmp/saved.toml /etc/fastpath/pair.toml

step 'the pair: removed, its configuration stays; purged, nothing does'
expect_said 'pg_drop_replication_slot' dpkg --remove fastpath-pair
[[ -s /etc/fastpath/pair.toml && -s /etc/fastpath/pair.password ]] || fail 'the configuration is gone'
quietly dpkg -i /test/fastpath-pair_*.deb
[[ $(cat /etc/fastpath/pair.password) == 'an apple' ]] || fail 'the password is gone'
quietly dpkg --purge fastpath-pair
[[ ! -e /etc/fastpath/pair.toml && ! -e /etc/fastpath/pair.password ]] || fail 'the configuration stayed'
! getent passwd fastpath-pair || fail 'the user stayed'
! getent group fastpath-pair || fail 'the group stayed'
systemctl stop "postgresql@$major-main"
