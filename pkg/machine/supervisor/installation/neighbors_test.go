package installation

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestNewClusterAvoidsThePortsOfAStoppedOne(t *testing.T) {
	list, dir := clusterList(filepath.Join(t.TempDir(), "clusters")), t.TempDir()
	stopped, err := NewClusterState(Options{DataDir: dir, OSDs: 32})
	if err != nil {
		t.Fatal(err)
	}
	unmounted := filepath.Join(t.TempDir(), "unmounted")
	if err := errors.Join(list.add(unmounted, stopped.ports()), list.add(unmounted, stopped.ports())); err != nil {
		t.Fatal(err)
	}
	first, last := stopped.Mons[0].V2, stopped.Coordinators[0].Port
	for _, size := range []int{1, PortBlock, 3 * PortBlock} {
		base, err := list.findPorts(dir, DefaultAddress, size) // the search starts at the stopped cluster's ports
		if err != nil || base <= last && base+size > first {
			t.Errorf("%d ports from %d, beside a cluster with %d to %d: %v", size, base, first, last, err)
		}
	}
}

func TestClusterReleasesOnlyItsOwnPorts(t *testing.T) {
	list := clusterList(t.TempDir())
	if err := errors.Join(list.add("/a", []int{100, 250}), list.add("/b", []int{299, 300}), list.add("/a", []int{250, 400})); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string][]int{"/a": {200, 300}, "/b": {200, 400}, "/new": {200, 300, 400}} {
		if got := slices.Sorted(maps.Keys(list.UsedBlocks(dir))); !slices.Equal(got, want) {
			t.Errorf("%s avoids %v, want %v", dir, got, want)
		}
	}
	list.Remove("/a")
	if got := slices.Sorted(maps.Keys(list.UsedBlocks("/new"))); !slices.Equal(got, []int{200, 300}) {
		t.Errorf("after /a was removed, these blocks are used: %v", got)
	}
}

func TestPortsOfAMissingClusterAreReusedWhenNoOthersAreLeft(t *testing.T) {
	all := (&State{PortLow: portsFrom, PortHigh: portsTo}).ports()
	for owner, want := range map[string]error{t.TempDir(): fault.Exhausted, filepath.Join(t.TempDir(), "deleted"): nil} {
		list := clusterList(t.TempDir())
		if err := list.add(owner, all); err != nil {
			t.Fatal(err)
		}
		if _, err := list.findPorts("/new", DefaultAddress, 1); !errors.Is(err, want) {
			t.Errorf("%s has all ports: got %v, want %v", owner, err, want)
		}
	}
}

func TestPortConflictNamesTheOtherCluster(t *testing.T) {
	list := clusterList(t.TempDir())
	if err := errors.Join(list.add("/a b", []int{200}), list.add("/own", []int{200, 300})); err != nil {
		t.Fatal(err)
	}
	if got := list.HowToFree("/own", 201); !strings.Contains(got, "`holdfast down --data-dir '/a b'`") {
		t.Errorf("a port of both clusters: %s", got)
	}
	if got := list.HowToFree("/own", 301); strings.Contains(got, "--data-dir") {
		t.Errorf("a port of no other cluster: %s", got)
	}
	for _, c := range []struct {
		first, flag int
		want        string
	}{{200, 0, ""}, {300, 300, ""}, {200, 200, "the cluster in /a b"}, {300, 400, "--port-base 400 has no effect"}} {
		got := list.PortBaseNote(&State{Mons: []MonState{{V2: c.first, V1: c.first + 1}}}, c.first, Options{DataDir: "/own", PortBase: c.flag})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestClusterWithTwoNamesReservesItsPortsOnce(t *testing.T) {
	list, dir, link := clusterList(t.TempDir()), t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := errors.Join(os.Symlink(dir, link), list.add(link, []int{18500}), list.add(dir, []int{18500})); err != nil {
		t.Fatal(err)
	}
	if other := list.neighborAt(link, 18500); other != "" {
		t.Errorf("the cluster conflicts with %s", other)
	}
	list.Remove(link)
	if len(list.reservations()) > 0 {
		t.Errorf("left: %+v", list.reservations())
	}
}
