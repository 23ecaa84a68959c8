package standalone

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestANewClusterAvoidsThePortsOfAStoppedOne(t *testing.T) {
	list, dir := clusterList(filepath.Join(t.TempDir(), "clusters")), t.TempDir()
	stopped, err := newClusterState(Options{DataDir: dir, OSDs: 32})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(stopped.save(dir), list.add(dir), list.add(dir)); err != nil {
		t.Fatal(err)
	}
	first, last := stopped.Mons[0].V2, stopped.Coordinators[0].Port
	for _, size := range []int{1, portBlock, 3 * portBlock} {
		base, err := findPorts(dir, DefaultAddress, size, list.usedBlocks()) // the search starts at the stopped cluster's ports
		if err != nil || base <= last && base+size > first {
			t.Errorf("%d ports from %d, beside a cluster with %d to %d: %v", size, base, first, last, err)
		}
	}

	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	used := list.usedBlocks()
	if links, err := os.ReadDir(string(list)); len(used) > 0 || len(links) > 0 || err != nil {
		t.Errorf("a deleted cluster still has the blocks %v and the links %v: %v", used, links, err)
	}
}
