package placement_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

func inventory(racks, hosts, osds int) placement.Inventory {
	return placement.Inventory{
		Levels: []placement.Level{{Type: "rack", Count: racks}, {Type: "host", Count: hosts}, {Type: "osd", Count: osds}},
	}
}

func TestFailureDomainFallsAndRises(t *testing.T) {
	for want, v := range map[string]placement.Inventory{"rack": inventory(3, 6, 12), "host": inventory(2, 6, 12), "osd": inventory(1, 2, 12)} {
		a, err := placement.Advise(placement.Policy{Bytes: 1e12, Failures: 2, Domain: "rack"}, v)
		if err != nil || a.Domain != want || a.Size != 3 || a.MinSize != 2 {
			t.Errorf("%v: %v %+v, want %s", v, err, a, want)
		}
	}
	if _, err := placement.Advise(placement.Policy{Bytes: 1e12, Failures: 2}, inventory(0, 1, 2)); err == nil {
		t.Error("three copies on two OSDs")
	}
}

func TestWritesGoOnAfterAFailureAndNeverToASingleCopy(t *testing.T) {
	for _, c := range []struct {
		failures, hosts, size, min int
		profile                    placement.Profile
	}{
		{1, 6, 3, 2, placement.RBD}, {2, 6, 3, 2, placement.RBD}, {3, 6, 4, 3, placement.CephFS},
		{1, 2, 2, 1, placement.RBD},    // no third host: copies stay on separate hosts, and the advice names the risk
		{1, 6, 2, 1, placement.Search}, // the application keeps its own copies
	} {
		a, err := placement.Advise(placement.Policy{Bytes: 1e12, Failures: c.failures, Profile: c.profile}, inventory(0, c.hosts, 24))
		if err != nil || a.Size != c.size || a.MinSize != c.min || a.Domain != "host" {
			t.Errorf("%+v: %v %+v", c, err, a)
		}
	}
}

func TestAPoolInheritsWhatItLeavesOpen(t *testing.T) {
	cluster := placement.Policy{Failures: 2, Class: "hdd"}
	class := placement.Policy{Class: "ssd", PGBytes: 10 * storage.GiB}.Inherit(cluster)
	pool := placement.Policy{Bytes: 1e12}.Inherit(class)
	if fromDefaults := pool.Inherit(placement.DefaultPolicy()); fromDefaults.PGsPerOSD != 100 || fromDefaults.Class != "ssd" {
		t.Errorf("%+v", fromDefaults)
	}
	if pool.Failures != 2 || pool.Class != "ssd" || pool.PGBytes != 10*storage.GiB {
		t.Errorf("%+v", pool)
	}
}

func TestAPolicyNamesItsCopies(t *testing.T) {
	for _, c := range []struct {
		pool, above placement.Policy
		want        string // "": refused
	}{
		{placement.Policy{Size: 1}, placement.Policy{}, "replicated 1/1 host"},
		{placement.Policy{Size: 2}, placement.Policy{Failures: 3}, "replicated 2/1 host"},
		{placement.Policy{Size: 5}, placement.Policy{}, "replicated 5/4 osd"},
		{placement.Policy{DataChunks: 2, CodingChunks: 1}, placement.Policy{Size: 3}, "erasure 3/2 host"},
		{placement.Policy{DataChunks: 4, CodingChunks: 2}, placement.Policy{}, "erasure 6/5 osd"},
		{placement.Policy{}, placement.Policy{Size: 4}, "replicated 4/3 host"},
		{placement.Policy{Failures: 1}, placement.Policy{Size: 4}, "replicated 3/2 host"},
		{placement.Policy{Size: 11}, placement.Policy{}, ""},
		{placement.Policy{Size: 3, DataChunks: 2, CodingChunks: 1}, placement.Policy{}, ""},
		{placement.Policy{DataChunks: 4}, placement.Policy{}, ""},
		{placement.Policy{DataChunks: 8, CodingChunks: 5}, placement.Policy{}, ""}, // 12 OSDs
	} {
		c.pool.Bytes = 1e12
		a, err := placement.Advise(c.pool.Inherit(c.above), inventory(0, 4, 12))
		got := ""
		if err == nil {
			got = fmt.Sprintf("%s %d/%d %s", a.Type, a.Size, a.MinSize, a.Domain)
		}
		if got != c.want {
			t.Errorf("%+v below %+v: %q, %v, want %q", c.pool, c.above, got, err, c.want)
		}
	}
}

func TestPGsAreAPowerOfTwoWithinTheBudget(t *testing.T) {
	var last int
	for _, bytes := range []storage.Bytes{1e9, 1e12, 1e13, 1e14, 1e16} {
		a, err := placement.Advise(placement.Policy{Bytes: bytes, Failures: 2}, inventory(0, 6, 24))
		if err != nil {
			t.Fatal(err)
		}
		if a.PGs&(a.PGs-1) != 0 || a.PGs < last || a.PGsOnOSD > 150 {
			t.Errorf("%s: %+v", bytes, a)
		}
		last = a.PGs
	}
}

func TestBackupsAreErasureCodedWhereThereIsRoom(t *testing.T) {
	var kinds []string
	for _, hosts := range []int{3, 4, 8, 12} {
		a, err := placement.Advise(placement.Policy{Profile: placement.Backup, Bytes: 1e13, Failures: 1}, inventory(0, hosts, 48))
		if err != nil {
			t.Fatal(err)
		}
		kinds = append(kinds, a.Type)
		if a.Type == "erasure" && (a.K+a.M > hosts && a.Domain == "host" || a.MinSize != a.K+1) {
			t.Errorf("%d hosts: %+v", hosts, a)
		}
	}
	if !slices.Contains(kinds, "erasure") {
		t.Error(kinds)
	}
}

// TestAdviceSaysWhatItSurvives checks that erasure coding is advised only if losing one host loses no data, or if the user chooses OSDs as
// the failure domain.
func TestAdviceSaysWhatItSurvives(t *testing.T) {
	for _, c := range []struct {
		name        string
		policy      placement.Policy
		hosts, osds int
		kind        string
		want        []placement.Survival
		warns       bool
	}{
		{"three hosts of many disks", placement.Policy{Profile: placement.Backup}, 3, 48, "replicated",
			[]placement.Survival{{"host", 2}, {"osd", 2}}, false},
		{"two hosts", placement.Policy{Profile: placement.Backup}, 2, 24, "replicated", []placement.Survival{{"host", 1}, {"osd", 1}}, false},
		{"enough hosts", placement.Policy{Profile: placement.Backup}, 6, 48, "erasure", []placement.Survival{{"host", 2}, {"osd", 2}}, false},
		{"one host", placement.Policy{Profile: placement.Backup}, 1, 12, "erasure", []placement.Survival{{"host", 0}, {"osd", 2}}, true},
		{"a person wants OSDs", placement.Policy{Profile: placement.Backup, Domain: "osd"}, 3, 48, "erasure",
			[]placement.Survival{{"host", 0}, {"osd", 2}}, true},
		{"three copies on two hosts", placement.Policy{Failures: 2}, 2, 12, "replicated", []placement.Survival{{"host", 0}, {"osd", 2}}, true},
		{"hosts of one disk", placement.Policy{Domain: "osd"}, 4, 4, "replicated", []placement.Survival{{"host", 2}, {"osd", 2}}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.policy.Bytes = 1e13
			a, err := placement.Advise(c.policy, placement.Inventory{
				Levels: []placement.Level{{Type: "host", Count: c.hosts}, {Type: "osd", Count: c.osds}},
			})
			if err != nil {
				t.Fatal(err)
			}
			warns := slices.ContainsFunc(a.Reasons, func(r string) bool { return strings.Contains(r, "its death can lose data") })
			if a.Type != c.kind || !slices.Equal(a.Survives, c.want) || warns != c.warns {
				t.Errorf("%s, survives %v, %q", a.Type, a.Survives, a.Reasons)
			}
		})
	}
}
