package stacksteps

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// images are files that stand in for disks.
type images map[plan.DiskID]string

func (i images) Find(_ context.Context, id plan.DiskID) (Device, error) {
	path, exists := i[id]
	if !exists {
		return Device{}, fault.New(fault.NotFound, "disk %s is not there", id)
	}
	return Device{Path: path, Size: 64 << 20}, nil
}

// labelled returns a stack and its labelled disks.
func labelled(t *testing.T, ids ...plan.DiskID) (*Machine, images, stack.Stack) {
	t.Helper()
	disks := images{}
	s := stack.Stack{Name: "media", UUID: uuid, Layout: layout.Layout{Policy: layout.Policy{Tolerance: 1}}}
	for _, id := range ids {
		_, path := newImage(t, "")
		partitioned(t, path)
		disks[id] = path
		s.Disks = append(s.Disks, stack.Disk{ID: id, Size: 64 << 20, GUID: table})
	}
	return New(disks, tools{}, nil), disks, s
}

func says(t *testing.T, path string) stack.Description {
	t.Helper()
	d, guid, err := Described(path)
	if err != nil || guid != table {
		t.Fatalf("table %s, %v", guid, err)
	}
	return d
}

func TestDisksSayWhichStackTheyAreOf(t *testing.T) {
	m, disks, s := labelled(t, "D1", "D2")
	for i, c := range []struct {
		generation int
		serial     uint64
	}{{0, 1}, {0, 1}, {1, 2}, {2, 3}, {2, 3}} {
		s.Generation = c.generation
		if err := m.Describe(t.Context(), stack.Description{Stack: s}, s.Disks); err != nil {
			t.Fatal(err)
		}
		for id, path := range disks {
			if d := says(t, path); d.Serial != c.serial || d.Stack.Generation != c.generation {
				t.Errorf("change %d, disk %s: serial %d, generation %d", i, id, d.Serial, d.Stack.Generation)
			}
		}
	}
	away := disks["D2"]
	delete(disks, "D2")
	s.Generation = 9
	if err := m.Describe(t.Context(), stack.Description{Stack: s}, s.Disks); err != nil || says(t, disks["D1"]).Serial != 4 ||
		says(t, away).Serial != 3 {
		t.Errorf("a disk is away: %v", err)
	}
	disks["D2"] = away
	if err := m.Describe(t.Context(), stack.Description{Stack: s}, s.Disks); err != nil || says(t, away).Serial != 4 {
		t.Errorf("it is back: %v", err)
	}
	f, err := os.Open(away)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	found, err := signature.Probe(f, 64<<20)
	if err != nil || len(found) != 2 || found[1].Kind != "holdfast-stack" || found[1].Label != "media" {
		t.Errorf("it is recognised as %+v, %v", found, err)
	}
}

// A write interrupted by a crash leaves the previous description intact.
func TestADescriptionThatIsTornLeavesTheOneBefore(t *testing.T) {
	m, disks, s := labelled(t, "D1")
	for generation := range 5 {
		s.Generation = generation
		if err := m.Describe(t.Context(), stack.Description{Stack: s}, s.Disks); err != nil {
			t.Fatal(err)
		}
		before := says(t, disks["D1"])
		next, err := m.page(t.Context(), s.Disks[0])
		if err != nil {
			t.Fatal(err)
		}
		after := before
		after.Serial++
		data, err := after.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if err := next.write(data[:200]); err != nil {
			t.Fatal(err)
		}
		if now := says(t, disks["D1"]); !now.Same(before) || now.Serial != before.Serial {
			t.Errorf("generation %d: after a torn write the disk says %+v", generation, now)
		}
	}
}

func TestNothingButTheGapIsWrittenTo(t *testing.T) {
	for name, c := range map[string]struct {
		first string // sector of the first partition
		data  string // foreign data on the disk
		at    int64
		says  string
	}{
		"are available": {"2048", "", 0, ""},
		"a partition begins where fdisk allows it":  {"64", "", 0, "first partition spans bytes 17408 to 32768"},
		"a partition begins a little too early":     {"1912", "", 0, "spans bytes"},
		"somebody's data lie at the start of it":    {"2048", "stage 1.5 of a boot loader", 64 << 10, "unrecognized data"},
		"somebody's data lie at the end of a place": {"2048", "x", 512<<10 - 1, ""}, // the other slot is free
	} {
		m, disks, s := labelled(t, "D1")
		path := disks["D1"]
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		if c.first != "2048" {
			relabel(t, path, c.first)
		}
		if c.data != "" {
			for _, at := range []int64{c.at, c.at + int64(stack.DescriptionRoom)} {
				if _, err := f.WriteAt([]byte(c.data), at); err != nil {
					t.Fatal(err)
				}
				if c.says == "" {
					break
				}
			}
		}
		f.Close()
		before, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		err = m.Describe(t.Context(), stack.Description{Stack: s}, s.Disks)
		if (err == nil) != (c.says == "") ||
			err != nil && (!strings.Contains(err.Error(), c.says) || !strings.Contains(err.Error(), "description to disk D1")) {
			t.Errorf("%s: %v", name, err)
		}
		after, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		from, to := int(stack.DescriptionAt), int(stack.DescriptionAt+2*stack.DescriptionRoom)
		if !bytes.Equal(before[:from], after[:from]) || !bytes.Equal(before[to:], after[to:]) || c.says != "" && !bytes.Equal(before, after) ||
			storage.Bytes(to) > stack.Edge {
			t.Errorf("%s: something else was written to", name)
		}
		if c.data != "" && !bytes.Contains(after, []byte(c.data)) {
			t.Errorf("%s: the data are gone", name)
		}
	}
}

func TestAForeignDiskIsNotDescribed(t *testing.T) {
	m, disks, s := labelled(t, "D1")
	s.Disks[0].GUID = "1f54f8ce-989e-8f4c-93df-cf6d4022b9a5"
	if err := m.Describe(t.Context(), stack.Description{Stack: s}, s.Disks); err != nil {
		t.Error(err)
	}
	if _, _, err := Described(disks["D1"]); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "hf-x-1") {
		t.Errorf("its partition has the name of a stack's: %v", err)
	}
	_, blank := newImage(t, "")
	if _, _, err := Described(blank); !errors.Is(err, fault.NotFound) {
		t.Errorf("a blank disk: %v", err)
	}
}
