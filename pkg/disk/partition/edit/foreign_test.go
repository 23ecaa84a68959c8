package edit_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
)

func poke(t testing.TB, path string, at int64, data []byte) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	_, err = file.WriteAt(data, at)
	must(t, errors.Join(err, file.Close()))
}

func contents(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return data
}

// changedOnly fails if a byte outside of the ranges differs from before.
func changedOnly(t *testing.T, path string, before []byte, ranges ...[2]int) {
	t.Helper()
	after := contents(t, path)[:len(before)]
	for _, r := range ranges {
		copy(after[r[0]:r[1]], before[r[0]:])
	}
	for at := range before {
		if before[at] != after[at] {
			t.Fatalf("byte %d has changed", at)
		}
	}
}

var mbrEntries = [2]int{446, 510}

func TestTheBootLoaderOfABoardSurvives(t *testing.T) {
	for name, damage := range map[string]int64{"intact": -1, "damaged header": 512 + 20, "damaged entries": mib + 200} {
		t.Run(name, func(t *testing.T) {
			path := disk(t, 16*mib, "label: gpt\n")
			run(t, "sgdisk", "-o", "-j", "2048", "-n", "1:8192:+4M", "-c", "1:루트", "-A", "1:set:2", path)
			poke(t, path, 1024, bytes.Repeat([]byte("loader"), 100_000))
			poke(t, path, 0, []byte("boot code"))
			size := int64(32 * mib)
			if damage >= 0 {
				poke(t, path, damage, []byte("damage"))
				size = 16 * mib // the location of the backup GPT
			}
			before := contents(t, path)
			table, err := grow(t, path, size, 0)
			must(t, err)
			if p := table.Partitions[0]; p.End() != size-mib || p.Name != "루트" {
				t.Errorf("%+v", p)
			}
			changedOnly(t, path, before[:15*mib], mbrEntries, [2]int{512, 1024}, [2]int{mib, mib + 16<<10})
			if out := run(t, "sgdisk", "--verify", "--info", "1", path); !strings.Contains(out, "No problems found") ||
				!strings.Contains(out, "flags: 0000000000000004") {
				t.Error(out)
			}
		})
	}
}

// ZFS writes nine entries, which do not fill their last sector. sgdisk rounds such a table up, so the test shortens one itself.
func TestAGPTOfNineEntriesGrows(t *testing.T) {
	path := disk(t, 16*mib, "label: gpt\n2048,8192\n")
	primary, err := partition.ReadCopy(bytes.NewReader(contents(t, path)), 16*mib, 512, 1)
	must(t, err)
	primary.Header[80], primary.Entries = 9, primary.Entries[:9*128]
	poke(t, path, 512, primary.With(nil).Header)
	table, err := grow(t, path, 32*mib, 1)
	must(t, err)
	if p := sfdisk(t, path); len(table.Trouble) > 0 || len(p) != 1 || p[0].Size != 30*mib/512 {
		t.Errorf("%+v; sfdisk reads %+v", table, p)
	}
}

func TestAGPTWithoutAProtectiveEntryIsLeftOver(t *testing.T) {
	mbr := contents(t, disk(t, 8*mib, "label: dos\n2048,8192,83\n"))[:512]
	for name, c := range map[string]struct {
		start []byte
		class error
	}{
		"under an MBR, the backup":  {append(bytes.Clone(mbr), make([]byte, mib-512)...), nil},
		"under an MBR, both copies": {mbr, nil},
		"under a file system":       {make([]byte, mib), fault.NotFound},
	} {
		t.Run(name, func(t *testing.T) {
			path := disk(t, 16*mib, "label: gpt\n4096,4096\n")
			poke(t, path, 0, c.start)
			before := contents(t, path)
			table, err := grow(t, path, 16*mib, 0)
			if !errors.Is(err, c.class) {
				t.Fatal(err)
			}
			if err == nil && (table.Kind != edit.MBR || sfdisk(t, path)[0].Size != 15*mib/512) {
				t.Errorf("%+v", table)
			}
			changedOnly(t, path, before, mbrEntries)
		})
	}
}

// mbrEntry writes entry n of the boot record at byte offset at.
func mbrEntry(disk []byte, at, n int, kind byte, start, sectors uint32) {
	entry := disk[at+446+16*n:]
	entry[4] = kind
	binary.LittleEndian.PutUint32(entry[8:], start)
	binary.LittleEndian.PutUint32(entry[12:], sectors)
	disk[at+510], disk[at+511] = 0x55, 0xaa
}

type device struct {
	inMemory
	sector int64
}

func (d device) SectorSize() int64 { return d.sector }

func TestTheSectorSizeOfAnMBRIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		content      string // at 1 MiB
		logical      bool
		device, want int64
	}{
		"by a file system":               {"XFSB", false, 0, 4096},
		"an extended boot record":        {"", true, 0, 4096},
		"by the device":                  {"", false, 4096, 4096},
		"out of its enclosure":           {"XFSB", false, 512, 4096},
		"without any evidence":           {"", false, 0, 512},
		"not by content that is unknown": {"what is this", false, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			disk := make(inMemory, 16*mib)
			mbrEntry(disk, 0, 0, 0x83, 256, 1024)
			copy(disk[mib:], c.content)
			if c.logical {
				mbrEntry(disk, 0, 0, 0x05, 256, 1024)
				mbrEntry(disk, mib, 0, 0x83, 256, 512)
			}
			table, err := edit.Grow(device{disk, c.device}, 16*mib, 0)
			if c.want == 0 {
				if !errors.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "4096") {
					t.Errorf("%v", err)
				}
				return
			}
			must(t, err)
			sectors := int64(binary.LittleEndian.Uint32(disk[446+12:]))
			if p, _ := table.Find(0); table.SectorSize != c.want || (256+sectors)*c.want != 16*mib || p.End() != 16*mib {
				t.Errorf("%+v, %d sectors", table, sectors)
			}
		})
	}
}

func TestTheBackupIsNotWrittenIntoAPartition(t *testing.T) {
	path := disk(t, 16*mib, "label: gpt\n2048,8192\n")
	must(t, os.Truncate(path, 5*mib)) // SD card images are truncated after the last partition
	before := contents(t, path)
	if _, err := grow(t, path, 5*mib, 0); !errors.Is(err, fault.Precondition) {
		t.Errorf("%v", err)
	}
	changedOnly(t, path, before)
	_, err := grow(t, path, 16*mib, 0)
	must(t, err)
	changedOnly(t, path, before, mbrEntries, [2]int{512, 34 * 512})
}

func TestAHybridMBRGrowsWithTheGPT(t *testing.T) {
	path := disk(t, 16*mib, "label: gpt\n2048,8192\n")
	run(t, "sgdisk", "--hybrid", "1", path)
	_, err := grow(t, path, 32*mib, 1)
	must(t, err)
	if sectors := binary.LittleEndian.Uint32(contents(t, path)[446+16+12:]); sectors != 30*mib/512 {
		t.Errorf("the MBR's entry has %d sectors", sectors)
	}
}

// strayWriter also changes a byte outside the requested range.
type strayWriter struct{ inMemory }

func (s strayWriter) WriteAt(p []byte, off int64) (int, error) {
	s.inMemory[8192] = 1
	return s.inMemory.WriteAt(p, off)
}

func TestAByteThatChangesOutsideOfTheTableIsReported(t *testing.T) {
	disk := make(inMemory, 16*mib)
	mbrEntry(disk, 0, 0, 0x83, 2048, 8192)
	if _, err := edit.Grow(strayWriter{disk}, 16*mib, 0); !errors.Is(err, fault.Aborted) || !strings.Contains(err.Error(), "byte 8192") {
		t.Errorf("%v", err)
	}
}
