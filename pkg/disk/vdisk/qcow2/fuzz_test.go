package qcow2

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/zstd"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdisktest"
)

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
		d, err := Open(blob.Dense(bytes.NewReader(data), int64(len(data))))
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
		d, err := Open(blob.Dense(bytes.NewReader(small()[:length]), int64(length)))
		if err != nil {
			t.Fatal(err)
		}
		if found, err := d.Check(5); err != nil || len(found) != want {
			t.Errorf("of %d bytes: %q, %v", length, found, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(small())
	plain := bytes.Repeat([]byte("data"), 128)
	var deflated bytes.Buffer
	w, _ := flate.NewWriter(&deflated, 1)
	w.Write(plain)
	w.Close()
	encoder, _ := zstd.NewWriter(nil)
	for method, packed := range [][]byte{deflated.Bytes(), encoder.EncodeAll(plain, nil)} {
		data, be := small(), binary.BigEndian
		be.PutUint32(data[atVersion:], 3)
		be.PutUint32(data[atHeaderLength:], 112)
		be.PutUint64(data[1024:], compressed|1536)
		data[atCompression] = byte(method)
		copy(data[1536:], packed)
		f.Add(data)
	}
	subclustered := make([]byte, 3<<14+512)
	copy(subclustered, small()[:512])
	for at, value := range map[int]uint64{
		0: 0x514649fb<<32 | 3, 16: 14, atL1: 1 << 14, atFeatures: featureSubclusters, atRefcountOrder: headerSize3,
		1 << 14: 2 << 14, 2 << 14: 3 << 14, 2<<14 + 8: 2<<32 | 1,
	} {
		binary.BigEndian.PutUint64(subclustered[at:], value)
	}
	f.Add(subclustered)
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := Open(blob.Dense(bytes.NewReader(data), int64(len(data)))); err == nil {
			d.Check(3)
			if n := d.MissingBytes(); n < 0 || n >= d.cluster() {
				t.Errorf("%d bytes are missing from a cluster of %d", n, d.cluster())
			}
			vdisktest.Walk(d)
		}
	})
}
