#!/usr/bin/env bash
# The generator names the mounts of the configured folders.
#   mounts_test.sh ROOT
set -euo pipefail

command -v systemd-escape >/dev/null || { echo 'skipped: systemd is not installed'; exit 77; }
package=$1/cluster/package
etc=$(mktemp -d)
trap 'rm -r "$etc"' EXIT
mkdir "$etc/fastpath" "$etc/default"

# expect LINE...: the configuration on standard input gives these lines, besides those of Wants.
expect() {
  cat >"$etc/fastpath/fastpathd.toml"
  FASTPATH_ETC=$etc "$package/fastpathd-mounts" "$etc/out"
  diff <(printf '%s\n' '[Unit]' "$@") <(grep -v ^Wants= "$etc/out/fastpathd.service.d/mounts.conf")
}

expect 'RequiresMountsFor="/var/lib/fastpath"' <"$package/fastpathd.toml"
printf '\xef\xbb\xbfdata="/my 100%%"\r\n[ backup ] # "x"\r\n#folder = "/old"\r\n folder = %s # NFS\r\n' "'/mnt/a-b/'" |
  expect 'RequiresMountsFor="/my 100%%"' 'After=mnt-a\x2db.mount' 'After=mnt.mount'
echo 'backup.folder = "/share"' | expect 'After=share.mount'
echo 'backup = { allowed_buckets = ["a"], folder = "/share" }' | expect 'After=share.mount'
echo 'backup.folder = "/a/b/../..//./share"' | expect 'After=share.mount'
echo 'backup.folder = "s3://bucket/prefix"' | expect
echo 'FASTPATHD_OPTIONS="--require-tls --backup-folder /flag"' >"$etc/default/fastpathd"
echo 'backup.folder = "/share"' | expect 'After=flag.mount'
for options in \''--data "/e f"'\' "\"--data='/e f'\"" '"--data \"/e f\""'; do
  echo "FASTPATHD_OPTIONS=$options" >"$etc/default/fastpathd"
  echo 'data = "/d"' | expect 'RequiresMountsFor="/e f"'
done

# An instance waits for its own backups. Its unit names its data folder.
printf 'data = "/d"\nbackup.folder = "/second"\n' >"$etc/fastpath/fastpathd@2.toml"
echo 'backup.folder = "/share"' | expect 'RequiresMountsFor="/e f"' 'After=share.mount'
diff <(printf '%s\n' '[Unit]' Wants=second.mount After=second.mount) "$etc/out/fastpathd@2.service.d/mounts.conf"
