package kernel_test

import "testing"

// adoptScript deletes a machine's record of its stack, adopts the stack from its disks and grows it. Then it adds disks whose stack has the
// same name. The machine also crashes during a reshape.
const adoptScript = scsiTools + `
scsi 1 180 DISK-1; scsi 2 180 DISK-2; scsi 3 180 DISK-3
data=a
plan new media --disk DISK-1,DISK-2 --reserve 64MiB --mount /mnt/media --out "$DIR/new" > /dev/null
carry "$DIR/new"
echo a > /mnt/media/file
plan adopt 2>&1 | grep 'no storage stack'

data=b                                                             # another machine
boot media
not plan activate media 2> "$DIR/unknown"
plan adopt | grep 'media .* can be adopted'
plan adopt media --dry-run | grep 'mount it at /mnt/media'
not mountpoint -q /mnt/media                                       # it was only shown
plan adopt media --yes
grep a /mnt/media/file
boot media
plan activate media

plan grow media --step add:DISK-3 --out "$DIR/grow" > /dev/null
plan run "$DIR/grow" --token "$(token "$DIR/grow")" --limit 2MiB/s 2> "$DIR/progress" &
until grep -q 'reshape.*%' "$DIR/progress"; do sleep 0.1; done
pkill -9 -x holdfast; wait || true                                 # the machine dies in the middle of it, for good
boot media

data=c
plan adopt | grep 'media .* has the unfinished plan'
not plan adopt media --as other 2> "$DIR/middle"
grep 'with its original name' "$DIR/middle"
plan adopt --yes
grep a /mnt/media/file
plan run "$DIR/grow"                                               # which somebody has approved on the machine that died
boot media
plan activate media
grep a /mnt/media/file
grep raid5 /proc/mdstat
boot media

data=d                                                             # a machine that has a stack of this name
scsi 4 180 DISK-4
plan new media --disk DISK-4 --reserve 64MiB --mount /mnt/media --out "$DIR/own" > /dev/null
carry "$DIR/own"
echo d > /mnt/media/file
boot media
mdadm --quiet --assemble --scan || true                            # udev starts them all, and of the two volumes the foreign one
foreign=$(sed -n 's/^\(md[0-9]*\) : active .*raid5 .*/\1/p' /proc/mdstat)
vgchange -qq -ay --config "devices{use_devicesfile=0 filter=[\"a|^/dev/$foreign\$|\",\"r|.*|\"]}" hf-media
test -e /dev/mapper/hf--media-data
plan activate media
grep d /mnt/media/file
not plan adopt media 2> "$DIR/taken"
grep 'use --as' "$DIR/taken"
not plan adopt media --as old 2> "$DIR/mounted"
grep 'another directory with --mount' "$DIR/mounted"
plan adopt media --as old --mount /mnt/old --yes
grep a /mnt/old/file; grep d /mnt/media/file                       # both are up
umount /mnt/old; vgchange -qq -an hf-old; boot media
for name in media old; do plan activate $name; done
grep a /mnt/old/file; grep d /mnt/media/file
echo SCRIPT-OK
`

func TestAStackOutlivesItsMachine(t *testing.T) {
	b := newBench(t)
	b.machine.Modules = append(b.machine.Modules, "sd_mod", "tcm_loop", "target_core_file", "ext4")
	b.disk(4096)
	b.script(adoptScript)
}
