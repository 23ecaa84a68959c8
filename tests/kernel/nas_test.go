package kernel_test

import "testing"

// nasScript imitates a Synology with SHR on three disks of two sizes, which lost power with journals to replay, and a QNAP with a static
// volume and a storage pool. The checksums cover every byte of the disks.
const nasScript = scsiTools + `
trap 'echo "line $LINENO failed"; dmesg | tail -n 20' ERR
disks() { "$DIR/holdfast" disks "$@"; }
group() { lvm "$@" -qq --config 'backup{backup=0 archive=0}'; }      # /etc is read-only here
array() { mdadm --quiet --create "/dev/md/$1" --run --force --assume-clean --homehost=any "${@:2}"; }
sums() { sync; cksum /tmp/scsi/?; }
stop() { vgchange -qq -an; mdadm --quiet --stop --scan; }
scsi 1 120 DISK-1; scsi 2 168 DISK-2; scsi 3 168 DISK-3; scsi 4 80 DISK-4
for d in a b c; do
  { printf '%s\n' 8M,4M,fd 16M,2M,fd 24M,,f 32M,80M,fd; [ $d = a ] || echo 120M,40M,fd; } | sfdisk --quiet /dev/sd$d
done
printf '%s\n' 8M,4M 16M,2M 24M,48M | sfdisk --quiet /dev/sdd
array 0 -e 0.90 -b none -l 1 -n 4 /dev/sd[abc]1 missing
array 2 -e 1.2 -b internal -N DiskStation:2 -l 5 -c 64 -n 3 /dev/sd[abc]5
array 3 -e 1.2 -b none -N DiskStation:3 -l 1 -n 2 /dev/sd[bc]6
array 9 -e 1.0 -b none -N 9 -l 1 -n 2 /dev/sdd1 missing
array 1 -e 1.0 -b internal -N 1 -l 1 -n 1 /dev/sdd3
group vgcreate vg1 /dev/md/2 /dev/md/3
group lvcreate -y -L 4m -n syno_vg_reserved_area vg1
group lvcreate -y -L 128m -n volume_1 vg1
group lvcreate -y -l 100%FREE -n volume_2 vg1                       # on both arrays
group vgcreate vg288 /dev/md/1
group lvcreate -y -L 4m -n lv544 vg288
group lvcreate -y -L 16m -n lv1 vg288
group lvcreate -y -L 4m -n lv2 vg288                                # without a file system
mkfs.btrfs -q -K /dev/mapper/vg1-volume_1 > /dev/null
mkfs.ext4 -q -L photos /dev/mapper/vg1-volume_2
mkfs.ext4 -q /dev/mapper/vg288-lv1
head -c 3000000 /dev/urandom > /tmp/cat.jpg
for v in vg1-volume_1 vg1-volume_2 vg288-lv1; do
  mount /dev/mapper/$v /mnt; cp /tmp/cat.jpg /mnt; umount /mnt
done
debugfs -w -R 'feature needs_recovery' /dev/mapper/vg1-volume_2 > /dev/null
not disks mount DiskStation 2> /tmp/said                            # as after udev's assembly
grep -o 'dmsetup remove.*' /tmp/said > /tmp/stop; sh -e /tmp/stop; stop

before=$(sums)
disks list 2>&1 | tee /tmp/said
grep 'sda .*disk of the Synology NAS "DiskStation"' /tmp/said
grep 'volume vg1/volume_2: .*ext4 "photos" with' /tmp/said
plan adopt 2>&1 | grep 'QNAP NAS .* on sdd'
disks mount DiskStation
for v in 1 2; do cmp /tmp/cat.jpg /mnt/nas/vg1-volume_$v/cat.jpg; done
not touch /mnt/nas/vg1-volume_2/new
test "$(losetup -nO RO,BACK-FILE | grep -c '1 /dev/sd')" = 3
not disks mount DiskStation
not disks wipe DISK-1 --token 'wipe DISK-1'
not disks mount "$(sed -n 's/^QNAP NAS (\(.*\)) on.*/\1/p' /tmp/said)"   # lv2 is explained
cmp /tmp/cat.jpg /mnt/nas/vg288-lv1/cat.jpg
for overlay in /dev/mapper/hfnas-*-overlay; do dd if=/dev/zero of=$overlay bs=4k count=1 seek=9 oflag=direct status=none; done
(cd /mnt/nas/vg288-lv1; not disks unmount)
disks unmount
test -z "$(ls /mnt/nas; dmsetup ls | grep hfnas; losetup)"
test "$before" = "$(sums)"

dd if=/dev/zero of=/dev/sdd bs=8M count=10 oflag=direct status=none # plain mdadm, in the other levels
printf '%s\n' 8M,16M 24M,16M 40M,16M 56M,16M | sfdisk --quiet /dev/sdd
for level in 0 6 10; do
  array 5 -e 1.2 -N plain:5 -l $level -c 64 -n 4 /dev/sdd[1-4]
  group vgcreate level$level /dev/md/5
  group lvcreate -y -L 4m -n first level$level; group lvcreate -y -L 8m -n data level$level
  mkfs.ext4 -qF -L raid$level /dev/mapper/level$level-data
  vgchange -qq -an
  disks mount plain --dry-run > /tmp/said 2>&1 || true
  grep "level$level/data: .*ext4 .raid$level" /tmp/said
  wipefs -qa /dev/md/5; stop
done

mdadm --quiet --assemble /dev/md/2 /dev/sd[abc]5                    # a power cut: the superblocks stay dirty
md=/sys/block/$(basename "$(readlink -f /dev/md/2)")/md
echo 0 > $md/safe_mode_delay
dd if=/dev/zero of=/dev/md/2 bs=4k count=1 seek=300 oflag=direct status=none
for d in a b c; do dd if=/dev/sd${d}5 of=/tmp/super$d bs=4k count=2 iflag=direct status=none; done
stop
for d in a b c; do dd if=/tmp/super$d of=/dev/sd${d}5 bs=4k oflag=direct status=none; done
echo 1 > /sys/block/sdb/device/delete                               # and a disk is missing
if [ -x /lib/systemd/systemd-udevd ]; then /lib/systemd/systemd-udevd --daemon; udevadm control --ping; unset DM_DISABLE_UDEV; fi
before=$(sums)
not disks mount DiskStation 2> /tmp/said                            # only after a confirmation
grep 'not stopped cleanly' /tmp/said
test -z "$(dmsetup ls | grep hfnas)"
disks mount DiskStation --yes > /tmp/said; cat /tmp/said
grep 'not stopped cleanly' /tmp/said
for v in 1 2; do cmp /tmp/cat.jpg /mnt/nas/vg1-volume_$v/cat.jpg; done
disks unmount
if [ -e /run/udev/control ]; then                                   # udev takes a member despite the rules
  echo 'ATTR{dm/name}=="hfnas-*-m0", ENV{DM_UDEV_DISABLE_DISK_RULES_FLAG}="0"' > /run/udev/rules.d/13-expose.rules
  disks mount DiskStation --yes; cmp /tmp/cat.jpg /mnt/nas/vg1-volume_1/cat.jpg; disks unmount
  rm /run/udev/rules.d/13-expose.rules
fi
echo 1 > /sys/block/sda/device/delete
not disks mount DiskStation > /tmp/said; cat /tmp/said
grep 'only 1 of its 3 disks' /tmp/said
test -z "$(dmsetup ls | grep hfnas; losetup)"
test "$before" = "$(sums)"
echo SCRIPT-OK
`

func TestDisksOfAnotherNASAreMountedWithoutChangingAByte(t *testing.T) {
	b := newBench(t)
	b.machine.Modules = append(b.machine.Modules, "sd_mod", "tcm_loop", "target_core_file", "loop", "dm-snapshot", "btrfs")
	b.disk(1024)
	b.script(nasScript)
}
