package health_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// disks parses a list of OSDs by host: "a a b!" means two on host a and one on host b that is down.
func disks(text string) (list []health.OSD) {
	for id, host := range strings.Fields(text) {
		name, down := strings.CutSuffix(host, "!")
		list = append(list, health.OSD{ID: id, Host: name, Up: !down, In: true})
	}
	return list
}

func pool(name string, size, minSize, data, onHost int) health.Pool {
	return health.Pool{Name: name, Size: size, MinSize: minSize, Data: data, OnHost: onHost}
}

func TestVerdicts(t *testing.T) {
	clean := []health.PGs{{State: "active+clean", Count: 7}, {State: "active+clean+scrubbing", Count: 1}}
	degraded := []health.PGs{{State: "active+clean", Count: 2}, {State: "active+undersized+degraded", Count: 6}}
	for _, test := range []struct {
		name  string
		facts health.Facts
		want  string // the findings' keys and sentences
	}{
		{"nobody knows", health.Facts{}, `
data-unknown: unknown
writes-unknown: unknown
spare-unknown: unknown`},
		{"one disk", health.Facts{OSDs: disks("a"), Pools: []health.Pool{pool("rbd", 1, 1, 1, 1)}, PGs: clean}, `
data-one-copy: not safe: there is one copy, and the failure of its disk loses the data
writes-work: work
spare-none: none: the loss of another OSD can lose data`},
		{"three disks and still one copy", health.Facts{
			OSDs: disks("a a a"), Pools: []health.Pool{pool("rbd", 1, 1, 1, 1), pool("data", 1, 1, 1, 1)}, PGs: clean,
			Raises: []placement.Raise{
				{Pool: "rbd", OSDs: 3, Hosts: 1, From: placement.Copies{Size: 1}, To: placement.Copies{Size: 3}, Bytes: 10 * storage.GiB},
				{Pool: "data", OSDs: 3, Hosts: 1, From: placement.Copies{Size: 1}, To: placement.Copies{Size: 3}, Bytes: 2 * storage.GiB},
			},
		}, `
data-one-copy: not safe: there is one copy, and the failure of any of the 3 disks loses data
writes-work: work
spare-none: none: the loss of another OSD can lose data
raise-copies: there are 3 disks now, but 2 pools keep 1 copy although 3 are possible: run ` + "`holdfast pool raise`" +
			` (12 GiB of data to copy)`},
		{"one pool of two has one copy", health.Facts{
			OSDs: disks("a a a"), Pools: []health.Pool{pool("rbd", 3, 2, 1, 3), pool("scratch", 1, 1, 1, 1)}, PGs: clean,
		}, `
data-one-copy: not safe: the failure of one disk loses data of pool scratch, because there is no redundant copy or shard
writes-work: work
spare-none: none: the loss of another OSD can lose data`},
		{"an erasure-coded pool without a spare shard",
			health.Facts{OSDs: disks("a a a"), Pools: []health.Pool{pool("thin", 2, 2, 2, 2)}, PGs: clean}, `
data-one-copy: not safe: the failure of one disk loses data of pool thin, because there is no redundant copy or shard
writes-work: work
spare-none: none: the loss of another OSD can lose data`},
		{"two disks", health.Facts{OSDs: disks("a a"), Pools: []health.Pool{pool("rbd", 2, 1, 1, 2)}, PGs: clean}, `
data-safe: safe: all data has 2 copies
writes-work: work
spare-osds: 1 more OSD; data written during the outage has only one copy`},
		{"three disks", health.Facts{OSDs: disks("a a a"), Pools: []health.Pool{pool("rbd", 3, 2, 1, 3)}, PGs: clean}, `
data-safe: safe: all data has 3 copies
writes-work: work
spare-osds: 2 more OSDs without losing data; writes continue with up to 1 down`},
		{"two hosts, and all copies may be on one", health.Facts{
			OSDs: disks("a a a b"), Pools: []health.Pool{pool("rbd", 3, 2, 1, 3)}, PGs: clean,
			Raises: []placement.Raise{
				{Pool: "rbd", OSDs: 4, Hosts: 2, From: placement.Copies{Size: 3, Spread: placement.OverOSDs}, To: placement.Copies{
					Size: 3, Spread: placement.OverTwoHosts,
				}},
			},
		}, `
data-safe: safe from the failure of one disk, but the failure of a whole host can lose data
writes-work: work
spare-osds: 2 more OSDs without losing data; writes continue with up to 1 down; but the failure of a whole host can lose data
raise-copies: there are 4 disks on 2 hosts now, but the copies of 1 pool are not spread across hosts: run ` + "`holdfast pool raise`" +
			` (0 B of data to copy)`},
		{"a disk is down", health.Facts{OSDs: disks("a b c!"), Pools: []health.Pool{pool("rbd", 3, 2, 1, 1)}, PGs: degraded}, `
data-degraded: present, with reduced redundancy: 2 of 8 placement groups have all their copies
writes-work: work
spare-osds: 1 more OSD without losing data, but writes stop at the first failure`},
		{"it is full", health.Facts{
			OSDs: disks("a b c"), Pools: []health.Pool{pool("rbd", 3, 2, 1, 1)}, PGs: clean, Codes: []codes.Code{codes.PoolFull, codes.DataDamaged},
		}, `
data-damaged: damaged: some copies differ or are missing
writes-refused: refused: no space
spare-none: none: the loss of another OSD can lose data`},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.facts.Known = len(test.facts.OSDs) > 0
			var got strings.Builder
			for _, f := range health.Of(test.facts).Findings() {
				got.WriteString("\n" + string(f.Key) + ": " + f.Text)
			}
			if diff := cmp.Diff(test.want, got.String()); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// TestProgramsGetWhatTheSentencesSay pins the names of keys and arguments, which are a stable interface.
func TestProgramsGetWhatTheSentencesSay(t *testing.T) {
	v := health.Of(health.Facts{
		Known: true, OSDs: disks("a a b"), Pools: []health.Pool{pool("rbd", 1, 1, 1, 1)}, PGs: []health.PGs{{State: "active+clean", Count: 8}},
		Raises: []placement.Raise{{Pool: "rbd", OSDs: 3, Hosts: 2, From: placement.Copies{Size: 1}, To: placement.Copies{Size: 3}, Bytes: 12}},
	})
	got, err := json.Marshal([]any{v.Data.Args, v.Spare.Args, v.Raise.Args, v.Raise.Command})
	if err != nil {
		t.Fatal(err)
	}
	want := `[{"pools":["rbd"],"osds":3},{"hosts":2},{"pools":["rbd"],"osds":3,"hosts":2,"copies":1,"wanted":3,"bytes":12},` +
		`"holdfast pool raise"]`
	if string(got) != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestNothingOutweighsTheUnknown(t *testing.T) {
	order := []health.Level{health.Info, health.OK, health.Warn, health.Err, health.Unknown}
	for i, a := range order {
		for j, b := range order {
			if got := health.Worse(a, b); got != order[max(i, j)] {
				t.Errorf("of %s and %s the worse is %s", a, b, got)
			}
		}
	}
}
