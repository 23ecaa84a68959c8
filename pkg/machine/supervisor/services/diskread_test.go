package services

import (
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"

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

func TestDeadDiskStaysDeadWithoutAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dead = "cannot be read (input/output error)"
		var w diskWatch
		for _, test := range []struct {
			name       string
			head       *diskHead
			last, want string
		}{
			{"a dead disk hangs", nil, dead, dead},
			{"a dead disk is busy", &diskHead{err: unix.EBUSY}, dead, dead},
			{"a dead disk has recovered", &diskHead{block: []byte{1}}, dead, ""},
			{"another disk spins up", nil, "", ""},
		} {
			read := make(chan diskHead, 1)
			if test.head != nil {
				read <- *test.head
			}
			w.reading.Store("/dev/sdx", read)
			if got := w.readFault(t.Context(), "/dev/sdx", true, test.last); got != test.want {
				t.Errorf("%s: got %q", test.name, got)
			}
		}
	})
}
