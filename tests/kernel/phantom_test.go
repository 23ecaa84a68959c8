package kernel_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"testing"
)

// The kernel mistakes a disk's first sector for an Acorn PowerTec partition table if the last byte is the sum of the other bytes plus 0x2a
// (block/partitions/acorn.c, valid_ptec_sector). One BlueStore label in 256 matches by chance, depending on its timestamp.
const (
	powerTecSeed = 0x2a
	sectorSize   = 512
)

// labelTime is the byte sequence that precedes the creation time in a Ceph 16 label. The time itself is 27 bytes of text.
var labelTime = []byte("created_at\x1b\x00\x00\x00")

// setPowerTec changes the time in an image's BlueStore label and updates the label's checksum. The boolean argument selects whether the
// kernel will mistake the changed label for a partition table.
func setPowerTec(t *testing.T, path string, table bool) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	label := make([]byte, 4096)
	if _, err := f.ReadAt(label, 0); err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(label[:sectorSize], labelTime)
	if at < 0 {
		t.Fatalf("%s: its label does not say when it was made", path)
	}
	fraction := label[at+len(labelTime)+20:][:6] // the microseconds
	copy(fraction, "000000")
	lacking := label[sectorSize-1] - powerTec(label)
	switch {
	case !table && lacking == 0:
		fraction[0]++
	case table:
		for i := range fraction {
			more := min(lacking, '~'-'0')
			fraction[i] += more
			lacking -= more
		}
	}
	sealLabel(label)
	if _, err := f.WriteAt(label, 0); err != nil {
		t.Fatal(err)
	}
}

func powerTec(sector []byte) byte {
	sum := byte(powerTecSeed)
	for _, b := range sector[:sectorSize-1] {
		sum += b
	}
	return sum
}

// sealLabel writes a label's CRC-32C at the end of the label. The layout of bluestore_bdev_label_t is 60 bytes of text, two version bytes,
// the payload length, the payload and the checksum.
func sealLabel(label []byte) {
	end := 66 + binary.LittleEndian.Uint32(label[62:])
	sum := ^crc32.Checksum(label[:end], crc32.MakeTable(crc32.Castagnoli))
	binary.LittleEndian.PutUint32(label[end:], sum)
}
