package stacksteps

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/sfdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// ofMirror creates a member of a two-way mirror whose superblock (linux/raid/md_p.h) lists the given roles. 0xffff means no role.
func ofMirror(t *testing.T, array string, number uint32, events uint64, places ...uint16) string {
	t.Helper()
	buf := make([]byte, 8192)
	sb := buf[4096:]
	binary.LittleEndian.PutUint32(sb, 0xa92b4efc)
	if _, err := hex.Decode(sb[16:], []byte(strings.ReplaceAll(array, "-", ""))); err != nil {
		t.Fatal(err)
	}
	binary.LittleEndian.PutUint32(sb[160:], number)
	binary.LittleEndian.PutUint64(sb[200:], events)
	binary.LittleEndian.PutUint32(sb[220:], uint32(len(places)))
	for i, place := range places {
		binary.LittleEndian.PutUint16(sb[256+2*i:], place)
	}
	return file(t, buf)
}

func file(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "member")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// signed is a fake wipefs that reports the given signature.
type signed string

func (s signed) Run(context.Context, command.Cmd) (command.Result, error) {
	return command.Result{Stdout: []byte(s)}, nil
}

func TestAMemberReturnsUnlessItHasDataOfItsOwn(t *testing.T) {
	const gone = 0xffff
	for name, c := range map[string]struct {
		path    string
		found   signed
		returns bool
	}{
		"it was away":                               {ofMirror(t, uuid, 1, 10, 0, 1), "", true},
		"it ran alone for longer":                   {ofMirror(t, uuid, 1, 50, gone, 1), "", false},
		"it ran alone for a while":                  {ofMirror(t, uuid, 1, 15, gone, 1), "", false},
		"it is newer":                               {ofMirror(t, uuid, 1, 50, 0, 1), "", false},
		"its superblock was wiped, and it is blank": {file(t, make([]byte, 8192)), "", true},
		"somebody has made a file system on it":     {file(t, make([]byte, 8192)), `{"signatures":[{"type":"ext4"}]}`, false},
		"it is of another array": {ofMirror(t, "99999999-2222-3333-4444-555555555555", 1, 10, 0, 1),
			`{"signatures":[{"type":"linux_raid_member"}]}`, false},
	} {
		m := &Machine{MD: md.Tool{}, GPT: sfdisk.Tool{Run: c.found}}
		runs := ofMirror(t, uuid, 0, 30, 0, gone)
		err := m.checkMayRejoin(t.Context(), stack.Array{Name: "hf-media-1", UUID: uuid}, []string{runs},
			stack.Partition{Disk: "D2", UUID: uuid}, c.path)
		if (err == nil) != c.returns ||
			err != nil && (!errors.Is(err, fault.Precondition) ||
				!strings.Contains(err.Error(), "holdfast disks wipe "+string(storage.PartitionDisk(uuid)))) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
