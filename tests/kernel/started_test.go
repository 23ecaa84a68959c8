package kernel_test

import (
	"os"
	"path/filepath"
	"testing"
)

// startedScript acts like udev at boot: it starts a mirror from the only half that is present. That half has missed the newest writes.
const startedScript = `
set -eu
not() { if "$@"; then return 1; fi; }
plan() { command=$1; shift; "$DIR/holdfast" --data-dir "$DIR/data" plan "$command" $devices "$@"; }
refused() { not plan activate media 2> "$DIR/error"; cat "$DIR/error"; grep -q 'lack the newest data' "$DIR/error"; }
down() { umount /mnt/media; vgchange -qq -an hf-media; mdadm --quiet --stop --scan; }
devices='--device /dev/ubda --device /dev/ubdb'
plan new media --disk HF-0001,HF-0002 --mount /mnt/media --reserve 64MiB --out "$DIR/new.json" > /dev/null
plan run "$DIR/new.json" --token serial.HF-0001,serial.HF-0002
echo old > /mnt/media/file
down

dmsetup create stuck --table '0 2048 linear /dev/ubdc 0'           # a device that does not answer
dmsetup suspend --noflush stuck
devices='--device /dev/ubda'                                       # the other disk is away
for week in 1 2; do
  timeout 60 "$DIR/holdfast" --data-dir "$DIR/data" plan activate $devices media
  echo "new $week" > /mnt/media/file
  umount /mnt/media; dmsetup remove --retry hf--media-data; mdadm --quiet --stop --scan
done

devices='--device /dev/ubdb'                                       # now it is alone, and udev has it
mdadm --quiet --incremental /dev/ubdb1                             # may warn that it ignores an old link in /dev/md
refused
mdadm --quiet --assemble --run /dev/md/hf-media-1 /dev/ubdb1
dmsetup resume stuck; dmsetup remove stuck
vgchange -qq -ay hf-media
refused
not mountpoint -q /mnt/media
not grep active /proc/mdstat                                       # it waits for the disk that ran last
refused

devices='--device /dev/ubda --device /dev/ubdb'
plan activate media
grep 'new 2' /mnt/media/file
echo SCRIPT-OK
`

func TestAnOldHalfThatUdevHasStartedIsNotMounted(t *testing.T) {
	b := newBench(t)
	for range 3 {
		b.disk(256)
	}
	b.script(startedScript)
}

// nodesScript runs a plan under three kinds of interference. The kernel removes md devices in the background, an array loses its device
// node, and a loop rereads the partition tables while holding the lock that udev uses.
const nodesScript = `
set -eu
plan() { command=$1; shift; "$DIR/holdfast" --data-dir "$DIR/data" plan "$command" --device /dev/ubda --device /dev/ubdb "$@"; }
plan new media --disk HF-0001,HF-0002 --mount /mnt/media --reserve 64MiB --out "$DIR/new.json" > /dev/null
( set +e
  until [ -e /tmp/end ]; do
    echo md5 > /sys/module/md_mod/parameters/new_array; echo clear > /sys/block/md5/md/array_state
    if [ -e /dev/ubdb1 ] && [ ! -e /sys/block/md127 ]; then
      flock --nonblock /dev/ubdb sh -c 'partx --delete /dev/ubdb; sleep 0.3; partx --add /dev/ubdb'; sleep 0.6
    fi
  done 2> /dev/null ) &
plan run "$DIR/new.json" --token serial.HF-0001,serial.HF-0002
echo data > /mnt/media/file
for round in 1 2 3 4 5 6; do plan activate media; done
touch /tmp/end; wait

umount /mnt/media; vgchange -qq -an hf-media
rm /dev/md127
plan activate media
grep data /mnt/media/file
echo SCRIPT-OK
`

func TestAPlanRunsWhileDeviceNodesComeAndGo(t *testing.T) {
	b := newBench(t)
	b.disk(256)
	b.disk(256)
	b.script(nodesScript)
}

// inactiveScript activates a mirror after udev has put one of its members into an inactive array.
const inactiveScript = `
set -eu
plan() { command=$1; shift; "$DIR/holdfast" --data-dir "$DIR/data" plan "$command" --device /dev/ubda --device /dev/ubdb "$@"; }
down() { umount /mnt/media; vgchange -qq -an hf-media; mdadm --quiet --stop --scan; }
plan new media --disk HF-0001,HF-0002 --mount /mnt/media --reserve 64MiB --out "$DIR/new.json" > /dev/null
plan run "$DIR/new.json" --token serial.HF-0001,serial.HF-0002
down
mdadm --quiet --incremental /dev/ubda1
grep 'inactive ubda1' /proc/mdstat
plan activate media
grep -F '[UU]' /proc/mdstat
down
[ ! -e /sys/module/md_mod/parameters/check_new_feature ] || touch "$DIR/new-format"
echo SCRIPT-OK
`

// olderKernelScript tries to activate that mirror under a kernel that does not know its format.
const olderKernelScript = `
set -eu
if "$DIR/holdfast" --data-dir "$DIR/data" plan activate --device /dev/ubda --device /dev/ubdb media 2> "$DIR/error"; then exit 1; fi
cat "$DIR/error"
grep -qF "Linux $(uname -r) does not support; boot Linux 6.19" "$DIR/error"
if grep -q 'are missing' "$DIR/error"; then exit 1; fi
echo SCRIPT-OK
`

func TestAnInactiveArrayIsStoppedAndAnOlderKernelIsNamed(t *testing.T) {
	b := newBench(t)
	b.disk(256)
	b.disk(256)
	b.script(inactiveScript)
	if _, err := os.Stat(filepath.Join(b.dir, "new-format")); err != nil {
		t.Log("the guests' kernel is older than Linux 6.19, so Debian's kernel knows the format of its arrays")
		return
	}
	b.machine.Older = true
	b.script(olderKernelScript)
}
