package backups

import (
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

func TestKeptSnapshotIsReleasedWhenItIsUselessOrInTheWay(t *testing.T) {
	const year = 365 * 24 * time.Hour
	same := &volumeapi.Record{ID: "v"}
	for name, c := range map[string]struct {
		volume                        *volumeapi.Record
		target                        string // of the rule
		wasScheduled, full, removable bool
		age                           time.Duration
		want                          string
	}{
		"a yearly backup":         {volume: same, target: "usb", wasScheduled: true, age: year},
		"a recent one by hand":    {volume: same, age: time.Hour},
		"an old one by hand":      {volume: same, age: year, want: changes.TooOld},
		"the rule was removed":    {volume: same, wasScheduled: true, want: changes.RuleGone},
		"the rule has moved":      {volume: same, target: "nas", wasScheduled: true, want: changes.RuleGone},
		"an exchanged disk":       {volume: same, target: "nas", wasScheduled: true, removable: true},
		"one that stays away":     {volume: same, target: "nas", wasScheduled: true, removable: true, age: year, want: changes.TooOld},
		"the pool is full":        {volume: same, target: "usb", full: true, want: changes.PoolFull},
		"the volume was deleted":  {target: "usb", want: changes.Deleted},
		"after a rollback":        {volume: &volumeapi.Record{ID: "next"}, target: "usb", want: changes.RolledBack},
		"during a rollback to it": {volume: &volumeapi.Record{ID: "v", RollbackTo: "s"}, full: true},
	} {
		v := volumeState{Target: c.target, History: map[string]history{
			"usb": {Last: noon, Kept: keptSnapshot{ID: "s", Volume: "v", Scheduled: c.wasScheduled}},
		}}
		if c.target != "" {
			v.Backups = retention.Rule{Yearly: 1}
		}
		usb := target{Target: backupapi.Target{Name: "usb", Removable: c.removable}}
		if got := v.whyRelease(usb, c.volume, c.full, noon.Add(c.age)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
