#!/bin/bash
# Runs in a Debian system with Holdfast's package: creates a cluster and a volume, then upgrades to /newer.deb while the volume is mounted.
set -euo pipefail
fail() { echo "error: $*" >&2; exit 1; }
# Stop the cluster even after a failure, because its loop devices are shared with the host.
trap 'holdfast down --force > /dev/null 2>&1 || true' EXIT
pids() { pgrep -f -- "$1" | sort | tr '\n' ' '; }

ip link set lo up 2> /dev/null || true
[ -s /usr/share/bash-completion/completions/holdfast ] || fail "no completion"
[ -s /usr/share/man/man1/holdfast-volume.1.gz ] || [ ! -d /usr/share/man/man1 ] || fail "no man page"
systemctl is-enabled holdfast.service 2> /dev/null | grep -qx enabled || [ -e /etc/systemd/system/multi-user.target.wants/holdfast.service ] || fail "the cluster does not start at boot"

echo "== up"
holdfast up --osds 1 --osd-size 3GiB --port-base 30100 # outside of the range of the other tests, which cannot see this cluster while it is stopped
if [ -d /run/systemd/system ]; then # from here on the systemd unit manages the cluster, as after a boot
  holdfast down
  systemctl start holdfast
  systemctl start holdfast-agent
  agent=$(systemctl show --property MainPID --value holdfast-agent)
fi
holdfast volume create data --size 400MiB
holdfast volume mount data /mnt/data
echo "before the upgrade" > /mnt/data/file
(while sleep 0.2; do date >> /mnt/data/log; done) & writer=$!

echo "== upgrade"
ceph=$(pids '^/?[a-z/]*ceph-(mon|mgr|osd|mds|fuse)') helpers=$(pids qemu-storage-daemon) attach=$(pids '^/usr/bin/holdfastd attach')
csi=$(pids '^/usr/bin/holdfastd csi') supervisor=$(pids '^/usr/bin/holdfastd standalone')
apt-get install --yes --quiet /newer.deb 2>&1 | tee /upgrade.log
grep -q '^restarted: holdfastd csi' /upgrade.log || fail "the CSI services were not restarted"
grep -q '^restarted: holdfastd standalone' /upgrade.log || fail "the supervisor was not restarted"
grep -q '^still running the old binary: holdfastd attach' /upgrade.log || fail "nothing says what still runs the old program"
[ "$(grep -c '^still running the old binary' /upgrade.log)" = 1 ] || fail "more than the attacher runs the old program"
[ "$ceph" = "$(pids '^/?[a-z/]*ceph-(mon|mgr|osd|mds|fuse)')" ] || fail "Ceph's daemons were restarted"
[ "$helpers$attach" = "$(pids qemu-storage-daemon)$(pids '^/usr/bin/holdfastd attach')" ] || fail "attachers were restarted"
[ "$csi" != "$(pids '^/usr/bin/holdfastd csi')" ] || fail "the CSI services are the old ones"
[ "$supervisor" = "$(pids '^/usr/bin/holdfastd standalone')" ] || fail "the supervisor has another number"

if [ -d /run/systemd/system ]; then
  systemctl is-active --quiet holdfast || fail "the upgrade stopped the cluster's unit"
  [ "$agent" != "$(systemctl show --property MainPID --value holdfast-agent)" ] || fail "the agent is the old one"
fi

echo "== afterwards"
kill -0 "$writer" || fail "the writer has ended"
lines=$(wc -l < /mnt/data/log)
sleep 1
[ "$(wc -l < /mnt/data/log)" -gt "$lines" ] || fail "the writer is stuck"
kill "$writer"
wait "$writer" 2> /dev/null || true
grep -qx "before the upgrade" /mnt/data/file || fail "the file is not as it was"
holdfast status
holdfast volume expand data 500MiB
holdfast volume umount data
token=$(holdfast volume delete data --dry-run 2>&1 | sed -n 's/.*--token \([^ ]*\).*/\1/p')
[ -n "$token" ] || fail "the dry run prints no token"
holdfast volume delete data --token "$token"
[ -z "$(holdfast volume list -o name)" ] || fail "the volume is still there"
apt-get remove --yes --quiet holdfast
[ -z "$(pids '^/?[a-z/]*ceph-(mon|osd)')" ] || fail "the cluster runs without its package"
[ -e /var/lib/holdfast/cluster.json ] || fail "the data is gone"
echo "== done"
