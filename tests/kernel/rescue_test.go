package kernel_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// rescueTools is the common part of the scripts that run a whole cluster in the guest. The default agent does not use the guest's disks, so
// the scripts start their own agent.
const rescueTools = agentTools + `
set -x
export CEPH_CONF="$DIR/data/ceph.conf"
mkdir -p /dev/disk/by-id
ln -s /dev/ubda /dev/disk/by-id/plain
ln -s /dev/ubdb /dev/disk/by-id/sealed
disks="--disk /dev/disk/by-id/plain --disk /dev/disk/by-id/sealed"
reminds() { hf status | grep HF-KEYS-NOT-EXPORTED; }
token() { hf rescue "$@" --dry-run -o json | sed -n 's/^  "token": "\(.*\)".*/\1/p'; }
intact() { until [ "$(rados -p only get letter -)" = secret ]; do sleep 1; done; }
stop() { kill $pid; wait $pid || true; hf down; }
`

// encryptScript stores the only copy of an object on an encrypted OSD.
const encryptScript = rescueTools + `
hf up --no-csi --agent=false --disk /dev/disk/by-id/plain
agent
hf osd prepare HF-0002 --encrypt --class sealed --keep-copies --yes
hf osd prepare HF-0003 --dry-run | grep 'encrypt the disk'
hf osd replace 1 HF-0003 --dry-run | grep 'encrypt the disk'
hf osd prepare HF-0003 --encrypt=false --dry-run > "$DIR/plain"
not grep 'encrypt the disk' "$DIR/plain"
ceph osd crush rule create-replicated only default osd sealed
ceph osd pool create only 8 8 replicated only --autoscale-mode=off
ceph osd pool application enable only rados
until printf secret | rados -p only put letter -; do sleep 1; done
until reminds; do sleep 1; done
hf keys export "$DIR/keys"
not reminds
stop
cp --archive "$DIR/data" "$DIR/backup"
echo SCRIPT-OK
`

// rescueScript runs at the next boot. It first rescues the cluster without its data directory. It then rescues the cluster from a backup of
// the data directory, without the exported keys.
const rescueScript = rescueTools + `
rm -r "$DIR/data"
hf rescue $disks --dry-run | grep 'locked.*--keys'
hf rescue $disks --keys "$DIR/keys" --token "$(token $disks --keys "$DIR/keys")" &
until hf status > /dev/null 2>&1; do sleep 1; done
rescue=$!
until [ -S "$DIR/data/run/agent.sock" ]; do sleep 1; done
agent
wait $rescue
intact
not reminds
not grep -rF "$(sed -n '/"osds"/{n;s/.*: "\(.*\)".*/\1/p}' "$DIR/keys")" "$DIR/data/log"
stop
rm -r "$DIR/data"
mv "$DIR/backup" "$DIR/data"
hf rescue --dry-run $disks | grep '^1  *found'
echo SCRIPT-OK
`

func TestRescueOfAnEncryptedOSD(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.machine.Memory, b.machine.Modules = 2048, append(b.machine.Modules, "dm-crypt")
	for range 3 {
		b.disk(1536)
	}
	b.script(encryptScript)
	b.script(rescueScript)
}
