package kernel_test

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// rookTools starts OSDs as Rook does: ceph-volume activates them, and ceph-osd runs as the user ceph.
const rookTools = `
set -euE
trap 'echo "line $LINENO failed: $BASH_COMMAND"; tail -n 5 "$DIR"/{osd?,rook?,volume}.log' ERR
ip link set lo up
hostname n1
for dir in /etc/ceph /etc/lvm /var/log; do mount -t tmpfs none $dir; done
mkdir -p /var/lib/ceph/{bootstrap-osd,osd} /var/log/ceph /run/ceph
echo 'backup{backup=0 archive=0} devices{use_devicesfile=0 types=["ubd",16]}' > /etc/lvm/lvm.conf
{ printf '[global]\nfsid = %s\n' "$FSID"; sed '1d; s/^keyring/[client.admin]\n&/' "$DIR/client.conf"; } > /etc/ceph/ceph.conf
/lib/systemd/systemd-udevd --daemon
udevadm trigger --action=add --subsystem-match=block
udevadm settle
unset DM_DISABLE_UDEV

not() { if "$@"; then echo "unexpected success: $*"; exit 1; fi; }
volume() { ceph-volume lvm "$@" >> "$DIR/volume.log" 2>&1; }
uuid() { ceph osd dump | awk -v osd="osd.$1" '$1 == osd {print $NF}'; }
until_osd() { until ceph osd dump | grep -q "^osd.$1 $2 "; do sleep 0.5; done; }
rook() {
  volume activate --no-systemd "$1" "$(uuid "$1")"
  ceph-osd -f --id "$1" --setuser ceph --setgroup ceph --log-to-stderr --log-file= >> "$DIR/rook$1.log" 2>&1 &
  echo $! > "/run/rook$1"
  until_osd "$1" up
}
stop_rook() { kill "$(cat "/run/rook$1")"; wait "$(cat "/run/rook$1")" || true; until_osd "$1" down; }
holdfast() { "osd$1"; until "in_osd$1" holdfastd ceph probe "osd.$1" "--dir=$HOME_OF_OSDS" 2> /dev/null; do sleep 0.5; done; }
stop_holdfast() { stop "osd$1"; until_osd "$1" down; }
move() { in_helper holdfastd takeover "$1" "osd.$2" "--dir=$HOME_OF_OSDS" "--uuid=$(uuid "$2")" "--fsid=$FSID" --device=/dev/ubda; }
header() { cryptsetup luksDump /dev/ceph-data/osd-block-1 | grep -v Epoch; }
mapping() { lvs --noheadings -o lv_uuid "ceph-data/$1" | tr -d ' '; }
written() { # each OSD has the only copy of some objects
  for n in $(seq 8); do head -c 1M /dev/urandom | tee "$DIR/$1-$n" | rados -p only put "$1-$n" -; done
  echo "$1" >> "$DIR/written"
}
intact() { for set in $(cat "$DIR/written"); do for n in $(seq 8); do rados -p only get "$set-$n" - | cmp - "$DIR/$set-$n"; done; done; }
same_places() { ceph osd getcrushmap 2> /dev/null | cmp - "$DIR/crush"; }
helper
`

// rookScript takes over two OSDs on one disk, gives them back, and takes them again. One has its DB on a logical volume, and the other is
// encrypted.
const rookScript = rookTools + `
ceph auth get-or-create client.bootstrap-osd mon 'allow profile bootstrap-osd' > /var/lib/ceph/bootstrap-osd/ceph.keyring
vgcreate ceph-data /dev/ubda
vgcreate ceph-db /dev/ubdb
for n in 0 1; do lvcreate --yes --size 1500m --name "osd-block-$n" ceph-data; done
lvcreate --yes --size 1g --name osd-db-0 ceph-db
volume prepare --no-systemd --data ceph-data/osd-block-0 --block.db ceph-db/osd-db-0
volume prepare --no-systemd --data ceph-data/osd-block-1 --dmcrypt
cryptsetup config --subsystem "ceph_fsid=$(uuid 1)" /dev/ceph-data/osd-block-1 # as newer releases of ceph-volume do
rook 0; rook 1
written rook
header > "$DIR/header"
ceph osd getcrushmap > "$DIR/crush"
ceph osd metadata | grep -cE '"(bluestore_bdev|bluefs_db)_partition_path": "/dev/dm-[0-9]+"' | grep -x 3

mkdir -p "$HOME_OF_OSDS/osd.1"                                    # of an earlier OSD with this ID
(cd "$HOME_OF_OSDS/osd.1"; cat /proc/sys/kernel/random/uuid > fsid; echo ready > ready; echo bluestore > type; ln -s /dev/gone block.db)
agent
until ceph config-key get holdfast/osd-node/0 2> /dev/null; do sleep 0.5; done
not move take 1
move check 1
header | cmp - "$DIR/header"
cryptsetup luksDump "$HOME_OF_OSDS/osd.1/rook-luks-header" | grep -v Epoch | cmp - "$DIR/header"

stop_rook 0; holdfast 0
stop_rook 1; move take 1; move take 1; holdfast 1
written holdfast; intact; same_places
in_agent holdfast osd list -o wide | tee "$DIR/list"
[ "$(grep -c '^[01] .* up .* lv\.' "$DIR/list")" = 2 ]
[ "$(grep -c '^[01] ' "$DIR/list")" = 2 ]

stop_holdfast 1; move return 1; move return 1; rook 1
stop_holdfast 0; rook 0
header | cmp - "$DIR/header"
written back; intact; same_places

lvcreate --yes --size 32m --name old ceph-data                    # LUKS1, with the label of osd.0 inside
printf secret | cryptsetup luksFormat --type luks1 --pbkdf-force-iterations 1000 --key-file - /dev/ceph-data/old
printf secret | cryptsetup open --key-file - /dev/ceph-data/old "$(mapping old)"
dd if=/dev/ceph-data/osd-block-0 "of=/dev/mapper/$(mapping old)" bs=4k count=1 conv=fsync
not move check 0 2> "$DIR/refused"
grep 'not encrypted with LUKS2' "$DIR/refused"

move check 1
stop_rook 0; holdfast 0
stop_rook 1
DM_DISABLE_UDEV=1 dmsetup rename "$(mapping osd-block-1)" "hf-osd-$(uuid 1)" # a take that was killed halfway
rm -f /dev/mapper/hf-osd-*
move take 1; holdfast 1
intact
echo SCRIPT-OK
`

// rookAfterScript is the boot after a power cut. The agent must now open the encrypted OSD with the key that ceph-volume has stored.
const rookAfterScript = rookTools + `
vgchange --activate y
agent
move take 1
holdfast 0; holdfast 1
written rebooted; intact; same_places
stop_holdfast 1
rm "$HOME_OF_OSDS/osd.1/rook-volume.json"                         # the node was reinstalled
move return 1; rook 1
header | cmp - "$DIR/header"
intact

move check 1
stop_rook 1; move take 1
dmsetup wipe_table /dev/ceph-data/osd-block-1                     # its disk dies, which must not block the way back
move return 1
echo SCRIPT-OK
`

// TestRooksOSDsOnLVMAreTakenOver runs the agent and the OSDs in containers as on Kubernetes, on volumes that ceph-volume has prepared.
func TestRooksOSDsOnLVMAreTakenOver(t *testing.T) {
	tier.Long(t)
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Minute)
	defer cancel()
	n := newPodNode(t, ctx)
	n.machine.Memory = 2560
	n.disk(3200)
	n.disk(1100)
	n.ceph(ctx, nil, "config set osd bluestore_cache_autotune false", "config set osd bluestore_cache_size 33554432",
		"osd crush rule create-replicated osds default osd", "config set global osd_pool_default_crush_rule 1",
		"config set global osd_pool_default_size 1", "config set global osd_pool_default_min_size 1", "osd pool create only 8 8 replicated osds")
	helper := n.osd(0) // the operator's init containers have the mounts of an OSD
	helper.Containers[0].Command, helper.Containers[0].Args = []string{"sleep", "infinity"}, nil
	containers := containerTools + "FSID=" + n.objects.FSID + " HOME_OF_OSDS='" + n.objects.HostDir + "/" + n.objects.FSID + "'\n" +
		n.container("agent", "agent", n.agent("size=1TiB..", false, "/dev/ubda", "/dev/ubdb")) + n.container("helper", "helper", helper) +
		n.container("osd0", "osd0", n.osd(0)) + n.container("osd1", "osd1", n.osd(1))
	n.script(containers + rookScript)
	n.script(containers + rookAfterScript)
}
