package kernel_test

import "testing"

const encryptedUpTools = agentTools + `
set -x
export CEPH_CONF="$DIR/data/ceph.conf"
mkdir -p /dev/disk/by-id
ln -s /dev/ubda /dev/disk/by-id/first
ln -s /dev/ubdb /dev/disk/by-id/second
`

const encryptedUpScript = encryptedUpTools + `
not hf up --no-csi --encrypt --osds 1
not hf up --no-csi --encrypt --agent=false --disk /dev/disk/by-id/first
hf up --no-csi --encrypt --disk /dev/disk/by-id/first --disk /dev/disk/by-id/second
printf 'a secret letter' | rados -p rbd put letter -
ceph osd pool get rbd size | grep 'size: 2'
until hf status | grep HF-KEYS-NOT-EXPORTED; do sleep 1; done
for disk in /dev/ubd[ab]; do cryptsetup isLuks $disk; done
sync; touch "$DIR/die"; sleep 1000
`

const encryptedAgainScript = encryptedUpTools + `
hf up
[ "$(rados -p rbd get letter -)" = 'a secret letter' ]
hf down
not hf up --encrypt=false
hf down --wipe --yes
echo SCRIPT-OK
`

func TestUpEncryptsItsDisks(t *testing.T) {
	b := newBench(t)
	b.machine.Memory, b.machine.Modules = 2048, append(b.machine.Modules, "dm-crypt")
	for range 2 {
		b.disk(2048)
	}
	b.script(encryptedUpScript)
	b.script(encryptedAgainScript)
}
