package kernel_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// raid5Script creates a RAID5 with a file. Its function powerCut leaves the array dirty, as it is during a write.
const raid5Script = agentTools + `
plan new media --disk HF-0001,HF-0002,HF-0003 --fs FILESYSTEM --mount /mnt/media --reserve 64MiB --out "$DIR/new.json" > /dev/null
plan run "$DIR/new.json" --token serial.HF-0001,serial.HF-0002,serial.HF-0003 > /dev/null
dd if=/dev/urandom of=/mnt/media/file bs=1M count=8 conv=fsync status=none
sha256sum < /mnt/media/file > "$DIR/sum"
md=$(echo /sys/block/md*/md)
scatter() { for n in $(seq "$1"); do dd if=/dev/urandom of=/mnt/media/other bs=4k count=1 seek=$((n * 37)) oflag=direct conv=notrunc status=none; done; }
stayDirty() { echo 0 > $md/safe_mode_delay; }
powerCut() { sync; touch "$DIR/die"; sleep 1000; }
`

const sameFile = `
[ "$(sha256sum < /mnt/media/file)" = "$(cat "$DIR/sum")" ]
`

// refusedScript boots without the third disk. udev has tried to start the array, and has left it inactive.
const refusedScript = agentTools + `
mdadm --incremental /dev/ubda1; mdadm --incremental /dev/ubdb1
not mdadm --run /dev/md127
token=$(plan activate media --dry-run -o json | sed -n 's/.*"token": "\(.*\)".*/\1/p')
not plan activate media 2> "$DIR/said"; cat "$DIR/said"
grep -- "--token $token" "$DIR/said"
not plan activate media --token wrong
agent
until hf agent status | grep 'not stopped cleanly'; do sleep 0.2; done
kill $pid; wait $pid
not grep -w active /proc/mdstat
`

func TestAWriteHoleNeedsAConfirmation(t *testing.T) {
	for fs, scripts := range map[string][2]string{
		"xfs": {"stayDirty; scatter 3; powerCut", `plan activate media --token "$token"`},
		"ext4": {`mkdir /mnt/media/folder; umount /mnt/media; stayDirty
debugfs -w -R 'set_inode_field /folder mode 0' /dev/mapper/hf--media-* 2> /dev/null; powerCut`, `
not plan activate media --token "$token" 2> "$DIR/said"
grep 'did not pass its check' "$DIR/said"
not plan activate media                                          # the array is clean now, but the check is still due
not grep /mnt/media /proc/mounts
e2fsck -fy /dev/mapper/hf--media-* > /dev/null || [ $? = 1 ]
plan activate media`},
	} {
		t.Run(fs, func(t *testing.T) {
			b := newBench(t)
			for range 3 {
				b.disk(256)
			}
			b.script(strings.ReplaceAll(raid5Script, "FILESYSTEM", fs) + scripts[0])
			b.machine.Disks = b.machine.Disks[:2]
			b.script(refusedScript + scripts[1] + sameFile + "umount /mnt/media; plan activate media; echo SCRIPT-OK")
		})
	}
}

func releasedRAID5(t *testing.T) (*bench, string) {
	t.Helper()
	script := strings.NewReplacer("FILESYSTEM", "ext4", "$DIR/holdfast", "$DIR/released/holdfast").Replace(raid5Script)
	return releasedBench(t, released.Seventh), script + `[ "$(cat $md/consistency_policy)" = ppl ]` + "\n"
}

// TestTheParityLogOfTheReleasedVersionIsReplaced upgrades during writes and a scrub, which delays the bitmap.
func TestTheParityLogOfTheReleasedVersionIsReplaced(t *testing.T) {
	tier.Long(t)
	b, script := releasedRAID5(t)
	b.script(script + agentTools + `
while [ ! -e "$DIR/stop" ]; do scatter 20; done & writer=$!
echo 1 > $md/sync_speed_min; echo 100 > $md/sync_speed_max; echo 128 > $md/sync_max; echo check > $md/sync_action
agent
until hf agent status | grep HF-ARRAY-PARITY-LOG; do sleep 0.5; done
echo idle > $md/sync_action; echo max > $md/sync_max
until [ "$(cat $md/consistency_policy)" = bitmap ]; do sleep 0.5; done
while hf agent status | grep -q HF-ARRAY-PARITY-LOG; do sleep 0.5; done
plan grow media --step add:HF-0004 -o json > "$DIR/grow.json"
plan approve "$(id "$DIR/grow.json")" --token serial.HF-0004
finished "$(id "$DIR/grow.json")"
touch "$DIR/stop"; wait $writer
stayDirty; scatter 12; powerCut`)
	b.script(agentTools + "mdadm --assemble /dev/md/media /dev/ubd[a-d]1; plan activate media" + sameFile + "echo SCRIPT-OK")
}

// TestAnOutdatedParityLogOfTheReleasedVersionIsRescued follows the manual for an array whose log would crash the kernel.
func TestAnOutdatedParityLogOfTheReleasedVersionIsRescued(t *testing.T) {
	tier.Long(t)
	b, script := releasedRAID5(t)
	for range 3 {
		b.disk(384) // they make a second RAID5
	}
	b.script(script + `
scatter 300
plan grow media --step add:HF-0006,HF-0007,HF-0008 --out "$DIR/grow.json" > /dev/null
plan run "$DIR/grow.json" --token serial.HF-0006,serial.HF-0007,serial.HF-0008 > /dev/null
stayDirty; scatter 12; powerCut`)
	const udev = "for member in /dev/ubd?[12]; do mdadm --incremental $member || true; done\n"
	modules := b.machine.Modules
	b.machine.Modules = slices.DeleteFunc(slices.Clone(modules), func(name string) bool { return name == "raid456" })
	b.machine.Parameters = []string{"module_blacklist=raid456"}
	b.script(agentTools + udev + `
logs() { mdadm --examine /dev/ubd?[12] | grep -c 'PPL :' || true; }
[ "$(logs)" = 9 ]
not plan activate media
[ "$(logs)" = 0 ]
sync; echo SCRIPT-OK`)
	b.machine.Modules, b.machine.Parameters = modules, nil
	b.script(agentTools + udev + "plan activate media" + sameFile + `
while grep -qv idle /sys/block/md*/md/sync_action; do sleep 0.2; done
plan activate media
not grep -v bitmap /sys/block/md*/md/consistency_policy
echo SCRIPT-OK`)
}
