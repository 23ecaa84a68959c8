package decide

import (
	"slices"
	"strings"
	"testing"
)

// well returns a healthy cluster.
func well() ([]Daemon, State) {
	all := []Daemon{}
	for _, d := range []struct {
		kind Kind
		ids  string
	}{{Mon, "abc"}, {Mgr, "xy"}, {OSD, "012"}, {MDS, "ab"}} {
		for _, id := range d.ids {
			all = append(all, Daemon{Kind: d.kind, Name: string(d.kind) + "." + string(id), Image: "old", Ready: true})
		}
	}
	return all, State{Quorum: 3, Manager: true, Serving: true, Safe: true}
}

func find(all []Daemon, name string) *Daemon {
	return &all[slices.IndexFunc(all, func(d Daemon) bool { return d.Name == name })]
}

func TestWhyADaemonMustNotBeginAnewNow(t *testing.T) {
	for _, c := range []struct {
		name, daemon, image string
		change              func([]Daemon, *State)
		want                string
	}{
		{"all is well", "mon.a", "new", nil, ""},
		{"only settings change", "mds.a", "old", nil, ""},
		{"an OSD waits for the monitors' image", "osd.0", "new", nil, "mon.a must be updated to the new image first"},
		{"a node may be drained", "osd.0", "old", func(_ []Daemon, s *State) {
			s.Cordoned = "n1"
		}, "n1 is cordoned: uncordon that node when its maintenance is finished"},
		{"no answer", "mon.a", "new", func(_ []Daemon, s *State) { s.Quorum = 0 }, "the monitors do not respond"},
		{"a monitor is away", "mon.a", "new", func(_ []Daemon, s *State) { s.Quorum = 2 }, "a monitor is not in the quorum"},
		{"… and it is this one", "mon.a", "new", func(all []Daemon, s *State) { s.Quorum, find(all, "mon.a").Missed = 2, true }, ""},
		{"no manager", "osd.0", "old", func(_ []Daemon, s *State) { s.Manager = false }, "no manager is active"},
		{"the other manager does not work", "mgr.x", "old", func(all []Daemon, _ *State) {
			find(all, "mgr.y").Ready = false
		}, "mgr.y is not working"},
		{"the other metadata server does not work", "mds.a", "old", func(all []Daemon, _ *State) {
			find(all, "mds.b").Ready = false
		}, "mds.b is not working"},
		{"no active metadata server", "osd.0", "old", func(_ []Daemon, s *State) {
			s.Serving = false
		}, "a file system has no active metadata server"},
		{"a monitor has just ended", "mon.a", "old", func(all []Daemon, _ *State) { find(all, "mon.b").Ready = false }, "mon.b is not ready"},
		{"an OSD has just ended", "osd.0", "old", func(all []Daemon, _ *State) { find(all, "osd.1").Ready = false }, "osd.1 is not ready"},
		{"an OSD is down", "osd.0", "old", func(all []Daemon, s *State) {
			find(all, "osd.1").Ready, find(all, "osd.1").Missed, s.Down = false, true, 1
		}, "an OSD is down"},
		{"an OSD that is out is down", "osd.0", "old", func(all []Daemon, _ *State) {
			find(all, "osd.1").Ready, find(all, "osd.1").Missed = false, true
		}, ""},
		{"copies are missing", "mgr.x", "old", func(_ []Daemon, s *State) { s.Safe = false }, "some data is degraded (copies are missing)"},
	} {
		all, s := well()
		if c.change != nil {
			c.change(all, &s)
		}
		if got := WhyNotRestart(*find(all, c.daemon), c.image, all, s); got != c.want {
			t.Errorf("%s: %s must not because %q, want %q", c.name, c.daemon, got, c.want)
		}
	}
}

// TestAnUpgradeGoesThroughAllDaemons upgrades the daemons one at a time, as allowed, and checks the order.
func TestAnUpgradeGoesThroughAllDaemons(t *testing.T) {
	all, s := well()
	all = append(all, Daemon{Kind: RGW, Name: "rgw.a", Image: "old", Ready: true}, Daemon{Kind: RGW, Name: "rgw.b", Image: "old", Ready: true})
	slices.Reverse(all) // so that a daemon that is allowed too early is also picked too early
	var went []Kind
	for range len(all) {
		i := slices.IndexFunc(all, func(d Daemon) bool { return d.Image == "old" && WhyNotRestart(d, "new", all, s) == "" })
		if i < 0 {
			t.Fatalf("nothing may go on after %v", went)
		}
		all[i].Image = "new"
		went = append(went, all[i].Kind)
	}
	if want := []Kind{"mon", "mon", "mon", "mgr", "mgr", "osd", "osd", "osd", "mds", "mds", "rgw", "rgw"}; !slices.Equal(went, want) {
		t.Errorf("the order was %v, want %v", went, want)
	}
}

func TestTheOSDsOfOneHostBeginAnewTogether(t *testing.T) {
	for _, c := range []struct{ name, all, pending, want string }{
		{"nothing changes", "n1/a n2/b", "", ""},
		{"the first host", "n2/c n2/d n1/b n1/a", "n2/c n2/d n1/b n1/a", "a b"},
		{"the second host", "n1/a n1/b n2/c n2/d", "n2/d n2/c", "c d"},
		{"one was left behind", "n1/a n1/b n2/c n2/d", "n1/a n1/b n2/d", "d"},
		{"one each", "n1/a n2/b n3/c", "n3/c n2/b", "b"},
	} {
		read := func(text string) (list []Daemon) {
			for word := range strings.FieldsSeq(text) {
				host, name, _ := strings.Cut(word, "/")
				list = append(list, Daemon{Kind: OSD, Name: name, Host: host})
			}
			return list
		}
		var got []string
		for _, d := range NextOSDs(read(c.pending), append(read(c.all), Daemon{Kind: Mon, Name: "m", Host: "n1"})) {
			got = append(got, d.Name)
		}
		if text := strings.Join(got, " "); text != c.want {
			t.Errorf("%s: %q, want %q", c.name, text, c.want)
		}
	}
}
