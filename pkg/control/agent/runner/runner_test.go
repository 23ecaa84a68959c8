package runner_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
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

// doneStep has already taken effect.
type doneStep struct{}

func (doneStep) Check(context.Context) (executor.State, error) { return executor.Done, nil }
func (doneStep) Do(context.Context) error                      { return nil }
func (doneStep) Verify(context.Context) error                  { return nil }

func TestANodeContinuesOnlyAfterTheCoordinatorsStep(t *testing.T) {
	own := plan.Step{Kind: "own", Executor: "node"}
	p, err := expansion.Extend(plan.Plan{Subject: "osd 1", Steps: []plan.Step{own, own}}, 1, expansion.Consent{}, pools.Outlook{})
	records := ledger.Ledger{Dir: t.TempDir(), Fresh: func(plan.Plan) error { return nil }}
	if err := errors.Join(err, records.Approve(p, p.Token())); err != nil {
		t.Fatal(err)
	}
	ran := 0
	m := &runner.Machine{Ledger: records, More: executor.Registry{"own": func(plan.Step, func(executor.Progress)) (executor.Step, error) {
		ran++
		return doneStep{}, nil
	}}}
	for verified, want := range []error{executor.ErrPaused, executor.ErrPaused, nil} {
		err := errors.Join(records.Again(p.ID, time.Now(), verified), m.Run(t.Context(), p.ID, nil))
		if !errors.Is(err, want) || ran != max(1, verified) {
			t.Fatalf("%d steps are verified: %d have run, %v", verified, ran, err)
		}
	}
}
