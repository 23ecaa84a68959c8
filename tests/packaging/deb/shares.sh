#!/bin/bash
# Runs at each of two boots of a Debian system that has Holdfast's package, and the packages for shares with their own servers.
set -euo pipefail
fail() { echo "error: $*" >&2; holdfast share list >&2 || true; exit 1; }
add=(holdfast share add files --size 64MiB --smb --write ann --nfs --read-only --allow 127.0.0.1)

if [ ! -e /var/lib/holdfast/cluster.json ]; then
  holdfast up --osds 1 --osd-size 2GiB
  holdfast share user add ann <<< correct-horse
  "${add[@]}" 2> /refusal && fail "the share was added beside Debian's Samba"
  grep -q -- --disable-default-servers /refusal || fail "the refusal has no next step: $(cat /refusal)"
  "${add[@]}" --disable-default-servers --dry-run
  echo '# changed' >> /etc/samba/smb.conf
  holdfast share add files --size 64MiB --smb --write ann --disable-default-servers && fail "a configured Samba was replaced"
  systemctl is-active --quiet smbd || fail "a dry run or a refused command has stopped Samba"
  cp /usr/share/samba/smb.conf /etc/samba/smb.conf
  "${add[@]}" --disable-default-servers
else
  holdfast up
fi
for unit in smbd nmbd wsdd nfs-ganesha; do
  if systemctl is-active --quiet $unit || systemctl is-enabled --quiet $unit; then fail "$unit is still in use"; fi
done
[ "$(holdfast share list -o json | grep -c '"state": "\(available\|recovering\)"')" = 2 ] || fail "the share does not work"
