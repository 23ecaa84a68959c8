package services

import (
	"encoding/binary"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

func TestDiskThatShrankOrReadsAsZerosIsDead(t *testing.T) {
	zeros := make([]byte, signature.LabelSize)
	label := slices.Concat([]byte("bluestore block device\n"), zeros[:37+2], []byte{40, 0, 0, 0}, zeros[:16],
		binary.LittleEndian.AppendUint64(nil, uint64(3*storage.GiB)), zeros[:100])
	for _, test := range []struct {
		head     diskHead
		labelled bool
		want     string
	}{
		{diskHead{block: label, size: 3 * storage.GiB}, true, ""},
		{diskHead{block: label, size: 2 * storage.GiB}, true, "has shrunk from 3 GiB to 2 GiB"},
		{diskHead{block: zeros, size: 3 * storage.GiB}, true, "has only zeros where the OSD's label was"},
		{diskHead{block: zeros, size: 3 * storage.GiB}, false, ""}, // the OSD is on a partition
		{diskHead{err: unix.EIO}, false, "cannot be read (input/output error)"},
		{diskHead{err: unix.EBUSY}, true, ""},
	} {
		if got := test.head.fault(test.labelled); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
