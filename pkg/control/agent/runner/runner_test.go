package runner_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

// noVolumes puts a fake lvm that finds no volumes into PATH.
func noVolumes(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	if err := executable.Write(filepath.Join(dir, "lvm"), []byte("#!/bin/sh\necho '{\"report\":[{\"lv\":[]}]}'\n")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestAStackWhoseDisksAreNotThereIsDownOnceItWasMade(t *testing.T) {
	noVolumes(t)
	records := ledger.Of(t.TempDir())
	disks := []layout.Disk{{ID: "D1", Size: 8 * storage.GiB}, {ID: "D2", Size: 8 * storage.GiB}}
	_, p, err := stack.New("media", "6a5f3c2e-0000-4000-8000-000000000001", disks, layout.Policy{Tolerance: 1, Reserve: storage.GiB},
		stack.Volume{FileSystem: "ext4", MountPoint: "/mnt/media"}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	j, err := journal.Create(records.Dir, p)
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	m := &runner.Machine{Ledger: records, Devices: runner.NewDisks(disk.Config{Root: disktest.New(t).Root})}
	if err := errors.Join(j.Append(executor.Record{Event: executor.StepBegun}), m.BringUp(t.Context(), p)); err != nil {
		t.Errorf("its plan has not come to its volume: %v", err)
	}
	if err := j.Append(executor.Record{Event: executor.Completed, Step: len(p.Steps)}); err != nil {
		t.Fatal(err)
	}
	if err := m.BringUp(t.Context(), p); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "reconnect disk D1, D2") {
		t.Errorf("it was made: %v", err)
	}
}
