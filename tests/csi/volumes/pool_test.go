package volumes

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
)

// The services connected before the pool existed, so their connections have no caps for it.
func TestAPoolOfHoldfastsOwnCommandHoldsVolumes(t *testing.T) {
	b := newBed(t)
	kept := b.volume(t, "--size", "16MiB") // the controller has a connection
	const pool = "made-for-volumes"
	t.Cleanup(func() { b.dropPool(t, pool) })
	if out, err := exec.Command(b.program, "--data-dir", b.Dir, "pool", "create", pool, "--bytes", "1GB", "--yes").
		CombinedOutput(); err != nil {
		t.Fatalf("make a pool: %v\n%s", err, out)
	}
	v := b.volume(t, "--size", "16MiB", "--parameter", "pool="+pool)
	write(t, b.mount(t, v)+"/file", []byte("content"))
	for _, listed := range read[[]csiclient.Volume](t, b, "list") {
		if (listed.ID == v.ID || listed.ID == kept.ID) && listed.Abnormal {
			t.Errorf("listed: %+v", listed)
		}
	}
}

// Holdfast must not grant volumes access to a pool that an administrator created for another purpose.
func TestAVolumeThatItsPoolRefusesLeavesNothing(t *testing.T) {
	b := newBed(t)
	const pool = "of-others"
	b.Commands(t, "osd pool create "+pool+" 1", "osd pool application enable "+pool+" rbd")
	t.Cleanup(func() { b.dropPool(t, pool) })
	b.refused(t, []string{"profile rbd pool=" + pool}, "create", "refused-volume", "--size", "16MiB", "--parameter", "pool="+pool)
	if list := b.run(t, "list"); strings.Contains(list, "refused-volume") {
		t.Errorf("left:\n%s", list)
	}
}

func (b *bed) dropPool(t *testing.T, pool string) {
	t.Helper()
	b.Tool(t, "ceph", "config", "set", "mon", "mon_allow_pool_delete", "true")
	b.Tool(t, "ceph", "osd", "pool", "delete", pool, pool, "--yes-i-really-really-mean-it")
	b.Tool(t, "ceph", "config", "rm", "mon", "mon_allow_pool_delete")
	_, _ = b.TryTool("ceph", "osd", "crush", "rule", "rm", pool) // only a pool that Holdfast created has such a rule
}
