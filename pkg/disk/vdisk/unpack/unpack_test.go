package unpack

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdisktest"
)

func dense(data []byte) content.Disk { return blob.Dense(bytes.NewReader(data), int64(len(data))) }

func compressed(plain []byte) (all [][]byte) {
	var buffers [3]bytes.Buffer
	x, _ := xz.WriterConfig{DictCap: 4096}.NewWriter(&buffers[1])
	z, _ := zstd.NewWriter(&buffers[2])
	for n, w := range []io.WriteCloser{gzip.NewWriter(&buffers[0]), x, z} {
		w.Write(plain)
		w.Close()
		all = append(all, buffers[n].Bytes())
	}
	return all
}

func TestUnpackingIsCompleteOrRefused(t *testing.T) {
	plain := bytes.Repeat([]byte("data"), 1000)
	for _, packed := range compressed(plain) {
		c, method := Config{Dir: t.TempDir()}, Method(packed)
		d, err := c.Decompress(dense(bytes.Repeat(packed, 2)), method)
		if err != nil || d.Size() != 2*int64(len(plain)) {
			t.Fatalf("two %s streams: %v", method, err)
		}
		if left, _ := os.ReadDir(c.Dir); len(left) > 0 {
			t.Errorf("%s: a kill would leave %v", method, left)
		}
		d.Close()
		for length := 8; length < len(packed); length++ {
			if _, err := c.Decompress(dense(packed[:length]), method); !errors.Is(err, fault.Invalid) {
				t.Errorf("%d of %d bytes of %s: %v", length, len(packed), method, err)
			}
		}
		c.Limit = int64(len(plain)) - 1
		if _, err := c.Decompress(dense(packed), method); !errors.Is(err, fault.Range) {
			t.Errorf("%s beyond the limit: %v", method, err)
		}
	}
}

func FuzzDecompress(f *testing.F) {
	for _, packed := range compressed(bytes.Repeat([]byte("data"), 1000)) {
		f.Add(packed)
	}
	c := Config{Dir: f.TempDir(), Limit: 1 << 20}
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := c.Decompress(dense(data), Method(data)); err == nil {
			d.Close()
		}
	})
}

func FuzzArchive(f *testing.F) {
	var seed bytes.Buffer
	w := tar.NewWriter(&seed)
	for _, name := range []string{"../a.vmdk", "b.vmdk.000000000", "b.vmdk.000000001"} {
		w.WriteHeader(&tar.Header{Name: name, Size: 4})
		w.Write([]byte("data"))
	}
	w.Close()
	f.Add(seed.Bytes())
	c := Config{Dir: f.TempDir(), Limit: 1 << 20}
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := c.OpenArchive(dense(data))
		if err != nil {
			return
		}
		for _, name := range a.Names() {
			if d, err := a.Open(name); err == nil {
				vdisktest.Walk(d)
				d.Close()
			}
		}
	})
}
