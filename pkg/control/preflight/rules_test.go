package preflight

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestPackagesAreNamedInOneCommand(t *testing.T) {
	missing := MissingPackages(func(name string) bool {
		return name != "ceph-osd" && name != "qemu-storage-daemon" && name != qemuRBD
	}, true)
	if got, want := installCommand(missing),
		"apt-get install -y --no-install-recommends ceph-osd qemu-block-extra qemu-system-common"; got != want {
		t.Errorf("got %q", got)
	}
}

func TestSpaceIsRefusedBelowTheFloorAndToldAboveIt(t *testing.T) {
	if _, err := CheckSpace("/d", storage.GiB, 3, 4*storage.GiB); !errors.Is(err, fault.Exhausted) {
		t.Errorf("1 GiB free: %v", err)
	}
	if note, err := CheckSpace("/d", 5*storage.GiB, 3, 4*storage.GiB); err != nil || note == "" {
		t.Errorf("5 GiB free: %q, %v", note, err)
	}
	if note, err := CheckSpace("/d", 50*storage.GiB, 3, 4*storage.GiB); err != nil || note != "" {
		t.Errorf("50 GiB free: %q, %v", note, err)
	}
}

func TestCephIsOfAReleaseThatHoldfastRuns(t *testing.T) {
	if _, err := CheckCeph(config.Version{Major: 15}); !errors.Is(err, fault.Precondition) {
		t.Errorf("Ceph 15: %v", err)
	}
	if note, err := CheckCeph(config.Version{Major: 20}); note != "" || err != nil {
		t.Errorf("Ceph 20: %q, %v", note, err)
	}
	if note, err := CheckCeph(config.Version{Major: 21}); !strings.Contains(note, "newer") || err != nil {
		t.Errorf("Ceph 21: %q, %v", note, err)
	}
}
