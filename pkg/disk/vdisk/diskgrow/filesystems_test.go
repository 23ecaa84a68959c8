package diskgrow

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
)

// fileSystem has the shell commands that create and check the file system in the file "part". It contains the file "payload".
type fileSystem struct {
	create string // $start is the partition's first sector
	check  string
	size   string // prints the size in bytes; "" if Holdfast does not grow this kind
}

var fileSystems = []fileSystem{
	{
		create: "mkfs.ext4 -qF part && debugfs -w -R 'write payload payload' part",
		check:  "e2fsck -fn part && debugfs -R 'cat payload' part | cmp - payload",
		size:   `debugfs -R 'stats -h' part 2>/dev/null | awk -F: '/^Block count/ {n=$2} /^Block size/ {print n*$2}'`,
	},
	{
		create: "mkntfs -FQq -p $start -H 255 -S 63 part && ntfscp part payload payload",
		check:  "ntfsresize -ffi part && ntfscat -f part payload | cmp - payload && [ $(od -An -tu4 -j28 -N4 part) = $start ]",
		size:   `ntfsresize -ffi part | awk '/^Current volume size/ {print $4}'`,
	},
	{
		create: "mkfs.fat -h $start part",
		check:  "fsck.fat -n part && [ $(od -An -tu4 -j28 -N4 part) = $start ]",
	},
}

func TestFileSystemCheckersAcceptRandomDisksAfterGrowth(t *testing.T) {
	t.Chdir(t.TempDir())
	sh(t, "head -c 300000 /dev/urandom > payload")
	for seed := range 8 {
		random := rand.New(rand.NewPCG(uint64(seed), 2))
		grows, script, end := random.IntN(3), "label: "+[]string{"dos", "gpt"}[seed%2]+"\n", int64(2048)
		var kinds []fileSystem
		for n := range 3 {
			kind := fileSystems[random.IntN(len(fileSystems))]
			if n == grows {
				kind = fileSystems[seed/2%2]
			}
			sectors := 2048 * (4 + random.Int64N(4))
			kinds, script, end = append(kinds, kind), script+fmt.Sprintf("%d,%d\n", end, sectors), end+sectors+2048*random.Int64N(2)
		}
		size := end*512 + mib
		_, parts := partitioned(t, random, size, script)
		for n, p := range parts {
			sh(t, "start=%d; rm -f part; truncate -s %d part; %s && dd if=part of=disk.img bs=1M seek=%d conv=notrunc",
				p.Start, p.Size*512, kinds[n].create, p.Start/2048)
		}
		format := []string{"raw", "vdi", "vmdk"}[seed%3]
		sh(t, "qemu-img convert -f raw -O %s disk.img image", format)
		r := Request{Size: size + (2+random.Int64N(20))*mib, GrowPartition: true, Partition: grows + 1, GrowFS: true}
		t.Logf("seed %d, %s: %+v\n%s", seed, format, r, script)
		_, err := inPlace(r).Run(t.Context())
		must(t, err)
		sh(t, "qemu-img convert -f %s -O raw image disk.img", format)
		grown := read(t, "disk.img")
		for n, p := range sfdisk(t, "disk.img") {
			must(t, os.WriteFile("part", grown[p.Start*512:][:p.Size*512], 0o600))
			sh(t, "start=%d; %s", p.Start, kinds[n].check)
			if n != grows {
				continue
			}
			has, err := strconv.ParseInt(strings.TrimSpace(sh(t, "%s", kinds[n].size)), 10, 64)
			if err != nil || p.Size <= parts[n].Size || has > p.Size*512 || has < p.Size*512-mib {
				t.Errorf("partition %d grew from %d to %d sectors, and its file system has %d bytes: %v", n+1, parts[n].Size, p.Size, has, err)
			}
		}
	}
}
