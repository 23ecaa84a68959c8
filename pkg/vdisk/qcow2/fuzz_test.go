package qcow2

import (
	"bytes"
	"encoding/binary"
	"testing"
)

type file struct{ *bytes.Reader }

func (file) Close() error { return nil }

// small is an image of 1 KiB with clusters of 512 bytes: header, first table, second table, one cluster of data.
func small() []byte {
	data := make([]byte, 5*512)
	be := binary.BigEndian
	copy(data, "QFI\xfb")
	be.PutUint32(data[4:], 2)
	be.PutUint32(data[atClusters:], 9)
	be.PutUint64(data[atSize:], 1024)
	be.PutUint32(data[atL1Size:], 1)
	be.PutUint64(data[atL1:], 512)
	be.PutUint64(data[512:], 1024)
	be.PutUint64(data[1024:], 1536)
	return data
}

func FuzzCheck(f *testing.F) {
	f.Add(small())
	f.Add(small()[:1536])
	version3 := small()
	binary.BigEndian.PutUint32(version3[4:], 3)
	f.Add(version3)
	f.Fuzz(func(t *testing.T, data []byte) {
		d, err := Open(file{bytes.NewReader(data)}, int64(len(data)))
		if err != nil {
			return
		}
		found, err := d.Check(5)
		if len(found) > 5 {
			t.Errorf("%d findings, %v", len(found), err)
		}
	})
}

func TestAClusterBehindTheEndIsFound(t *testing.T) {
	for length, want := range map[int]int{5 * 512: 0, 3 * 512: 1, 2 * 512: 1} {
		d, err := Open(file{bytes.NewReader(small()[:length])}, int64(length))
		if err != nil {
			t.Fatal(err)
		}
		if found, err := d.Check(5); err != nil || len(found) != want {
			t.Errorf("of %d bytes: %q, %v", length, found, err)
		}
	}
}

func TestOpenFindsTheLengthThatItIsNotGiven(t *testing.T) {
	for _, length := range []int{5 * 512, 3*512 + 1, 2 * 512} {
		d, err := Open(file{bytes.NewReader(small()[:length])})
		if err != nil || d.length != int64(length) {
			t.Errorf("a file of %d bytes: %+v, %v", length, d, err)
		}
	}
}
