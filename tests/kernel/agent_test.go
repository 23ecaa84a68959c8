package kernel_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kernel"
	"github.com/holdfast-storage/holdfast/tests/kernel/layoutrun"
)

// agentTools is the common part of the scripts that use an agent.
const agentTools = `
set -eu
ip link set lo up
hf() { "$DIR/holdfast" --data-dir "$DIR/data" "$@"; }
devices=
for disk in /dev/ubd[a-h]; do devices="$devices --device $disk"; done
plan() { hf plan $devices "$@"; }
agent() {
  setpriv --no-new-privs --bounding-set "$CAPABILITIES" "$DIR/holdfastd" agent --data-dir "$DIR/data" $devices --limit $limit --min-size 64MiB ${scrubs-} 2>> "$DIR/agent.log" &
  pid=$!
  until hf agent status > /dev/null 2>&1; do sleep 1; done
}
limit=64MiB/s
again() { kill $pid; wait $pid || true; limit=$1; agent; }             # with another limit: a slow machine must not miss a reshape
finished() { plan watch "$1" | grep completed; }
not() { if "$@"; then return 1; fi; }                                  # a failure that is wanted: "set -e" lets "! command" pass whatever it returns
id() { sed -n 's/^  "id": "\(.*\)",/\1/p' "$1"; }
`

// agentScript has the agent create and grow a stack. During a reshape the agent is killed and restarted, and the plan is paused.
const agentScript = agentTools + `
agent
[ "$(stat -c %a "$DIR/data/run/agent.sock")" = 600 ]
not "$DIR/holdfastd" agent --data-dir "$DIR/data" 2> "$DIR/second"  # one agent a directory
grep -q 'another process' "$DIR/second"
plan new media --disk HF-0001,HF-0002 --mount /mnt/media --reserve 64MiB --out "$DIR/new.json" > /dev/null
new=$(id "$DIR/new.json")
plan propose "$DIR/new.json"
plan list | grep "$new.*proposed"
plan approve "$new" --dry-run | grep '2 to take'
not plan approve "$new" --token serial.HF-0001                    # not all that is at stake
plan approve "$new" --token serial.HF-0002,serial.HF-0001
finished "$new"
dd if=/dev/urandom of=/mnt/media/file bs=1M count=40 status=none
sum=$(sha256sum < /mnt/media/file)

again 1MiB/s
plan grow media --step add:HF-0004 -o json > "$DIR/stale.json"    # the agent keeps it
plan grow media --step add:HF-0003,HF-0004 -o json > "$DIR/grow.json"
grow=$(id "$DIR/grow.json") stale=$(id "$DIR/stale.json")
plan approve "$grow" --token serial.HF-0003,serial.HF-0004
until hf agent status | grep "$grow"; do sleep 1; done
until plan list | grep "$grow" && grep -q reshape /proc/mdstat; do sleep 1; done
not plan run "$DIR/new.json" --token x 2> /dev/null
kill -9 $pid; wait $pid || true
agent                                                            # goes on by itself
until hf agent status | grep "$grow"; do sleep 1; done
plan pause "$grow"
md=$(grep -l reshape /sys/block/md*/md/sync_action | head -1 | xargs dirname)
until [ "$(cat $md/sync_speed_max)" = '1 (local)' ]; do sleep 0.1; done
plan list | grep "$grow.*pausing"
kill $pid; wait $pid || true                                     # an upgrade: the pause stays in force
[ "$(cat $md/sync_speed_max)" = '1 (local)' ]
grep -q reshape $md/sync_action
limit=64MiB/s
agent
sleep 2
plan list | grep "$grow.*pausing"
old=$(cat $md/../size)
echo $((old / 2)) > $md/array_size                               # the kernel now finishes the reshape without enlarging the device
plan resume "$grow"
finished "$grow"
[ "$(cat $md/../size)" = $((old * 3)) ]
not plan approve "$stale" --token serial.HF-0004 2> "$DIR/refused"
grep 'is stale.*disk serial.HF-0003 is now part of the stack' "$DIR/refused"
plan cancel "$stale"
if plan list | grep "$stale"; then exit 1; fi
[ "$(sha256sum < /mnt/media/file)" = "$sum" ]
grep -A1 raid5 /proc/mdstat
plan list
hf agent status
kill $pid; wait $pid
umount /mnt/media
echo SCRIPT-OK
`

// abandonScript permanently loses a new disk during a reshape. The plan is abandoned, and another disk replaces the lost one.
const abandonScript = agentTools + `
agent
plan new media --disk HF-0001,HF-0002 --mount /mnt/media --reserve 64MiB -o json > "$DIR/new.json"
plan approve "$(id "$DIR/new.json")" --token serial.HF-0001,serial.HF-0002
finished "$(id "$DIR/new.json")"
dd if=/dev/urandom of=/mnt/media/file bs=1M count=40 status=none
sum=$(sha256sum < /mnt/media/file)
again 1MiB/s
plan grow media --step add:HF-0003,HF-0004 -o json > "$DIR/grow.json"
grow=$(id "$DIR/grow.json")
plan approve "$grow" --token serial.HF-0003,serial.HF-0004
until grep -q reshape /proc/mdstat; do sleep 0.1; done
kill -9 $pid; wait $pid || true
mdadm --fail /dev/md127 /dev/ubdd1
until mdadm --remove /dev/md127 /dev/ubdd1; do sleep 0.1; done        # it is pulled
devices=${devices/--device \/dev\/ubdd/}
limit=64MiB/s
agent
until hf agent status | grep HF-PLAN-STOPPED; do sleep 1; done
until [ "$(cat /sys/block/md127/md/sync_action)" = idle ]; do sleep 0.2; done
not plan grow media --step add:HF-0005 2> "$DIR/refused"
grep 'is unfinished' "$DIR/refused"
plan abandon "$grow" --dry-run 2>&1 | grep 'serial.HF-0003,serial.HF-0004'
plan abandon "$grow" --token serial.HF-0003,serial.HF-0004
until plan list | grep 'bring to an end' | grep completed; do sleep 1; done
plan list | grep "$grow.*abandoned"
[ "$(df --output=size -BM /mnt/media | tail -1 | tr -dc 0-9)" -gt 500 ]
plan grow media --step replace:serial.HF-0004=HF-0005 -o json > "$DIR/replace.json"
plan approve "$(id "$DIR/replace.json")" --token serial.HF-0004,serial.HF-0005
finished "$(id "$DIR/replace.json")"
[ "$(sha256sum < /mnt/media/file)" = "$sum" ]
grep -A1 raid5 /proc/mdstat | grep '4/4'
[ "$(cat /sys/block/md127/md/consistency_policy)" = bitmap ]
plan list
kill $pid; wait $pid
umount /mnt/media
echo SCRIPT-OK
`

// crashScript crashes the machine during a reshape.
const crashScript = agentTools + `
agent
plan new media --disk HF-0001,HF-0002 --mount /mnt/media --reserve 64MiB -o json > "$DIR/new.json"
plan approve "$(id "$DIR/new.json")" --token serial.HF-0001,serial.HF-0002
finished "$(id "$DIR/new.json")"
dd if=/dev/urandom of=/mnt/media/file bs=1M count=40 conv=fsync status=none
sha256sum < /mnt/media/file > "$DIR/sum"
again 1MiB/s
plan grow media --step add:HF-0003,HF-0004 -o json > "$DIR/grow.json"
plan approve "$(id "$DIR/grow.json")" --token serial.HF-0003,serial.HF-0004
until plan watch "$(id "$DIR/grow.json")" | head -1 | grep -q reshape && grep -q reshape /proc/mdstat; do sleep 1; done
echo "in the reshape: $(grep -A2 '^md' /proc/mdstat)"
touch "$DIR/die"
sleep 1000
`

// afterScript runs at the next boot, where the plan completes without intervention. The script then corrupts the parity and fails a disk.
const afterScript = agentTools + `
scrubs="--scrub-every 2s"
agent
finished "$(id "$DIR/grow.json")"
[ "$(sha256sum < /mnt/media/file)" = "$(cat "$DIR/sum")" ]
until grep -q 'scrub started' "$DIR/agent.log"; do sleep 0.2; done
curl -s "$(hf agent status | sed -n 's/^metrics: //p')" | grep 'holdfast_array_state.*clean.* 1'
until [ "$(cat /sys/block/md127/md/sync_action)" = idle ]; do sleep 0.1; done
dd if=/dev/urandom of=/dev/ubdb1 bs=1M seek=100 count=1 conv=notrunc,fsync status=none
until hf agent status | grep HF-ARRAY-MISMATCH; do sleep 1; done
kill $pid; wait $pid || true
scrubs="--scrub-every 0"
agent
until [ "$(cat /sys/block/md127/md/sync_action)" = idle ]; do sleep 0.1; done
mdadm --fail /dev/md127 /dev/ubdb1                                # the disk whose bytes went bad
until plan list | grep 'proposed.*replace serial.HF-0002 .* by serial.HF-0005'; do sleep 1; done
hf agent status | grep -e HF-DISK-FAILING -e HF-ARRAY-DEGRADED
replace=$(plan list | sed -n 's/ .*proposed.*//p')
plan approve "$replace" --token serial.HF-0002,serial.HF-0005
finished "$replace"
[ "$(sha256sum < /mnt/media/file)" = "$(cat "$DIR/sum")" ]
until ! hf agent status | grep -e HF-DISK -e HF-ARRAY-DEGRADED; do sleep 1; done
kill $pid; wait $pid
umount /mnt/media
echo SCRIPT-OK
`

func TestTheAgentAfterACrash(t *testing.T) {
	b := newBench(t)
	for range 5 {
		b.disk(256)
	}
	b.script(crashScript)
	b.script(afterScript)
}

func TestAPlanWhoseDiskDiedIsGivenUp(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	for range 5 {
		b.disk(256)
	}
	b.script(abandonScript)
}

func TestTheAgentGrowsAStack(t *testing.T) {
	tier.Long(t) // TestTheAgentAfterACrash also grows a stack; pkg/disk/raid/stacksteps and pkg/control/agent cover pausing
	b := newBench(t)
	for range 4 {
		b.disk(256)
	}
	b.script(agentScript)
}

// programsFor gives a guest this repository's programs.
func (b *bench) programsFor(ctx context.Context) {
	b.t.Helper()
	run(b.t, ctx, "cp", "--update", realceph.Binary(b.t, "holdfast"), realceph.Binary(b.t, "holdfastd"), b.dir)
}

// dies crashes the guest if the guest has requested a crash, and reports whether it did so.
func (b *bench) dies(ctx context.Context, g *kernel.Guest, die string) bool {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-g.Ended():
			return false
		case <-ctx.Done():
			return false
		case <-ticker.C:
			if _, err := os.Stat(die); err == nil {
				g.Stop()
				return true
			}
		}
	}
}

// capabilities returns the capability bounding set of the agent's unit, in setpriv's syntax.
func (b *bench) capabilities() string {
	b.t.Helper()
	unit, err := os.ReadFile("../../deploy/node/holdfast-agent.service")
	if err != nil {
		b.t.Fatal(err)
	}
	for line := range strings.Lines(string(unit)) {
		if list, ok := strings.CutPrefix(strings.TrimSpace(line), "CapabilityBoundingSet="); ok {
			return "-all,+" + strings.ToLower(strings.ReplaceAll(strings.ReplaceAll(list, "CAP_", ""), " ", ",+"))
		}
	}
	b.t.Fatal("the unit bounds no capabilities")
	return ""
}

// script runs a script with this repository's programs in a guest. The script must end by printing SCRIPT-OK.
func (b *bench) script(text string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Minute)
	defer cancel()
	b.programsFor(ctx)
	script := filepath.Join(b.dir, "script")
	if err := os.WriteFile(script, []byte(text), 0o600); err != nil {
		b.t.Fatal(err)
	}
	die := filepath.Join(b.dir, layoutrun.DieFile)
	_ = os.Remove(die)
	g, err := b.machine.Boot(ctx, "s", []string{"/bin/bash", script}, []string{
		"DIR=" + b.dir, "DM_DISABLE_UDEV=1", "CAPABILITIES=" + b.capabilities(),
	})
	if err != nil {
		b.t.Fatal(err)
	}
	if b.dies(ctx, g, die) {
		b.t.Log(g.Output())
		return
	}
	output, code, err := g.Wait(ctx)
	if err != nil || code != 0 || !strings.Contains(output, "SCRIPT-OK") {
		log, _ := os.ReadFile(filepath.Join(b.dir, "agent.log"))
		b.t.Fatalf("exit code %d, %v\n%s\nagent:\n%s", code, err, output, log)
	}
	b.t.Log(output)
}
