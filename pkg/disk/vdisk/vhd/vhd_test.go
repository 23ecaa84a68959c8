package vhd

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdisktest"
)

// qemu-img cannot create differencing images, so these follow the specifications. Each has only sectors 1 and 2 of its second block.

func dense(data []byte) content.Disk { return blob.Dense(bytes.NewReader(data), int64(len(data))) }

func wide(text string) []byte { return []byte(strings.Join(strings.Split(text, ""), "\x00") + "\x00") }

func seal(raw []byte, at int) {
	clear(raw[at : at+4])
	var sum uint32
	for _, b := range raw {
		sum += uint32(b)
	}
	binary.BigEndian.PutUint32(raw[at:], ^sum)
}

// sealed corrects the checksums of a VHD, and appends the footer.
func sealed(data []byte) []byte {
	data = append(slices.Clone(data), make([]byte, max(0, 1536-len(data)))...)
	seal(data[:512], atFooterChecksum)
	seal(data[512:1536], atHeaderChecksum)
	return append(data, data[:512]...)
}

func childVHD() []byte {
	data, be := make([]byte, 2560+4096), binary.BigEndian
	copy(data, cookie)
	copy(data[512:], headerCookie)
	copy(data[512+atParentName+1:], wide("base.vhd"))
	for at, value := range map[int]uint32{
		atHeaderOffset + 4: 512, atCurrentSize + 4: 8192, atDiskType: 4, 512 + atTableOffset + 4: 1536, 512 + atTableEntries: 2,
		512 + atBlockSize: 4096, 1536: unallocated, 1540: 4, 2048: 0b0110 << 28,
	} {
		be.PutUint32(data[at:], value)
	}
	copy(data[2560+512:], "data")
	return data
}

func putGUID(to []byte, id string) {
	raw, _ := hex.DecodeString(strings.ReplaceAll(id, "-", ""))
	slices.Reverse(raw[:4])
	slices.Reverse(raw[4:6])
	slices.Reverse(raw[6:8])
	copy(to, raw)
}

// vhdxParts are the offsets of the structures of childVHDX.
var vhdxParts = []int{tableSize, 3 * tableSize, 5 * tableSize, 6 * tableSize, 7 * tableSize}

func childVHDX() []byte {
	data, le := make([]byte, 3*mib), binary.LittleEndian
	header, regions, metadata := data[vhdxParts[0]:], data[vhdxParts[1]:], data[vhdxParts[2]:]
	items, table := data[vhdxParts[3]:], data[vhdxParts[4]:]
	copy(header, "head")
	header[66] = 1
	copy(regions, "regi\x00\x00\x00\x00\x02")
	for n, id := range []string{regionMetadata, regionTable} {
		putGUID(regions[16+32*n:], id)
		le.PutUint64(regions[32+32*n:], uint64(vhdxParts[2+2*n]))
		le.PutUint32(regions[40+32*n:], 2*tableSize)
	}
	copy(metadata, "metadata\x00\x00\x04")
	for n, id := range []string{itemParameters, itemSize, itemLogicalSector, itemParentLocator} {
		putGUID(metadata[32+32*n:], id)
		le.PutUint64(metadata[48+32*n:], 200<<32|uint64(tableSize+8*n))
		le.PutUint64(items[8*n:], []uint64{2<<32 | mib, 2 * mib, 512, 0}[n])
	}
	locator := items[24:]
	copy(locator[18:], "\x01\x00\x20\x00\x00\x00\x3a\x00\x00\x00\x1a\x00\x10\x00")
	copy(locator[32:], wide("relative_pathbase.vhd"))
	le.PutUint64(table[8:], mib|statePartial)
	le.PutUint64(table[8*4096:], 2*mib|statePresent)
	data[2*mib+256] = 0b0110
	copy(data[mib+512:], "data")
	return data
}

func sealVHDX(data []byte) content.Disk {
	for _, raw := range [][]byte{data[vhdxParts[0]:][:page], data[vhdxParts[1]:][:tableSize]} {
		clear(raw[4:8])
		binary.LittleEndian.PutUint32(raw[4:], crc32.Checksum(raw, crc32.MakeTable(crc32.Castagnoli)))
	}
	return dense(data)
}

func TestADifferencingImageHasOnlyTheSectorsOfItsBitmap(t *testing.T) {
	old, oldErr := OpenVHD(dense(sealed(childVHD())))
	newer, newErr := OpenVHDX(sealVHDX(childVHDX()))
	if err := errors.Join(oldErr, newErr); err != nil {
		t.Fatal(err)
	}
	for _, d := range []*Disk{old, newer} {
		var spans []content.Span
		err := content.Each(d, func(s content.Span) error { spans = append(spans, s); return nil })
		want, got := content.Span{Offset: d.blockSize + 512, Length: 1024}, make([]byte, 4)
		_, readErr := d.ReadAt(got, want.Offset)
		damage, checkErr := d.Check(3)
		if err := errors.Join(err, readErr, checkErr); err != nil || len(spans) != 3 || spans[1] != want || spans[2].Kind != content.Hole ||
			string(got) != "data" || d.Parent.Path != "base.vhd" || len(damage) > 0 {
			t.Errorf("%v, %q, %+v, %q, %v", spans, got, d.Parent, damage, err)
		}
	}
}

func TestAVHDXWhoseLogHasEntriesIsRefused(t *testing.T) {
	data := childVHDX()
	header, log := data[vhdxParts[0]:], data[9*tableSize:]
	header[48] = 7
	binary.LittleEndian.PutUint32(header[68:], tableSize)
	binary.LittleEndian.PutUint64(header[72:], 9*tableSize)
	copy(log[page:], "loge")
	if _, err := OpenVHDX(sealVHDX(data)); err != nil {
		t.Errorf("with an entry of an older log: %v", err)
	}
	log[page+32] = 7
	if _, err := OpenVHDX(sealVHDX(data)); !errors.Is(err, fault.Precondition) {
		t.Errorf("with an entry: %v", err)
	}
}

func FuzzVHD(f *testing.F) {
	f.Add(childVHD())
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := OpenVHD(dense(sealed(data))); err == nil {
			d.Check(3)
			vdisktest.Walk(d)
		}
	})
}

// The input is the start of each structure, because a whole VHDX is too large to mutate.
func FuzzVHDX(f *testing.F) {
	const part = 192
	image := childVHDX()
	var seed []byte
	for _, at := range vhdxParts {
		seed = append(seed, image[at:at+part]...)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		data = append(slices.Clone(data), make([]byte, len(seed))...)
		for n, at := range vhdxParts {
			copy(image[at:at+part], data[n*part:])
		}
		if d, err := OpenVHDX(sealVHDX(image)); err == nil {
			d.Check(3)
			vdisktest.Walk(d)
		}
	})
}
