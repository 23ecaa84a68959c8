#!/bin/bash
# Runs at each of three boots of a Debian system with Holdfast's package. /disk contains the name of a blank loop device.
set -euo pipefail
fail() { echo "error: $*" >&2; holdfast status >&2 || true; journalctl --no-pager -u holdfast -n 40 >&2; exit 1; }
echo >> /boots
boot=$(wc -l < /boots)
log=/var/lib/holdfast/log/holdfastd.log

# restart_supervisor kills the supervisor, and requires that systemd's watchdog replaces it without restarting a daemon.
restart_supervisor() {
  local monitor
  monitor=$(cat /var/lib/holdfast/run/mon.a.pid)
  for process in /proc/[0-9]*; do
    if [[ $(tr '\0' ' ' < "$process/cmdline" 2> /dev/null) == *"holdfastd standalone "* ]]; then kill -9 "${process#/proc/}"; fi
  done
  for _ in $(seq 120); do holdfast status -o json 2> /dev/null | grep -q '"state": "up"' && grep -q 'had no supervisor' $log && break; sleep 1; done
  grep -q 'had no supervisor' $log || fail "the supervisor was not restarted"
  [ "$monitor" = "$(cat /var/lib/holdfast/run/mon.a.pid)" ] || fail "the new supervisor has restarted the monitor"
}

if [ "$boot" = 1 ]; then
  echo "== first use, from a session"
  holdfast up --osds 1 --osd-size 2GiB --port-base 30000 # outside of the range of the other tests, which cannot see this cluster
  holdfast volume create data --size 320MiB
  holdfast volume mount data /mnt/data
  # The agent treats a loop device as a disk only with --device. On the next boot, `up` starts the agent.
  systemd-run --scope --quiet --property=Before=holdfast.service holdfastd agent --device "$(cat /disk)" --metrics-listen 127.0.0.1:0 & agent=$!
  serial=$(cat "/sys/block/$(basename "$(cat /disk)")/loop/backing_file")
  for _ in $(seq 120); do holdfast osd prepare "serial.$serial" --dry-run > /dev/null 2>&1 && break; sleep 0.5; done
  holdfast osd prepare "serial.$serial" --yes
  kill "$agent"
  cat > /etc/systemd/system/user.service << 'UNIT'
[Unit]
After=holdfast.service
[Service]
Type=oneshot
ExecStart=/bin/cp /mnt/data/file /run/seen
[Install]
WantedBy=multi-user.target
UNIT
  systemctl enable --quiet user.service
  systemctl is-active --quiet holdfast || fail "systemd would not stop the cluster at shutdown"
  scope=$(sed -n 's|^0::.*/||p' "/proc/$(sed 's/.*"pid": *\([0-9]*\).*/\1/' /var/lib/holdfast/run/mon.a.pid)/cgroup")
  for unit in "$scope" holdfast holdfast-agent holdfast-watchdog; do
    [[ $(systemctl show --property=OOMPolicy --value "$unit") =~ ^(continue)?$ ]] || fail "one out-of-memory kill would stop $unit"
    [ "$(systemctl show --property=TasksMax --value "$unit")" = infinity ] || fail "$unit limits its threads"
  done
  systemctl show --property=After holdfast | grep -q rbdmap.service || fail "rbdmap could unmap the volumes before Holdfast stops"
  perl -e 'do "/etc/needrestart/conf.d/holdfast.conf"; exit !grep { "holdfast.service" =~ $_ } keys %{$nrconf{override_rc}}' ||
    fail "needrestart would restart the cluster"
  restart_supervisor
  echo "written before boot 2" > /mnt/data/file # not synced: the shutdown must flush it
  exit
fi

echo "== boot $boot"
grep -qx "written before boot $boot" /run/seen || fail "a unit that follows holdfast.service did not find the volume's file"
holdfast status -o json | grep -q '"up": 2' || fail "the OSD of the added disk does not run"
! journalctl --no-pager -u holdfast | grep "not all OSDs came up" || fail "up waited for an OSD in vain"
holdfast volume list | grep -q /mnt/data || fail "the list does not show the mount"
if [ "$boot" = 2 ]; then
  grep -q 'stopped daemon.*mon.a' /var/lib/holdfast/log/holdfastd.log || fail "the shutdown did not stop the cluster in order"
  [ "$(grep -c 'had no supervisor' $log)" = 1 ] || fail "a clean shutdown was reported as a gap"
  echo "written before boot 3" > /mnt/data/file
  sync /mnt/data/file
  findmnt --noheadings --output SOURCE /mnt/data > /cut
else
  grep -q 'had no supervisor.*power failure' $log || fail "the power failure was not reported"
  systemctl is-active --quiet holdfast-watchdog || fail "the watchdog does not run after a boot"
  holdfast down --wipe --force --yes
  rmdir /mnt/data || fail "the mount point of the removed cluster is still guarded"
fi
