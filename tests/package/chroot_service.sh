#!/usr/bin/env bash
# Tests the installed services. systemd is PID 1, and the only network is loopback.
set -euo pipefail
# shellcheck source=tests/package/chroot_lib.sh
source /test/chroot_lib.sh

unit=fastpathd
restarted() { [[ $(of NRestarts) != 0 ]]; }
node_runs() { grep -sx fastpathd /proc/[0-9]*/comm; }
serving() { fastpath --timeout 60 cluster wait --nodes 1 >/dev/null; }
item_is_there() { expect_said '"stock": 2' fastpath item get books --key '"a1"'; }

step 'it starts, as its own user, within its limits'
quietly systemctl enable --now fastpathd
# shellcheck source=/dev/null
source /etc/fastpath/client.env
serving || fail 'it does not serve'
! env -u FASTPATH_TLS_CA fastpath --timeout 1 table list || fail 'it serves without TLS'
! env -u FASTPATH_KEY_FILE fastpath table list || fail 'it serves without a key'
unit=fastpath-clock expect_said exited of SubState
pid=$(of MainPID)
expect_said fastpath stat -c %U "/proc/$pid"
limit=$(awk '/^Max open files/ { print ($5 < 81920 ? $5 : 81920) }' /proc/1/limits) # This machine's own.
# shellcheck disable=SC2016 # awk's own.
expect_said "$limit $limit" awk '/^Max open files/ { print $4, $5 }' "/proc/$pid/limits"
expect_said 'NoNewPrivs:	1' cat "/proc/$pid/status"
expect_said 'CapEff:	0000000000000000' cat "/proc/$pid/status"
expect_said 'sold a book' /test/build/outside 127.0.0.1:7400
item_is_there
expect_refused 'in use by a running fastpathd' fastpath debug log --data /var/lib/fastpath
for folder in /etc /usr /var/tmp/..; do # As it sees them, were it root.
  expect_refused 'Read-only file system' \
    nsenter --target "$pid" --mount --root --wd touch "$folder/fastpath-test"
done

step 'killed, it comes back'
kill -9 "$pid"
wait_for restarted
serving || fail 'it did not come back'
item_is_there

step 'a wrong configuration keeps it down'
cp -p /etc/fastpath/fastpathd.toml /tmp/saved
echo 'wrong = 1' >/etc/fastpath/fastpathd.toml
systemctl restart fastpathd || true
wait_for systemctl is-failed fastpathd
expect_said 2 of ExecMainStatus
[[ $(of NRestarts) == 0 ]] || fail 'it was started again'
expect_said 'unknown key' journalctl --no-pager -u fastpathd
cp -p /tmp/saved /etc/fastpath/fastpathd.toml
echo '# by the operator' >>/etc/fastpath/fastpathd.toml
systemctl start fastpathd
serving || fail 'it does not serve again'

step 'an upgrade restarts it and keeps its configuration'
pid=$(of MainPID)
quietly dpkg -i /test/fastpath-server_*.deb
[[ $(of MainPID) != "$pid" ]] || fail 'the old program still runs'
serving || fail 'it does not serve after the upgrade'
item_is_there
expect_said 'by the operator' cat /etc/fastpath/fastpathd.toml

bash /test/chroot_pair.sh

step 'stopped, it ends cleanly; its files can be looked into'
systemctl stop fastpathd
expect_said success of Result
expect_said 0 of ExecMainStatus
expect_said 'torn tail: none' fastpath debug log --data /var/lib/fastpath
expect_said '"stock"' fastpath debug state --data /var/lib/fastpath --table books --key '{"id":"a1"}'
systemctl start fastpathd

step 'an instance needs a share of the memory, and has its own folder'
printf '[listen]\nclient = "127.0.0.1:7410"\npeer = "127.0.0.1:7411"\nhttp = "127.0.0.1:7412"\ngateway = ""\n' \
  >/etc/fastpath/fastpathd@1.toml
! systemctl start fastpathd@1 || fail 'it starts without memory_share'
systemctl stop fastpathd@1
systemctl reset-failed
sed -i '1i memory_share = "1/4"' /etc/fastpath/fastpathd@1.toml
quietly systemctl enable --now fastpathd@1
FASTPATH_ENDPOINTS=127.0.0.1:7410 serving || fail 'the instance does not serve'
[[ -d /var/lib/fastpath/1/log ]] || fail 'the instance has no folder of its own'

step 'removed: configuration and data stay'
quietly dpkg --remove fastpath-server
[[ ! -e /usr/bin/fastpathd ]] || fail 'the program stayed'
! node_runs || fail 'the node still runs'
[[ -e /etc/fastpath/fastpathd.toml && -d /var/lib/fastpath/log ]] || fail 'configuration or data is gone'
quietly dpkg -i /test/fastpath-server_*.deb
systemctl start fastpathd
serving || fail 'it does not serve after it was installed again'
item_is_there

step 'purged: nothing stays'
quietly dpkg --purge fastpath-server fastpath libfastpath-client-dev "$(dpkg-deb -f /test/libfastpath[0-9]*.deb Package)"
! node_runs || fail 'the node still runs'
! getent passwd fastpath || fail 'the user stayed'
! getent group fastpath || fail 'the group stayed'
! systemctl cat fastpathd 2>/dev/null || fail 'systemd still knows the unit'
# PostgreSQL has a file of that name, and keeps the pair's slot until its administrator drops it.
left=$(find / -xdev -name '*fastpath*' -not -path '/test/*' -not -path '/var/cache/apt/*' \
  -not -path '/var/log/*' -not -path '/tmp/*' -not -path '*/postgresql/*')
[[ -z $left ]] || fail "left behind: $left"

step 'purged where the data has a disk of its own'
mkdir /var/lib/fastpath
mount -t tmpfs tmpfs /var/lib/fastpath
quietly dpkg -i /test/fastpath_*.deb /test/fastpath-server_*.deb
touch /var/lib/fastpath/data
quietly dpkg --purge fastpath-server
! getent passwd fastpath || fail 'the user stayed'
[[ -z $(ls -A /var/lib/fastpath) ]] || fail 'the data stayed'
umount /var/lib/fastpath
rmdir /var/lib/fastpath
