package schedule

import (
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
)

func TestNext(t *testing.T) {
	now := time.Date(2027, 1, 6, 12, 0, 0, 0, time.UTC) // a Wednesday
	ago := func(hours int) time.Time { return now.Add(-time.Duration(hours) * time.Hour) }
	daily := func(name string, hours int) Volume {
		return Volume{Name: name, Rule: retention.Rule{Daily: 7}, Since: ago(999), Last: ago(hours), Counted: ago(hours), IsTested: true}
	}
	with := func(v Volume, change func(*Volume)) []Volume {
		change(&v)
		return []Volume{v}
	}
	for name, c := range map[string]struct {
		state State
		want  Work
	}{
		"nothing is due":     {State{Volumes: []Volume{daily("a", 1)}, Tested: ago(1)}, Work{}},
		"longest wait first": {State{Volumes: []Volume{daily("a", 20), daily("b", 40)}, Tested: ago(1)}, Work{Backups: []string{"b", "a"}}},
		"a new week":         {State{Volumes: []Volume{daily("a", 1)}, Tested: ago(72)}, Work{Test: true, TestFirst: true}},
		"a first backup":     {State{Volumes: with(daily("a", 1), func(v *Volume) { v.IsTested = false }), Tested: ago(2)}, Work{Test: true}},
		"nothing to test":    {State{Volumes: []Volume{{Name: "a", Rule: retention.Rule{Daily: 1}}}}, Work{Backups: []string{"a"}}},
		"paused":             {State{Volumes: with(daily("a", 40), func(v *Volume) { v.IsPaused = true }), Tested: ago(1)}, Work{}},
		"a later time zone": {State{Volumes: with(daily("a", 1), func(v *Volume) { v.Offset = 12 * 3600 }), Tested: ago(1)},
			Work{Backups: []string{"a"}}},
		"just failed": {
			State{Volumes: with(daily("a", 40), func(v *Volume) { v.Failure = &retention.Failure{Time: now} }), Tested: ago(1)}, Work{},
		},
		"a failed test": {State{Volumes: []Volume{daily("a", 1)}, TestFailure: &retention.Failure{Time: ago(2), IsSlow: true}}, Work{}},
	} {
		if got := Next(c.state, now); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
