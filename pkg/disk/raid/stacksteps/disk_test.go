package stacksteps

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const table = "d12beaa8-e416-8343-9ccf-cf3c9b29b56b"

// image is a file that stands in for a disk.
type image string

func (i image) Find(context.Context, plan.DiskID) (Device, error) {
	return Device{Path: string(i), Size: 64 << 20}, nil
}

// tools runs this machine's real programs, except for a program that does not accept a file as a disk.
type tools struct{ command.System }

func (t tools) Run(ctx context.Context, cmd command.Cmd) (command.Result, error) {
	if cmd.Name == "blockdev" {
		return command.Result{Stdout: []byte("512\n")}, nil
	}
	return t.System.Run(ctx, cmd)
}

// newImage returns a machine with one disk that starts with head.
func newImage(t *testing.T, head string) (*Machine, string) {
	t.Helper()
	tier.NeedPrograms(t, "sfdisk", "wipefs", "partx")
	path := filepath.Join(t.TempDir(), "disk")
	if err := errors.Join(os.WriteFile(path, []byte(head), 0o600), os.Truncate(path, 64<<20)); err != nil {
		t.Fatal(err)
	}
	return New(image(path), tools{}, nil), path
}

// partitioned writes the stack's table with one partition.
func partitioned(t *testing.T, path string) {
	t.Helper()
	relabel(t, path, "2048")
	if err := os.WriteFile(path+"1", make([]byte, 10<<20), 0o600); err != nil { // the partition's path according to sfdisk
		t.Fatal(err)
	}
}

// relabel writes a table whose partition starts at the given sector.
func relabel(t *testing.T, path, first string) {
	t.Helper()
	cmd := exec.Command("sfdisk", "--quiet", path)
	cmd.Stdin = strings.NewReader("label: gpt\nlabel-id: " + table + "\nfirst-lba: " + first + "\nstart=" + first +
		", size=20480, name=\"hf-x-1\"\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func TestOnlyABlankDiskIsLabelled(t *testing.T) {
	own := stack.Disk{ID: "D1", Size: 64 << 20, GUID: table}
	m, _ := newImage(t, "")
	if state, err := (&label{m, own}).Check(t.Context()); err != nil || state != executor.Todo {
		t.Errorf("a blank disk: %v, %v", state, err)
	}
	m, _ = newImage(t, "rows of a database that has the whole disk")
	if _, err := (&label{m, own}).Check(t.Context()); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "holdfast disks list") {
		t.Errorf("unknown data: %v", err)
	}
	m, path := newImage(t, "")
	partitioned(t, path)
	if state, err := (&label{m, own}).Check(t.Context()); err != nil || state != executor.Done {
		t.Errorf("a plan that goes on: %v, %v", state, err)
	}
}

// wipefs erases a partition table's magic numbers from a disk, but erases nothing from a file. In both cases the step must blank the rest.
func TestADiskThatLeftIsBlank(t *testing.T) {
	m, path := newImage(t, "")
	partitioned(t, path)
	leaving := &release{m, stack.Disk{ID: "D1", Size: 64 << 20, GUID: table}}
	if err := errors.Join(leaving.Do(t.Context()), leaving.Verify(t.Context())); err != nil {
		t.Fatal(err)
	}
	next := stack.Disk{ID: "D1", Size: 64 << 20, GUID: "1f54f8ce-989e-8f4c-93df-cf6d4022b9a5"}
	if state, err := (&label{m, next}).Check(t.Context()); err != nil || state != executor.Todo {
		t.Errorf("another stack cannot have it: %v, %v", state, err)
	}
}

func TestAPartitionThatAnAbandonedPlanLeftIsReplaced(t *testing.T) {
	m, path := newImage(t, "")
	partitioned(t, path)
	want := stack.Partition{
		Disk: "D1", UUID: "7a3b3a3e-3c1f-4f3a-9d6a-0b5f6f1c2d3e", Name: "hf-x-1", Number: 1, Start: 1 << 20, Size: 16 << 20,
	}
	step := &partition{m, stack.PartitionArgs{Partition: want, GUID: table}}
	if err := os.WriteFile(path+"1", append([]byte("rows of a database"), make([]byte, 10<<20)...), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := step.Check(t.Context()); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "partition 1 of disk D1") {
		t.Errorf("one with data: %v", err)
	}
	if err := os.WriteFile(path+"1", make([]byte, 10<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if state, err := step.Check(t.Context()); err != nil || state != executor.Todo {
		t.Errorf("a blank one: %v, %v", state, err)
	}
	if err := step.Do(t.Context()); err != nil {
		t.Fatal(err)
	}
	if found, err := m.GPT.Read(t.Context(), path); err != nil || len(found.Partitions) != 1 || found.Partitions[0].UUID != want.UUID ||
		found.Partitions[0].Size != want.Size {
		t.Errorf("the table is %+v, %v", found, err)
	}
}
