package plancmd

import (
	"errors"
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
