package signature_test

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// group returns a physical volume from LVM 2.03.16 with two logical volumes. The second holds an ext4 file system with a 3 MB file.
func group(t testing.TB) []byte {
	t.Helper()
	f, err := os.Open("testdata/volume-group.img.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// member wraps data as an md array member (linux/raid/md_p.h, struct mdp_superblock_1), as found in a NAS.
func member(level uint32, data []byte) []byte {
	const head = 1 << 20
	disk := make([]byte, head, head+len(data))
	sb, le := disk[4096:], binary.LittleEndian
	le.PutUint32(sb, 0xa92b4efc)
	le.PutUint32(sb[4:], 1)
	copy(sb[32:], "DiskStation:2")
	le.PutUint32(sb[72:], level)
	le.PutUint32(sb[92:], 2)
	le.PutUint64(sb[128:], head>>9)
	le.PutUint64(sb[136:], uint64(len(data))>>9)
	return append(disk, data...)
}

func TestWhatLiesInAPartitionIsNamedThroughAllLayers(t *testing.T) {
	volumes := []string{`lvm2 "vg1"`, `volume "syno_vg_reserved_area"`, `volume "volume_1"`, `ext4 "photos"`}
	data := group(t)
	for name, c := range map[string]struct {
		disk []byte
		want []string
	}{
		"nothing":                            {make([]byte, 4<<20), nil},
		"a volume group":                     {data, volumes},
		"an array with a volume group":       {member(1, data), append([]string{`md "DiskStation:2"`}, volumes...)},
		"the first disk of a RAID5":          {member(5, data), append([]string{`md "DiskStation:2"`}, volumes...)},
		"another disk of a RAID5":            {member(5, bytes.Repeat([]byte("middle of a photo"), 60000)), []string{`md "DiskStation:2"`}},
		"an array whose data lie nowhere":    {member(1, nil), []string{`md "DiskStation:2"`}},
		"a volume group with a torn listing": {append(bytes.Clone(data[:4096]), make([]byte, 4<<20)...), []string{`lvm2 ""`}},
	} {
		var got []string
		var used storage.Bytes
		for _, one := range signature.Inside(bytes.NewReader(c.disk), int64(len(c.disk))) {
			got, used = append(got, one.Kind+` "`+one.Label+`"`), max(used, one.Used)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		if len(c.want) > 3 && (used < 3_000_000 || used > 6_000_000) {
			t.Errorf("%s: %s are in use", name, used)
		}
	}
}

func FuzzInside(f *testing.F) {
	f.Add(group(f)[:16<<10])
	f.Fuzz(func(_ *testing.T, data []byte) { signature.Inside(bytes.NewReader(data), int64(len(data))) })
}
