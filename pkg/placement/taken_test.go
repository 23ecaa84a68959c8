package placement_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// pinned returns a cluster of two hosts, with a pool whose rule selects one host by name, or that host's OSDs of one class.
func pinned(t *testing.T, take string) placement.Cluster {
	t.Helper()
	m, err := crush.ParseText([]byte(`
device 0 osd.0 class hdd
device 1 osd.1 class hdd
type 0 osd
type 1 host
type 2 root
host n1 {
	id -1
	alg straw2
	item osd.0 weight 1.000
}
host n2 {
	id -2
	alg straw2
	item osd.1 weight 1.000
}
root default {
	id -3
	alg straw2
	item n1
	item n2
}
rule pinned {
	id 0
	type replicated
	min_size 1
	max_size 10
	step take ` + take + `
	step choose firstn 0 type osd
	step emit
}
`))
	if err != nil {
		t.Fatal(err)
	}
	osd := osdmap.OSD{Exists: true, Up: true, Weight: crush.One, Affinity: osdmap.FullAffinity}
	return placement.Cluster{Crush: m, OSDs: &osdmap.Map{
		OSDs:  []osdmap.OSD{osd, osd},
		Pools: []osdmap.Pool{{ID: 1, Name: "vms", Type: crush.Replicated, Size: 1, PGs: 8, PGPs: 8}},
	}}
}

func TestAHostThatARuleTakesByNameIsNotRemoved(t *testing.T) {
	for _, take := range []string{"n1", "n1 class hdd"} {
		c := pinned(t, take)
		host := c.Crush.BucketNamed("n1").ID
		for name, remove := range map[string]func(*placement.Editor) error{
			"removed":  func(e *placement.Editor) error { return e.RemoveHost("n1") },
			"released": func(e *placement.Editor) error { return e.Release(host) },
		} {
			err := remove(c.Edit(""))
			if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "pool vms refers to n1") ||
				!strings.Contains(err.Error(), "crush_rule") {
				t.Errorf("take %s, %s: %v", take, name, err)
			}
		}
		if err := c.Edit("").RemoveHost("n2"); err != nil {
			t.Errorf("take %s: the other host: %v", take, err)
		}
	}
}

func TestAPoolWhoseRuleTakesWhatIsGoneIsRefused(t *testing.T) {
	c := pinned(t, "n1")
	if err := c.Crush.Remove(c.Crush.BucketNamed("n1").ID); err != nil {
		t.Fatal(err)
	}
	if _, err := placement.PlanBalance(c, placement.BalanceOptions{}); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "pool vms") {
		t.Error(err)
	}
}
