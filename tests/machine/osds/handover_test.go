package osds

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// TestOSDsThatUpMadeAreRemovedAndReplaced moves a cluster from the files that `holdfast up` created to disks. The supervisor must not
// restart a removed OSD, or report it missing at the next `up`.
func TestOSDsThatUpMadeAreRemovedAndReplaced(t *testing.T) {
	b := newBench(t)
	data := b.write(t)
	first, second, third := b.disk("first", 4*gib), b.disk("second", 4*gib), b.disk("third", 4*gib)
	b.agent(t)
	if out, err := b.tryHoldfast(t, "osd", "remove", "0"); err == nil || !strings.Contains(out, "First create an OSD on another disk") {
		t.Fatalf("the data would have no place: %v %s", err, out)
	}
	t.Cleanup(func() { // by then, the agent manages the OSDs with these ids
		for id := range 2 {
			_ = b.daemons().Stop(context.Background(), id)
		}
	})
	b.holdfast(t, "osd", "prepare", string(first), "--yes")
	b.dies(t, 0)
	b.holdfast(t, "osd", "remove", "0", "--yes")
	if _, err := os.Stat(b.paths().Data(config.OSDRef(0))); !os.IsNotExist(err) {
		t.Errorf("its store is there still: %v", err)
	}
	b.holdfast(t, "osd", "prepare", string(second), "--yes") // the new OSD gets the freed id
	for _, id := range []int{0, 2, 3} {                      // busy OSDs are briefly marked down, and osd.1 is needed in the meantime
		b.becomes(t, id, "up")
	}
	b.holdfast(t, "osd", "replace", "1", string(third), "--yes")
	b.healthy(t)

	b.holdfast(t, "down")
	b.holdfast(t, "up")
	for _, id := range []int{0, 1, 3} { // the supervisor itself starts osd.2
		b.awaitUp(t, id)
	}
	b.healthy(t)
	b.read(t, data)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Second) {
		out := b.holdfast(t, "status")
		if strings.Contains(out, "HEALTH_OK") {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(out)
		}
	}
}

// dies removes the block device of a running OSD, as a disk failure would.
func (b *bench) dies(t *testing.T, id int) {
	t.Helper()
	if err := os.Remove(filepath.Join(b.paths().Data(config.OSDRef(id)), "block")); err != nil {
		t.Fatal(err)
	}
	if err := b.daemons().Stop(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	b.becomes(t, id, "down")
}

// becomes waits until the OSD map shows an OSD in the given state.
func (b *bench) becomes(t *testing.T, id int, state string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		n, ok := b.tree(t, id)
		if ok && n.Status == state {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the cluster calls osd.%d %q, not %s", id, n.Status, state)
		}
	}
}
