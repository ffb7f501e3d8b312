#!/usr/bin/env bash
# Installs the packages in a minimal Debian, which has a network and no systemd as PID 1.
set -euo pipefail
# shellcheck source=tests/package/chroot_lib.sh
source /test/chroot_lib.sh
apt() { quietly apt-get -qq -y -o APT::Keep-Downloaded-Packages=true --no-install-recommends "$@"; }

apt update
step 'the command line alone'
apt install /test/fastpath_*.deb
expect_said 'fastpath ' fastpath --version
expect_refused 'fastpath-server' fastpath debug log --data /nowhere
[[ ! -e /etc/fastpath ]] || fail 'the command line has no configuration'

step 'the server'
apt install /test/fastpath-server_*.deb
expect_said 'fastpathd ' fastpathd --version
expect_said 'fastpath:' getent passwd fastpath
expect_said '750 fastpath fastpath' stat -c '%a %U %G' /var/lib/fastpath
expect_said '644 root root' stat -c '%a %U %G' /etc/fastpath/fastpathd.toml
# shellcheck disable=SC2016 # dpkg-query's own.
expect_said '/etc/fastpath/fastpathd.toml' dpkg-query -W -f '${Conffiles}' fastpath-server
for file in /usr/share/man/man8/fastpathd.8.gz /usr/share/man/man1/fastpath.1.gz \
  /usr/share/bash-completion/completions/fastpath /usr/share/zsh/vendor-completions/_fastpath \
  /usr/lib/systemd/system/fastpathd.service /usr/lib/systemd/system-generators/fastpathd-mounts; do
  [[ -f $file ]] || fail "there is no $file"
done
[[ -z $(dpkg -V fastpath-server fastpath) ]] || fail 'dpkg -V finds differences'
! find / -xdev -user fastpath -not -path '/var/lib/fastpath*' -not -path '/etc/fastpath/*.key' | grep . || fail 'files of the user'

step 'the pair with PostgreSQL'
apt install /test/fastpath-pair_*.deb
expect_said 'fastpath-pair ' fastpath-pair --version
expect_said '644 root root' stat -c '%a %U %G' /etc/fastpath/pair.toml
expect_said '640 root fastpath-pair' stat -c '%a %U %G' /etc/fastpath/pair.password
# shellcheck disable=SC2016 # dpkg-query's own.
expect_said '/etc/fastpath/pair.toml' dpkg-query -W -f '${Conffiles}' fastpath-pair
[[ -f /usr/share/man/man8/fastpath-pair.8.gz ]] || fail 'there is no man page'
[[ -z $(dpkg -V fastpath-pair) ]] || fail 'dpkg -V finds differences'

step 'the units'
apt install systemd
for unit in fastpathd fastpathd@ fastpath-pair fastpath-trigger@ fastpath-mirror@; do
  output=$(systemd-analyze verify --man=no "/usr/lib/systemd/system/$unit.service" 2>&1) || fail "$output"
  [[ -z $output ]] || fail "systemd-analyze verify: $output"
  expect_refused 'disabled' systemctl is-enabled "$unit"
done

step 'PostgreSQL, which is not started here'
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
apt install postgresql
rm /usr/sbin/policy-rc.d

step 'the library'
apt install g++ cmake make
apt install /test/libfastpath*.deb
mkdir /test/build
quietly cmake -S /test -B /test/build
quietly cmake --build /test/build
