package kernel_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// scsiTools is a shell script fragment that creates SCSI disks with a WWN, a serial number and a chosen sector size. The disks are LUNs of
// the kernel's own target, backed by files on the guest's first disk.
const scsiTools = `
set -eu
not() { if "$@"; then return 1; fi; }
mount -t configfs none /sys/kernel/config 2> /dev/null || true
mkdir /tmp/scsi; mkfs.ext4 -q /dev/ubda; mount /dev/ubda /tmp/scsi
scsi() {                                                           # NUMBER MIB SERIAL [SECTOR]
  local core=/sys/kernel/config/target/core/fileio_0/d$1 port=/sys/kernel/config/target/loopback/naa.500140500000$(printf %04d "$1")
  truncate -s "$2M" "/tmp/scsi/$1"
  mkdir -p "$core"
  echo "fd_dev_name=/tmp/scsi/$1,fd_dev_size=$(($2 << 20))" > "$core/control"
  echo "$3" > "$core/wwn/vpd_unit_serial"
  echo 1 > "$core/enable"
  [ -z "${4-}" ] || echo "$4" > "$core/attrib/block_size"
  [ -d "${port%/*}" ] || mkdir "${port%/*}"
  mkdir -p "$port/tpgt_0"
  echo "naa.600140500000$(printf %04d "$1")" > "$port/tpgt_0/nexus"
  mkdir -p "$port/tpgt_0/lun/lun_0"
  ln -s "$core" "$port/tpgt_0/lun/lun_0/x"
  until grep -qsF "$3" /sys/block/sd*/device/vpd_pg80; do sleep 0.1; done
}
data=data
plan() { "$DIR/holdfast" --data-dir "$DIR/$data" plan "$@"; }
token() { plan run "$1" 2>&1 | sed -n 's/.*--token //p'; }
carry() { plan run "$1" --token "$(token "$1")"; }
boot() { umount "/mnt/$1"; vgchange -qq -an "hf-$1"; mdadm --quiet --stop --scan; }    # what a reboot does to a stack
`

// sectorsScript combines disks with 512-byte and 4096-byte sectors.
const sectorsScript = scsiTools + `
scsi 1 420 OLD-1; scsi 2 420 OLD-2; scsi 3 420 NEW-3 4096
plan new m --disk OLD-1,OLD-2 --fs xfs --reserve 64MiB --mount /mnt/m --out "$DIR/new" > /dev/null
carry "$DIR/new"

umount /mnt/m                                                      # as an earlier version made it
mkfs.xfs -q -f -s size=512 /dev/mapper/hf--m-data
mount /dev/mapper/hf--m-data /mnt/m
not plan grow m --step add:NEW-3 --out "$DIR/refused" 2> "$DIR/why"
grep '4096-byte sectors.*sectors of at most 512.*create a new stack' "$DIR/why"
not test -e "$DIR/refused"

umount /mnt/m
mkfs.xfs -q -f -s size=4096 /dev/mapper/hf--m-data
mount /dev/mapper/hf--m-data /mnt/m
echo data > /mnt/m/file
if test -e /sys/block/md127/md/logical_block_size; then            # this kernel keeps the sectors of a mirror that runs
  not plan grow m --step replace:OLD-2=NEW-3 --out "$DIR/mirror" 2> "$DIR/why"
  grep 'can only add disks with sectors of at most 512 bytes to the running mirror' "$DIR/why"
fi
plan grow m --step add:NEW-3 --out "$DIR/grow" > /dev/null
carry "$DIR/grow"
boot m
plan activate m
grep data /mnt/m/file
data=other
plan adopt | grep -E 'm .* 708 MiB +3 +- +can be adopted'       # all three say what they are of
data=data
boot m

n=4                                                                # slices with sectors of both kinds
for fs in $kinds; do
  scsi $n 160 DISK-$n; scsi $((n + 1)) 360 DISK-$((n + 1)) 4096; scsi $((n + 2)) 560 DISK-$((n + 2))
  disks=DISK-$n,DISK-$((n + 1)),DISK-$((n + 2)) n=$((n + 3)) data=mix$fs
  plan new mix$fs --disk $disks --fs $fs --reserve 40MiB --mount /mnt/mix$fs --out "$DIR/$fs.json" > /dev/null
  carry "$DIR/$fs.json"
  echo data > /mnt/mix$fs/file
  boot mix$fs
  plan activate mix$fs
  grep data /mnt/mix$fs/file
  boot mix$fs
done
echo SCRIPT-OK
`

func TestDisksWithOtherSectorsJoinAStackOrAreRefused(t *testing.T) {
	b := newBench(t)
	b.machine.Modules = append(b.machine.Modules, "sd_mod", "tcm_loop", "target_core_file", "xfs", "ext4")
	b.disk(4096)
	kinds := "kinds=xfs\n"
	if tier.IsLong() {
		kinds = "kinds='xfs ext4'\n"
	}
	b.script(kinds + sectorsScript)
}
