package health_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// world is a cluster with one pool, whose PGs are all on the first OSDs.
type world struct {
	hosts, disks []string // by OSD
	size         int
	down         bool // osd.0 is down
	hidden       []int
	portable     bool
}

func randomWorld(r *rand.Rand) world {
	w := world{size: 1 + r.IntN(4), down: r.IntN(4) == 0, portable: r.IntN(4) == 0}
	hosts := 1 + r.IntN(4)
	for range w.size + r.IntN(2) {
		host := fmt.Sprint("h", r.IntN(hosts))
		w.hosts, w.disks = append(w.hosts, host), append(w.disks, fmt.Sprint(host, "/sd", r.IntN(3)))
	}
	return w
}

func countOf(list []string, name string) int {
	return len(slices.DeleteFunc(slices.Clone(list), func(other string) bool { return other != name }))
}

// facts returns what an observer finds out who cannot determine the disks of the hidden OSDs.
func (w world) facts() health.Facts {
	disks := slices.Clone(w.disks)
	for _, id := range w.hidden {
		disks[id] = fmt.Sprint("unknown ", id)
	}
	f := health.Facts{Known: true, Probe: health.ProbeWritten, PGs: []health.PGs{{State: "active+clean", Count: 8}}}
	p := pool("rbd", w.size, w.size-w.size/2, 1, 1)
	for id, host := range w.hosts {
		osd := health.OSD{ID: id, Host: host, Up: id > 0 || !w.down, In: true, DiskUnknown: slices.Contains(w.hidden, id)}
		if countOf(disks, disks[id]) > 1 {
			osd.Disk = disks[id]
		}
		f.OSDs = append(f.OSDs, osd)
		p.OnHost, p.OnDisk = max(p.OnHost, countOf(w.hosts[:w.size], host)), max(p.OnDisk, countOf(disks[:w.size], disks[id]))
	}
	if w.down {
		f.PGs[0].State = "active+undersized+degraded"
	}
	f.Portable = w.portable
	if w.portable && p.OnHost > 1 {
		f.SharedNodes = w.hosts[:1]
	}
	f.Pools = []health.Pool{p}
	return f
}

// loss is a way in which inputs of the verdict become unknown.
type loss struct {
	fields []string
	apply  func(*health.Facts)
}

func losses() []loss {
	return []loss{
		{[]string{"OSD.Disk", "OSD.DiskUnknown", "Pool.OnDisk"}, func(*health.Facts) {}}, // see world.hidden
		{[]string{"Facts.Known", "Facts.Codes", "Facts.OSDs", "Facts.Pools", "Facts.Portable"}, func(f *health.Facts) { *f = health.Facts{} }},
		{[]string{"Facts.Probe"}, func(f *health.Facts) { f.Probe = health.ProbeMissing }},
		{[]string{"Facts.NoManager"}, func(f *health.Facts) { f.NoManager = true }},
		{[]string{"Facts.PGs"}, func(f *health.Facts) { f.PGs = nil }},
		{[]string{"PGs.State", "PGs.Count"}, func(f *health.Facts) { f.PGs = []health.PGs{{State: "unknown", Count: 8}} }},
		{
			[]string{"Facts.NoPlacement", "Facts.Raises", "Facts.SharedNodes", "OSD.Host", "OSD.Weightless", "Pool.OnHost", "Pool.HostSpare"},
			func(f *health.Facts) {
				f.NoPlacement, f.Raises, f.SharedNodes = true, nil, nil
				for i := range f.OSDs {
					f.OSDs[i].Host, f.OSDs[i].Weightless = "", false
				}
				for i := range f.Pools {
					f.Pools[i].OnHost, f.Pools[i].HostSpare = 0, placement.HostSpare{}
				}
			},
		},
	}
}

// goodNews rates the positive statements of a verdict. A higher number is better news.
func goodNews(v health.Verdict) map[string]int {
	safe, a := v.Data.Key == health.DataSafe, v.Data.Args
	news := map[string]int{"OSDs that may fail": v.Spare.Args.Lose, "OSDs that may fail while writes work": v.Spare.Args.Write}
	for statement, is := range map[string]bool{
		"safe": safe, "safe or only degraded": safe || v.Data.Key == health.DataDegraded, "writes work": v.Writes.Key == health.WritesWork,
		"no warning about hosts": safe && !a.HostLoses && !a.HostUnknown,
	} {
		if is {
			news[statement] = 1
		}
	}
	return news
}

func TestAnUnknownInputNeverImprovesTheVerdict(t *testing.T) {
	r, all := rand.New(rand.NewPCG(3, 4)), losses()
	for range 20000 {
		w := randomWorld(r)
		truth := health.Of(w.facts())
		w.hidden = r.Perm(len(w.hosts))[:r.IntN(len(w.hosts)+1)]
		f, lost := w.facts(), all[r.IntN(len(all))]
		lost.apply(&f)
		got := health.Of(f)
		for statement, value := range goodNews(got) {
			if value > goodNews(truth)[statement] {
				t.Fatalf("%+v without %v improves %q:\n%+v\nwith all inputs:\n%+v", w, lost.fields, statement, got, truth)
			}
		}
	}
}

func TestEveryInputOfTheVerdictIsTestedAsUnknown(t *testing.T) {
	// These come from the OSD map, without which nothing is known.
	covered := []string{"OSD.ID", "OSD.Up", "OSD.In", "OSD.NeverStarted", "Pool.Name", "Pool.Size", "Pool.MinSize", "Pool.Data"}
	for _, l := range losses() {
		covered = append(covered, l.fields...)
	}
	for _, input := range []any{health.Facts{}, health.OSD{}, health.Pool{}, health.PGs{}} {
		for field := range reflect.TypeOf(input).Fields() {
			if name := reflect.TypeOf(input).Name() + "." + field.Name; !slices.Contains(covered, name) {
				t.Errorf("add %s to losses()", name)
			}
		}
	}
}

func TestAnUnknownDiskMattersOnlyIfItsHostHasSeveralCopies(t *testing.T) {
	for want, hosts := range map[health.Key][]string{health.DataUnknown: {"a", "a"}, health.DataSafe: {"a", "b"}} {
		w := world{hosts: hosts, disks: []string{"sda", "sdb"}, size: 2, hidden: []int{1}}
		if got := health.Of(w.facts()).Data; got.Key != want {
			t.Errorf("hosts %v: %+v", hosts, got)
		}
	}
}
