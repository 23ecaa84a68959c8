package decide_test

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

func TestTheHostsOfAFailureDomainAreDrainedTogether(t *testing.T) {
	now := time.Now()
	host := func(name, domain string) decide.Host {
		return decide.Host{Name: name, Domain: domain, Cordoned: true, Runs: true}
	}
	drained := decide.Host{Name: "a1", Domain: "zone a", Cordoned: true, Open: true, Down: "osd.1", Since: now}
	for name, c := range map[string]struct {
		hosts  []decide.Host
		closed time.Time
		want   []string
	}{
		"at once":          {hosts: []decide.Host{host("a1", "zone a"), host("b1", "zone b"), host("a2", "zone a")}, want: []string{"a1", "a2"}},
		"one is down":      {hosts: []decide.Host{drained, host("a2", "zone a"), host("b1", "zone b")}, want: []string{"a1", "a2"}},
		"without a domain": {hosts: []decide.Host{host("a1", ""), host("a2", "")}, want: []string{"a1"}},
		"after a drain":    {hosts: []decide.Host{drained, host("a2", "zone a")}, closed: now, want: []string{"a1"}},
		"Ceph needs one": {
			hosts: []decide.Host{drained, {Name: "a2", Domain: "zone a", Cordoned: true, Runs: true, Needed: "quorum"}}, want: []string{"a1"},
		},
	} {
		if next := decide.NextDrains(c.hosts, c.closed, now); !slices.Equal(next.Open, c.want) || len(next.Waits) != len(c.hosts)-len(c.want) {
			t.Errorf("%s: %+v, want %v", name, next, c.want)
		}
	}
}

func TestTheOSDsOfAFailureDomainRestartTogether(t *testing.T) {
	all := []decide.Daemon{
		{Kind: decide.OSD, Name: "0", Host: "n1", Domain: "zone a"}, {Kind: decide.OSD, Name: "1", Host: "zz"},
		{Kind: decide.OSD, Name: "2", Host: "n3", Domain: "zone a"},
	}
	if next := decide.NextOSDs(all, all); !slices.Equal(next, []decide.Daemon{all[0], all[2]}) {
		t.Errorf("%+v", next)
	}
}
