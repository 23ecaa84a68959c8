package kernel_test

import "testing"

// wipeScript uses a disk with the layout that a Synology NAS leaves behind: a system partition, a swap partition, and an array partition
// that holds a volume group with photos.
const wipeScript = scsiTools + `
scsi 1 128 DISK-1
disk=$(readlink -f /sys/block/sd*)
disk=/dev/${disk##*/}
sfdisk --quiet $disk << END
label: gpt
first-lba: 2048
start=2048, size=20480, type=raid
start=22528, size=8192, type=raid
start=30720, size=200000, type=raid
END
until test -b ${disk}3; do sleep 0.1; done
mdadm --quiet --create /dev/md/0 --run --force --metadata=0.90 --bitmap=none --level=1 --raid-devices=1 ${disk}1
mdadm --quiet --create /dev/md/2 --run --force --metadata=1.2 --name=DiskStation:2 --homehost=any --bitmap=none --level=1 --raid-devices=1 ${disk}3
mkfs.ext4 -q -L 1.42.6-25556 /dev/md/0
mkswap -q ${disk}2
group() { lvm "$@" --config 'backup{backup=0 archive=0}'; }         # /etc is read-only here
group pvcreate --yes /dev/md/2
group vgcreate vg1 /dev/md/2
group lvcreate --yes --size 4m --name syno_vg_reserved_area vg1
group lvcreate --yes --extents 100%FREE --name volume_1 vg1
mkfs.ext4 -q -L photos /dev/mapper/vg1-volume_1
mkdir /mnt/photos; mount /dev/mapper/vg1-volume_1 /mnt/photos
head -c 20000000 /dev/urandom > /mnt/photos/cat.jpg
umount /mnt/photos
vgchange -qq -an vg1; mdadm --quiet --stop --scan
"$DIR/holdfast" disks wipe DISK-1 --dry-run | tee "$DIR/said"
grep '3 (102.4 MB): md "DiskStation:2", lvm2 "vg1", volume "syno_vg_reserved_area", volume "volume_1", ext4 "photos" with [23].* MB of data' "$DIR/said"
grep '1 (10.5 MB): .*ext4 "1.42.6-25556"' "$DIR/said"
grep "2 (4.2 MB): swap" "$DIR/said"
grep "to destroy this data:.*--token 'wipe DISK-1'" "$DIR/said"
echo SCRIPT-OK
`

func TestAWipeSaysWhatItWouldDestroy(t *testing.T) {
	b := newBench(t)
	b.machine.Modules = append(b.machine.Modules, "sd_mod", "tcm_loop", "target_core_file", "ext4")
	b.disk(1024)
	b.script(wipeScript)
}
