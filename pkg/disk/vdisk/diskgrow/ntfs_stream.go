package diskgrow

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// ntfsStream is the value of an attribute. It is either stored in the record (resident), or in runs of clusters.
type ntfsStream struct {
	resident []byte
	runs     []ntfsRun
	size     int64 // the initialized bytes
}

// ntfsRun maps a byte range of a stream to the volume. A sparse range has no ntfsRun.
type ntfsRun struct{ at, length, from int64 }

// read returns n bytes of a stream.
func (v *ntfsVolume) read(s ntfsStream, off, n int64) ([]byte, error) {
	if off+n > s.size {
		return nil, damagedNTFS("reference to a record")
	}
	if s.resident != nil {
		return bytes.Clone(s.resident[off : off+n]), nil
	}
	data := make([]byte, n)
	for _, r := range s.runs {
		if from, to := max(off, r.at), min(off+n, r.at+r.length); from < to {
			if err := content.ReadFull(v.disk, data[from-off:to-off], r.from+from-r.at); err != nil {
				return nil, err
			}
		}
	}
	return data, nil
}

func (v *ntfsVolume) record(number uint64) ([]byte, error) {
	record, err := v.read(v.mft, int64(min(number, 1<<40))*v.recordSize, v.recordSize)
	if err == nil && (string(record[:4]) != "FILE" || !applyFixups(record)) {
		return nil, damagedNTFS(fmt.Sprintf("MFT record %d", number))
	}
	return record, err
}

// applyFixups restores the last two bytes of each sector of a block, which NTFS replaces to detect a torn write.
func applyFixups(block []byte) bool {
	at, count := int(le.Uint16(block[4:])), int(le.Uint16(block[6:]))
	if count != len(block)/sectorSize+1 || at+2*count > sectorSize-2 {
		return false
	}
	for n := 1; n < count; n++ {
		end := block[n*sectorSize-2:][:2]
		if !bytes.Equal(end, block[at:][:2]) {
			return false
		}
		copy(end, block[at+2*n:])
	}
	return true
}

// open returns an attribute of a file. A fragmented file lists further records that hold parts of its attributes.
func (v *ntfsVolume) open(number uint64, kind uint32) (ntfsStream, error) {
	base, err := v.record(number)
	if err != nil {
		return ntfsStream{}, err
	}
	records, seen := [][]byte{base}, []uint64{number}
	stream, err := v.collect(records, attrList)
	if err != nil || stream.size > maxNTFSList {
		return ntfsStream{}, damagedNTFS("attribute list")
	}
	list, err := v.read(stream, 0, stream.size)
	if err != nil {
		return ntfsStream{}, err
	}
	for len(list) >= 0x1a {
		length, other := int(le.Uint16(list[4:])), le.Uint64(list[0x10:])&recordMask
		if length < 0x1a || length > len(list) {
			return ntfsStream{}, damagedNTFS("attribute list")
		}
		if le.Uint32(list) == kind && !slices.Contains(seen, other) {
			record, err := v.record(other)
			if err != nil {
				return ntfsStream{}, err
			}
			records, seen = append(records, record), append(seen, other)
		}
		list = list[length:]
	}
	return v.collect(records, kind)
}

// collect joins the parts of an attribute. It ignores named data streams. A missing attribute is empty.
func (v *ntfsVolume) collect(records [][]byte, kind uint32) (s ntfsStream, err error) {
	for _, record := range records {
		rest := record[min(int(le.Uint16(record[0x14:])), len(record)):]
		for len(rest) >= 0x18 && le.Uint32(rest) != attrEnd {
			length := int64(le.Uint32(rest[4:]))
			if length < 0x18 || length > int64(len(rest)) {
				return s, damagedNTFS("attribute")
			}
			if le.Uint32(rest) == kind && (kind != attrData || rest[9] == 0) {
				if err := v.addPart(&s, rest[:length]); err != nil {
					return s, err
				}
			}
			rest = rest[length:]
		}
	}
	return s, nil
}

func (v *ntfsVolume) addPart(s *ntfsStream, attribute []byte) error {
	if attribute[8] == 0 {
		length, at := int64(le.Uint32(attribute[0x10:])), int64(le.Uint16(attribute[0x14:]))
		if at+length > int64(len(attribute)) {
			return damagedNTFS("attribute")
		}
		s.resident, s.size = attribute[at:at+length], length
		return nil
	}
	limit := 1 << 60 / v.cluster
	if len(attribute) < 0x40 || s.resident != nil || le.Uint64(attribute[0x10:]) > uint64(limit) {
		return damagedNTFS("attribute")
	}
	at, from := int64(le.Uint64(attribute[0x10:])), int64(0)
	if at == 0 {
		s.size = int64(min(le.Uint64(attribute[0x38:]), 1<<60))
	}
	for list := attribute[min(int(le.Uint16(attribute[0x20:])), len(attribute)):]; len(list) > 0 && list[0] != 0; {
		lengthBytes, stepBytes := int(list[0]&15), int(list[0]>>4)
		if lengthBytes > 7 || stepBytes > 7 || 1+lengthBytes+stepBytes > len(list) {
			return damagedNTFS("run list")
		}
		length := signed(list[1:][:lengthBytes])
		if from += signed(list[1+lengthBytes:][:stepBytes]); length <= 0 || at+length > limit || from < 0 || from > limit {
			return damagedNTFS("run list")
		}
		if stepBytes > 0 {
			s.runs = append(s.runs, ntfsRun{at * v.cluster, length * v.cluster, from * v.cluster})
		}
		at, list = at+length, list[1+lengthBytes+stepBytes:]
	}
	return nil
}

// signed decodes a little-endian number in two's complement.
func signed(b []byte) (n int64) {
	if len(b) > 0 && b[len(b)-1] >= 0x80 {
		n = -1
	}
	for _, digit := range slices.Backward(b) {
		n = n<<8 | int64(digit)
	}
	return n
}
