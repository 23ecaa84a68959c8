package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/tests/bench/median"
)

// rootDisks is a script that creates two disks of 128 MiB in the folder $0: one with ext4 in a partition, one with ext4 in LVM.
const rootDisks = `cd "$0"
truncate -s 128M plain.img lvm.img
for disk in plain.img lvm.img; do echo 2048 | sfdisk -q $disk; done
mkfs.ext4 -q -F -b 4096 -E offset=$((1 << 20)),nodiscard plain.img 100M
device=$(losetup --find --show --offset 1M lvm.img)
trap 'losetup --detach $device' EXIT
only="[\"a|^$device\$|\",\"r|.*|\"]"
config="devices{filter=$only global_filter=$only use_devicesfile=0} global{locking_dir=\"$PWD\"} backup{backup=0 archive=0}"
lvm vgcreate --driverloaded n --config "$config" bench $device
lvm lvcreate --driverloaded n --config "$config" -an -Zn -Wn -n root -L 100M bench
mkfs.ext4 -q -F -b 4096 -E offset=$((2 << 20)),nodiscard lvm.img 100M
`

// growRoots times growing a root file system to 64 GiB, with and without LVM. The new space is a hole, which must not be read.
func (b *bench) growRoots(ctx context.Context) error {
	if os.Geteuid() != 0 {
		fmt.Println("growing an LVM root is not measured: it needs root")
		return nil
	}
	if _, _, err := timed(ctx, []string{"sh", "-ec", rootDisks, b.folder}, ""); err != nil {
		return err
	}
	out := filepath.Join(b.folder, "grown.img")
	for _, name := range []string{"plain", "lvm"} {
		var times []time.Duration
		for range b.rounds {
			took, _, err := timed(ctx, []string{
				b.holdfast, "image", "convert", filepath.Join(b.folder, name+".img"), out, "--size", "64GiB", "--grow-partition", "last", "--grow-fs",
			}, out)
			if err != nil {
				return err
			}
			times = append(times, took)
			if err := os.Remove(out); err != nil {
				return err
			}
		}
		fmt.Printf("grow a %s root from 128 MiB to 64 GiB: %.2f s\n", name, median.Of(times).Seconds())
	}
	return nil
}
