package operator

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	eventsv1 "k8s.io/api/events/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/disruption"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

// awaitReturn waits until an OSD is up and all PGs have settled, so that Ceph can tell whether a host may stop. Reports from before the
// OSD's return do not count, because the manager keeps showing them while the PGs peer.
func (b *realBed) awaitReturn(t *testing.T, id int) {
	t.Helper()
	type pg struct {
		commands.PG

		Epoch json.Number `json:"reported_epoch"`
	}
	var waiting []pg
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		var list struct {
			PGs []pg `json:"pg_stats"`
		}
		m, err := commands.OSDDump(t.Context(), b.site.Cluster)
		if err := errors.Join(err, json.Unmarshal([]byte(b.ceph.Tool(t, "ceph", "pg", "ls", "--format=json")), &list)); err != nil {
			t.Fatal(err)
		}
		waiting = slices.DeleteFunc(slices.Clone(list.PGs), func(p pg) bool {
			epoch, _ := p.Epoch.Int64() // 0 counts as old
			return p.State.Settled() && (epoch >= int64(m.OSDs[id].UpFrom) || p.State.Clean() && !slices.Contains(p.Acting, id))
		})
		if m.OSDs[id].Up == 1 && len(list.PGs) > 0 && len(waiting) == 0 {
			return
		}
	}
	t.Fatalf("osd.%d is down, or these PGs have not settled: %+v", id, waiting)
}

// testDrains first drains the host that has one of the three OSDs. It then tries to drain the host that has the other two OSDs and the only
// monitor.
func (b *realBed) testDrains(t *testing.T) {
	crushHost := strings.Fields(b.ceph.Tool(t, "ceph", "osd", "crush", "ls", "default"))[0]
	d := &disruption.Drains{
		Controller: b.disruption, Cluster: b.site.Cluster, Objects: b.site.Builder, NooutTimeout: time.Hour,
		Described: daemon.Cluster{Monitors: []daemon.Monitor{{ID: "a", Node: crushHost}}},
		Observed:  operatortest.WithOSDs(operatortest.Observed("a"), crushHost, crushHost, "other"),
	}
	now := time.Now().Truncate(time.Second)
	look := func(after time.Duration, cordoned ...string) string {
		t.Helper()
		d.Nodes = nil
		for _, name := range cordoned {
			name, anyway := strings.CutSuffix(name, "!")
			name, autoscaled := strings.CutSuffix(name, "~")
			d.Nodes = append(d.Nodes, decide.Node{Name: name, Cordoned: true, Anyway: anyway, Autoscaled: autoscaled})
		}
		now = now.Add(after)
		if err := d.Reconcile(t.Context(), now); err != nil {
			return err.Error()
		}
		return ""
	}
	is := func(when string, open string, noout bool) {
		t.Helper()
		for _, name := range []string{crushHost, "other"} {
			budget, err := disruption.ReadBudget(t.Context(), b.Client, d.Objects)
			noError(t, err)
			if is := budget.DrainOf(name); is.Open != (name == open) {
				t.Errorf("%s: %s is %+v", when, name, is)
			}
		}
		if marks := b.ceph.Tool(t, "ceph", "config-key", "ls"); strings.Contains(marks, "holdfast/noout/other") != noout {
			t.Errorf("%s: the mark for noout: want %v, have %s", when, noout, marks)
		}
		if flags := b.ceph.Tool(t, "ceph", "osd", "dump", "--format=json"); strings.Contains(flags, `"noout"`) != noout {
			t.Errorf("%s: is noout set? want %v", when, noout)
		}
	}
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) { // the earlier cases have moved data
		if _, err := b.ceph.TryTool("ceph", "osd", "ok-to-stop", "2"); err == nil {
			break
		}
	}
	if message := look(0); message != "" {
		t.Error(message)
	}
	is("without a cordon", "", false)
	if message := look(time.Second, "other~"); !strings.Contains(message, "an autoscaler would delete the node with the data of osd.2") {
		t.Error(message)
	}
	is("an autoscaler's taint", "", false)
	if message := look(time.Second, "other"); !strings.Contains(message, "other may be drained") {
		t.Error(message)
	}
	is("a cordoned host", "other", false)
	b.ceph.Commands(t, "osd set noup", "osd down 2") // as if it were evicted
	if message := look(time.Second, "other"); message != "" {
		t.Error(message)
	}
	is("a host that is away", "other", true)
	look(2*time.Hour, "other")
	is("a host that does not come back", "other", false)
	b.ceph.Commands(t, "osd unset noup")
	b.awaitReturn(t, 2)
	if message := look(time.Second); message != "" {
		t.Error(message)
	}
	is("uncordoned", "", false)
	if message := look(time.Second, crushHost); !strings.Contains(message, "is blocked: stopping osd.0, osd.1 would make data unavailable") ||
		!strings.Contains(message, "kubectl annotate node "+crushHost+" holdfast.io/drain=anyway (data is unavailable") {
		t.Error(message)
	}
	is("a host that data needs", "", false)
	if message := look(time.Second, crushHost+"!"); !strings.Contains(message, "because the node has the annotation") {
		t.Error(message)
	}
	is("a person's decision", crushHost, false)
	if message := look(time.Second); message != "" {
		t.Error(message)
	}
	is("uncordoned again", "", false)
	var events eventsv1.EventList
	if err := b.List(t.Context(), &events); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	isOther := func(e eventsv1.Event) int { return strings.Count(e.Regarding.Name, "other") }
	slices.SortFunc(events.Items, func(a, b eventsv1.Event) int { return isOther(a) - isOther(b) })
	for _, event := range events.Items {
		got[event.Reason] += event.Regarding.Name
	}
	want := map[string]string{"DrainAllowed": "other", "DrainWaits": crushHost + "other", "DrainAnyway": crushHost}
	if !maps.Equal(got, want) {
		t.Errorf("events: %q, want %q", got, want)
	}
	d.Described.Monitors = append(d.Described.Monitors, daemon.Monitor{ID: "b", Node: "other", Joins: true})
	if message := look(time.Minute, "other"); !strings.Contains(message, "is blocked: mon.b is joining the quorum") {
		t.Error(message)
	}
	is("a host with a joining monitor", "", false)
}
