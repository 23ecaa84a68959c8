package kernel_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// releasedScript creates a stack with the released programs and pauses its growth. Another plan awaits approval.
const releasedScript = agentTools + `
agent
plan new media --disk HF-0001,HF-0002 --mount /mnt/media --reserve 64MiB -o json > "$DIR/new.json"
plan approve "$(id "$DIR/new.json")" --token serial.HF-0001,serial.HF-0002
finished "$(id "$DIR/new.json")"
dd if=/dev/urandom of=/mnt/media/file bs=1M count=40 conv=fsync status=none
sha256sum < /mnt/media/file > "$DIR/sum"
again 1MiB/s
plan grow media --step add:HF-0005 -o json > "$DIR/waits.json"
plan grow media --step add:HF-0003,HF-0004 -o json > "$DIR/grow.json"
grow=$(id "$DIR/grow.json")
plan approve "$grow" --token serial.HF-0003,serial.HF-0004
until grep -q reshape /proc/mdstat; do sleep 0.1; done
plan pause "$grow"
until plan list | grep "$grow.*pausing"; do sleep 0.1; done
kill $pid; wait $pid
umount /mnt/media
sync
echo SCRIPT-OK
`

// keptScript has the current programs find the stack and both plans, finish the paused plan, and grow the stack by another disk.
const keptScript = agentTools + `
agent
until [ "$(sha256sum < /mnt/media/file)" = "$(cat "$DIR/sum")" ]; do sleep 0.2; done 2> /dev/null # the agent mounts it
grow=$(id "$DIR/grow.json") waits=$(id "$DIR/waits.json")
plan list
plan list | grep "$(id "$DIR/new.json").*completed"
plan list | grep "$grow.*pausing"
plan list | grep "$waits.*proposed"
plan resume "$grow"
finished "$grow"
not plan approve "$waits" --token serial.HF-0005 2> "$DIR/refused"
grep 'is stale' "$DIR/refused"
plan cancel "$waits"
plan grow media --step add:HF-0005 -o json > "$DIR/more.json"
plan approve "$(id "$DIR/more.json")" --token serial.HF-0005
finished "$(id "$DIR/more.json")"
[ "$(sha256sum < /mnt/media/file)" = "$(cat "$DIR/sum")" ]
grep -A1 raid5 /proc/mdstat | grep '5/5'
[ "$(cat /sys/block/md127/md/consistency_policy)" = bitmap ]
kill $pid; wait $pid
umount /mnt/media
echo SCRIPT-OK
`

// TestAStackOfTheReleasedVersionGrows boots a machine with the released programs, and then with the current ones.
func TestAStackOfTheReleasedVersionGrows(t *testing.T) {
	tier.Long(t)
	for _, commit := range released.All() {
		t.Run(commit[:7], func(t *testing.T) {
			b := releasedBench(t, commit)
			b.script(strings.ReplaceAll(releasedScript, "$DIR/holdfast", "$DIR/released/holdfast"))
			b.script(keptScript)
		})
	}
}

func releasedBench(t *testing.T, commit string) *bench {
	t.Helper()
	b := newBench(t)
	for range 5 {
		b.disk(256)
	}
	run(t, t.Context(), "cp", "-r", released.ProgramsOf(t, commit), filepath.Join(b.dir, "released"))
	return b
}

// describedScript creates a stack and deletes the machine's record of it, so that only the description on the disks is left.
const describedScript = agentTools + `
agent
plan new media --disk HF-0001,HF-0002 --mount /mnt/media --reserve 64MiB -o json > "$DIR/new.json"
plan approve "$(id "$DIR/new.json")" --token serial.HF-0001,serial.HF-0002
finished "$(id "$DIR/new.json")"
echo kept > /mnt/media/file
kill $pid; wait $pid
umount /mnt/media
rm -r "$DIR/data"
sync
echo SCRIPT-OK
`

const adoptDescribedScript = agentTools + `
plan adopt | grep 'media .* can be adopted'
plan adopt media --yes
grep kept /mnt/media/file
umount /mnt/media
echo SCRIPT-OK
`

func TestAStackIsAdoptedByTheDescriptionOfTheReleasedVersion(t *testing.T) {
	tier.Long(t)
	b := releasedBench(t, released.Second)
	b.script(strings.ReplaceAll(describedScript, "$DIR/holdfast", "$DIR/released/holdfast"))
	b.script(adoptDescribedScript)
}
