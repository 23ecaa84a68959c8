package fleet_test

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fleet"
)

func TestTheHostsOfAFailureDomainAreDrainedTogether(t *testing.T) {
	now := time.Now()
	host := func(name, domain string) fleet.Host {
		return fleet.Host{Name: name, Domain: domain, Cordoned: true, Runs: true}
	}
	drained := fleet.Host{Name: "a1", Domain: "zone a", Cordoned: true, Open: true, Down: "osd.1", Since: now}
	for name, c := range map[string]struct {
		hosts  []fleet.Host
		closed time.Time
		want   []string
	}{
		"at once":          {hosts: []fleet.Host{host("a1", "zone a"), host("b1", "zone b"), host("a2", "zone a")}, want: []string{"a1", "a2"}},
		"one is down":      {hosts: []fleet.Host{drained, host("a2", "zone a"), host("b1", "zone b")}, want: []string{"a1", "a2"}},
		"without a domain": {hosts: []fleet.Host{host("a1", ""), host("a2", "")}, want: []string{"a1"}},
		"after a drain":    {hosts: []fleet.Host{drained, host("a2", "zone a")}, closed: now, want: []string{"a1"}},
		"Ceph needs one": {
			hosts: []fleet.Host{drained, {Name: "a2", Domain: "zone a", Cordoned: true, Runs: true, Needed: "quorum"}}, want: []string{"a1"},
		},
	} {
		if next := fleet.NextDrains(c.hosts, c.closed, now); !slices.Equal(next.Open, c.want) || len(next.Waits) != len(c.hosts)-len(c.want) {
			t.Errorf("%s: %+v, want %v", name, next, c.want)
		}
	}
}

func TestTheOSDsOfAFailureDomainRestartTogether(t *testing.T) {
	all := []fleet.Daemon{
		{Kind: fleet.OSD, Name: "0", Host: "n1", Domain: "zone a"}, {Kind: fleet.OSD, Name: "1", Host: "zz"},
		{Kind: fleet.OSD, Name: "2", Host: "n3", Domain: "zone a"},
	}
	if next := fleet.NextOSDs(all, all); !slices.Equal(next, []fleet.Daemon{all[0], all[2]}) {
		t.Errorf("%+v", next)
	}
}
