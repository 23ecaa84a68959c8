package md

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestAKernelWithoutUUIDsInSysfsIsNamed(t *testing.T) {
	tool := Tool{Sys: sysfs(t), Kernel: "4.18.0-553.el8"}
	if _, err := tool.Find("other"); !errors.Is(err, fault.NotFound) {
		t.Errorf("an old kernel with a backport: %v", err)
	}
	if err := os.Remove(filepath.Join(tool.Sys, "block/md127/md/uuid")); err != nil {
		t.Fatal(err)
	}
	_, err := tool.Find(uuid)
	if !errors.Is(err, ErrOldKernel) || errors.Is(err, fault.NotFound) || !strings.Contains(err.Error(), tool.Kernel) {
		t.Errorf("an old kernel: %v", err)
	}
	tool.Kernel = "5.10.0"
	if _, err := tool.Find(uuid); !errors.Is(err, fault.NotFound) {
		t.Errorf("an array that a newer kernel is removing: %v", err)
	}
}

// refusing is an mdadm that always fails.
type refusing struct{}

func (refusing) Run(_ context.Context, cmd command.Cmd) (command.Result, error) {
	return command.Result{}, &command.ExitError{Cmd: cmd.String(), Code: 1}
}

func TestAKernelThatRefusesANewerSuperblockIsNamed(t *testing.T) {
	for _, test := range []struct {
		kernel    string
		blockSize uint32
		run       command.Runner
		old       bool
	}{
		{"6.1.0-40-amd64", 512, refusing{}, true},
		{"6.18.15", 4096, refusing{}, true},
		{"6.18.15", 512, &recorder{}, false}, // with a backport
		{"6.1.0-40-amd64", 0, refusing{}, false},
		{"6.19.0", 512, refusing{}, false},
		{"7.0.1", 512, refusing{}, false},
	} {
		data, member := make([]byte, 2*superblockAt), filepath.Join(t.TempDir(), "member")
		binary.LittleEndian.PutUint32(data[superblockAt:], superblockMagic)
		binary.LittleEndian.PutUint32(data[superblockAt+blockSizeAt:], test.blockSize)
		if err := os.WriteFile(member, data, 0o600); err != nil {
			t.Fatal(err)
		}
		err := Tool{Run: test.run, Kernel: test.kernel}.AssembleWithout(t.Context(), "a", uuid, []string{member})
		if errors.Is(err, ErrOldKernel) != test.old || test.old && !strings.Contains(err.Error(), test.kernel) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
