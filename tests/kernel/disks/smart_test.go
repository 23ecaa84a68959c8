//go:build umlguest

package disks

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

// TestHealthOfARealSCSIDevice runs the real smartctl on a LUN, which only reports that it is healthy.
func TestHealthOfARealSCSIDevice(t *testing.T) {
	l := newLab(t, 4)
	d := l.add(spec{})
	h, err := smart.Read(t.Context(), command.System{}, d.path())
	if err != nil || h.Protocol != "SCSI" || h.State != smart.Good {
		t.Errorf("got %+v, %v", h, err)
	}
	l.withdraw(d)
}
