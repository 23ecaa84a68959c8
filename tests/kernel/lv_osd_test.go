package kernel_test

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const volumeTools = agentTools + `
export DM_DISABLE_UDEV=1 CEPH_CONF="$DIR/data/ceph.conf"
run_lvm() { verb=$1; shift; lvm "$verb" --config 'backup{backup=0 archive=0} devices{use_devicesfile=0 types=["ubd",16]}' "$@"; }
up() { until hf osd list -o wide | grep '^3 .* up .* lv\..* lv\.'; do sleep 0.3; done; }
`

// volumeScript creates an OSD and its DB on logical volumes of an administrator's group.
const volumeScript = volumeTools + `
run_lvm vgcreate my-vg /dev/ubda
for name in osd-data db other; do run_lvm lvcreate --yes --size 1100m --name $name my-vg; done
mkfs.ext4 -q /dev/mapper/my--vg-other
agent
not hf osd prepare /dev/my-vg/other 2> "$DIR/refused"
grep ext4 "$DIR/refused"
hf osd prepare /dev/my-vg/osd-data --db /dev/mapper/my--vg-db --yes
up
sync
echo SCRIPT-OK
`

// volumeAfterScript runs at the next boot, at which the volumes get other device numbers.
const volumeAfterScript = volumeTools + `
for name in other db osd-data; do run_lvm lvchange --activate y my-vg/$name; done
agent
until pidof ceph-osd; do sleep 0.3; done
up
hf osd remove 3 --yes
[ "$(head -c 4096 /dev/mapper/my--vg-db | tr -d '\0' | wc -c)" = 0 ]
e2fsck -fn /dev/mapper/my--vg-other
kill $pid; wait $pid
echo SCRIPT-OK
`

func TestAnOSDOnLogicalVolumes(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute) // each script has its own, shorter limit
	defer cancel()
	l := newLab(t, ctx, release.Machine{})
	b.machine.Network, b.machine.Address, b.machine.Memory = l.network, "10.99.0.2/24", 1536
	b.nodeOf(l, "10.99.0.2")
	b.disk(4096)
	b.script(volumeScript)
	b.script(volumeAfterScript)
}
