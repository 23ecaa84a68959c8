//go:build linux

package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestProposedCommandsOfAnotherMachineGetItsName(t *testing.T) {
	err := remoteError{fault.New(fault.Busy, "run `holdfast disks wipe D1`, `holdfast status` or `holdfast osd remove 3`"), "m2"}
	want := "run `holdfast disks wipe --node m2 D1`, `holdfast status` or `holdfast osd remove --node m2 3`"
	if err.Error() != want || !errors.Is(err, fault.Busy) {
		t.Errorf("the error is %q, want %q with its class", err, want)
	}
}

func TestNodeNeverFallsBackToThisMachine(t *testing.T) {
	for _, line := range []string{"disks list", "disks wipe D1", "osd list", "osd remove 1"} {
		for flag, want := range map[string]string{"--node=": "--node is empty", "--node=m2": "cluster"} {
			if out, err := runLine(t, line+" "+flag+" --data-dir "+t.TempDir()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s %s: %v\n%s", line, flag, err, out)
			}
		}
	}
}
