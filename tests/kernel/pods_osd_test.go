package kernel_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kernel"
)

// podTools is the common part of both boots of the node. The stack uses the guest's disks; the other disks are loop devices, because their
// files can grow.
const podTools = `
set -eu
ip link set lo up
export CEPH_CONF="$DIR/client.conf"
hf() { in_agent holdfast "$@"; }
plan() { hf plan --device /dev/ubda --device /dev/ubdb --device /dev/ubdc "$@"; }
id() { sed -n 's/^  "id": "\(.*\)",/\1/p' "$1"; }
orders() { HOLDFAST_CERTS="$DIR/admin" "$DIR/holdfast" plan "$@"; }      # as in the pod of a coordinator
approved() { # PLAN TOKEN
  until orders list | grep "$1"; do sleep 0.3; done
  orders approve "$1" --token "$2"
}
finished() { orders watch "$1" | grep completed; }
serves() { until hf agent status > /dev/null 2>&1; do sleep 0.3; done; }
up() { until hf osd list | grep "^$1 .* up .*$2"; do sleep 0.3; done; }
ready() { until in_osd$1 holdfastd ceph probe "osd.$1" "--dir=$HOME_OF_OSDS" 2> /dev/null; do sleep 0.3; done; }
intact() { rados -p only get file /run/got; [ "$(sha256sum < /run/got)" = "$(cat "$DIR/sum")" ]; rm /run/got; }
grown() { truncate -s "$2" "$DIR/$1"; losetup -c "$3"; }
take_growth() {
  until orders list | grep "proposed .*osd $1 "; do sleep 0.5; done
  proposal=$(orders list | sed -n "s/ .*proposed .*osd $1 .*//p")
  approved "$proposal" "$proposal"
  finished "$proposal"
}
/lib/systemd/systemd-udevd --daemon                                # the node has one, and containers do not see it
udevadm trigger --action=add --subsystem-match=block
udevadm settle
osd0; osd1; osd2
losetup /dev/loop0 "$DIR/plain"
`

// podScript creates the OSDs and grows their disks.
const podScript = podTools + `
agent; serves
up 0 loop0
losetup /dev/loop1 "$DIR/secret"
stop agent
agent_encrypts; serves                                             # a change of the CephCluster, which holds for later OSDs
up 1 loop1
cryptsetup isLuks /dev/loop1
if cryptsetup isLuks /dev/loop0; then exit 1; fi
plan new bulk --disk HF-0001,HF-0002 --osd --class stack --reserve 64MiB -o json > "$DIR/new.json"
approved "$(id "$DIR/new.json")" serial.HF-0001,serial.HF-0002
finished "$(id "$DIR/new.json")"
up 2 volume.hf--bulk-data

dd if=/dev/urandom of=/run/file bs=1M count=32 status=none
sha256sum < /run/file > "$DIR/sum"
rados -p only put file /run/file

plan grow bulk --step add:HF-0003 -o json > "$DIR/grow.json"
approved "$(id "$DIR/grow.json")" serial.HF-0003
until grep -q reshape /proc/mdstat; do sleep 0.1; done
stop agent                                                         # with all processes of its container, those of mdadm too
stop osd1
agent_encrypts; serves
osd1
ready 1
grown plain 7G /dev/loop0
grown secret 7G /dev/loop1
finished "$(id "$DIR/grow.json")"
grep -A1 raid5 /proc/mdstat | grep '3/3'
take_growth 0
take_growth 1
for n in 0 1 2; do ready $n; done
intact
echo SCRIPT-OK
`

// podAfterScript is the next boot.
const podAfterScript = podTools + `
losetup /dev/loop1 "$DIR/secret"
agent_encrypts; serves
for n in 0 1 2; do ready $n; done
intact
hf osd list
echo SCRIPT-OK
`

// TestOSDsOfANodeOfPods runs the agent and the OSDs in containers as on Kubernetes, with a kernel that has device-mapper and md. OSDs are
// created on a disk, on an encrypted disk and on a stack of mixed disks. They must grow with their disks and restart after a reboot.
func TestOSDsOfANodeOfPods(t *testing.T) {
	tier.Long(t)
	if missing := kernel.Missing() + missingForDisks(); missing != "" {
		tier.Missing(t, "needs "+missing)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Minute)
	defer cancel()
	n := newPodNode(t, ctx)
	n.machine.Memory = 2560
	n.machine.Modules = append(n.machine.Modules, "loop")
	for _, mib := range []int{1024, 1280, 1280} {
		n.disk(mib)
	}
	for _, name := range []string{"plain", "secret"} {
		sparseFile(t, filepath.Join(n.dir, name), 6<<30)
	}
	n.ceph(ctx, nil, "config set osd bluestore_cache_autotune false", "config set osd bluestore_cache_size 33554432",
		"osd crush rule create-replicated osds default osd", "config set global osd_pool_default_crush_rule 1", // all copies are on this one node
		"config set global osd_pool_default_size 2", "config set global osd_pool_default_min_size 1", "osd pool create only 8 8 replicated osds")
	devices := []string{"/dev/loop0", "/dev/loop1", "/dev/ubda", "/dev/ubdb", "/dev/ubdc"}
	const match = "size=5GiB.."
	containers := containerTools + "HOME_OF_OSDS='" + n.objects.HostDir + "/" + n.objects.FSID + "'\n" +
		n.container("agent", "agent", n.agent(match, false, devices...)) + n.container("agent_encrypts", "agent",
		n.agent(match, true, devices...))
	for i, name := range []string{"osd0", "osd1", "osd2"} {
		containers += n.container(name, name, n.osd(i))
	}
	n.script(containers + podScript)
	n.script(containers + podAfterScript)
	var osds []struct {
		ID   int           `json:"id"`
		Size storage.Bytes `json:"bluestore_bdev_size,string"`
	}
	n.ceph(ctx, &osds, "osd metadata")
	want := []storage.Bytes{7 * storage.GiB, 7*storage.GiB - 16*storage.MiB, n.planned("grow.json").After} // LUKS2 has a header
	if len(osds) != len(want) {
		t.Fatalf("the cluster has %d OSDs", len(osds))
	}
	for _, o := range osds {
		if o.Size != want[o.ID] {
			t.Errorf("osd.%d has %d bytes, want %d", o.ID, o.Size, want[o.ID])
		}
	}
}
