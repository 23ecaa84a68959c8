package nas

import (
	"bytes"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const memberSize, dataOffset = 1 << 20, 8192

// image returns a member with a superblock of version 1.2. tests/kernel checks the parsers against mdadm and LVM.
func image(level, slots, slot int, events uint64, data []byte) []byte {
	b, le := make([]byte, memberSize), binary.LittleEndian
	for at, value := range map[int]int{
		0: mdMagic - 1<<32, 4: 1, 16: 7, 72: level, 76: leftSymmetric, 80: (memberSize - dataOffset) / sector, 88: 8, 92: slots,
		128: dataOffset / sector, 144: 8, 200: int(events), 208: -1, 212: -1, 220: 1, 256: slot,
	} {
		le.PutUint32(b[4096+at:], uint32(value))
	}
	copy(b[4096+32:], "nas:2\x1b")
	copy(b[dataOffset:], data)
	return b
}

func setOf(images ...[]byte) []*Set {
	var members []*member
	for i, b := range images {
		found, _ := readMembers(storage.Disk{Name: fmt.Sprint("sd", i), Size: storage.Bytes(len(b))}, bytes.NewReader(b))
		members = append(members, found...)
	}
	return combine(members)
}

// physicalVolume returns a PV whose metadata wraps around the end of its ring buffer.
func physicalVolume(text string) []byte {
	b, le := make([]byte, 256<<10), binary.LittleEndian
	copy(b[sector:], "LABELONE")
	b[sector+20] = 32
	copy(b[sector+32:], strings.Repeat("a", 32))
	le.PutUint64(b[sector+72:], 64<<10)
	le.PutUint64(b[sector+104:], 4096)
	copy(b[4100:], " LVM2 x[5A%r0N*>")
	le.PutUint64(b[4096+32:], 8192)
	le.PutUint64(b[4096+40:], 8192-16)
	le.PutUint64(b[4096+48:], uint64(len(text)))
	le.PutUint32(b[4096+56:], lvmChecksum([]byte(text)))
	copy(b[4096+sector:], text[copy(b[4096+8192-16:4096+8192], text):])
	copy(b[64<<10:], "XFSB")
	return b
}

func group(name, volume, kind, pv string) string {
	return fmt.Sprintf(`%s { id = "g" seqno = 3 extent_size = 512 # 256 KiB
physical_volumes { pv0 { id = "aaaaaa-%s" pe_start = 128 } pv1 { id = "b" } }
logical_volumes { %s { status = ["READ", "VISIBLE"] segment1 { start_extent = 0 extent_count = 1 type = %q stripes = [ %q, 0 ] } } } }
`, name, strings.Repeat("a", 26), volume, kind, pv)
}

func TestVolumesAreRecognisedOrExplained(t *testing.T) {
	for _, c := range []struct{ text, kind, want string }{
		{group("vg1", "data", "striped", "pv0"), Plain, "vg1/data xfs ;"},
		{group("vg1", synologyReserved, "striped", "pv0"), Synology, ""},
		{group("vg1", "tp1", "tier-thin-pool", "pv0"), QNAP, "QNAP storage pool"},
		{group("vg1", "data", "thin", "pv0"), Plain, "LVM type thin"},
		{group("vg1", "data", "striped", "pv1"), Plain, "attach all disks"},
		{"vg1 { a damaged text", Plain, "metadata is absent or unreadable"},
	} {
		s, got := setOf(image(1, 2, 1, 5, physicalVolume(c.text)))[0], ""
		for _, v := range s.Volumes {
			got += fmt.Sprintf("%s %s %s;", v.Name, v.FileSystem, v.Problem)
		}
		if s.Kind != c.kind || s.Host != "nas" || s.Arrays[0].Name != "nas:2?" || !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %s, want %s with %q", s, got, c.kind, c.want)
		}
	}
	if sets := setOf(image(1, 1, 0, 5, physicalVolume(group("hf-media", "data", "striped", "pv0")))); len(sets) > 0 {
		t.Errorf("a stack of Holdfast is the %s", sets[0])
	}
}

func TestARAID5IsReadWithAnyOneDiskOutdated(t *testing.T) {
	want := make([]byte, 6*4096)
	rand.NewChaCha8([32]byte{}).Read(want)
	var parts [3][]byte
	for stripe, slots := range [][3]int{{0, 1, 2}, {2, 0, 1}, {1, 2, 0}} { // of two chunks and their parity
		a, b, parity := want[stripe*8192:][:4096], want[stripe*8192+4096:][:4096], make([]byte, 4096)
		subtle.XORBytes(parity, a, b)
		for i, chunk := range [][]byte{a, b, parity} {
			parts[slots[i]] = append(parts[slots[i]], chunk...)
		}
	}
	for old := range parts {
		images := [][]byte{image(5, 3, 0, 9, parts[0]), image(5, 3, 1, 9, parts[1]), image(5, 3, 2, 9, parts[2])}
		images[old] = image(5, 3, old, 7, nil)
		a, got := setOf(images...)[0].Arrays[0], make([]byte, len(want)-100)
		if _, err := a.ReadAt(got, 100); err != nil || !bytes.Equal(got, want[100:]) || len(a.Outdated) != 1 {
			t.Errorf("disk %d: %v, %+v", old, err, a)
		}
		if a := setOf(images[old], images[(old+1)%3])[0].Arrays[0]; !strings.Contains(a.Problem, "only 1 of its 3") {
			t.Errorf("%+v", a)
		}
	}
}

func TestARejectedBtrfsOfSynologyIsExplained(t *testing.T) {
	text := explainRejection(Synology, &Volume{FileSystem: "btrfs", Device: "/dev/mapper/x"}, syscall.EIO)
	if !strings.Contains(text, "Synology sets btrfs flags") || !strings.Contains(text, "btrfs restore /dev/mapper/x") {
		t.Error(text)
	}
}

func FuzzSuperblock(f *testing.F) {
	data := physicalVolume(group("vg1", "data", "striped", "pv0"))
	for _, level := range []int{-1, 0, 1, 5, 6, 10} {
		f.Add(image(level, 1, 0, 1, nil)[4096:][:300], data[:1024])
	}
	old := make([]byte, superblockSize)
	binary.LittleEndian.PutUint32(old, mdMagic)
	old[4*7], old[4*10], old[4*996] = 1, 2, 4
	f.Add(old, data[:5000])
	f.Fuzz(func(_ *testing.T, superblock, head []byte) {
		b := image(1, 1, 0, 1, data)
		copy(b[4096:dataOffset], superblock)
		copy(b[memberSize-0x10000:], superblock)
		copy(b[dataOffset:], head)
		setOf(b)
	})
}

func FuzzLVMText(f *testing.F) {
	f.Add(group("vg1", "data", "striped", "pv0"))
	f.Add(strings.Replace(group("vg1", "data", "striped", "pv0"), "stripes = [", `stripe_size = 8 stripes = ["pv0", 1,`, 1))
	f.Fuzz(func(_ *testing.T, text string) {
		pv := bytes.NewReader(physicalVolume(text[:min(len(text), 4096)]))
		findVolumes([]*Array{{}}, func(*Array) io.ReaderAt { return pv })
	})
}
