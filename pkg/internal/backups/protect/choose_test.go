package protect

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupapi"
)

func TestARestoreDoesNotGuessBetweenClusters(t *testing.T) {
	of := func(name, cluster string, hour int) backupapi.Backup {
		return backupapi.Backup{OtherCluster: cluster != "own", Backup: backup.Backup{
			ID: cluster + string(rune('0'+hour)), Time: noon.Add(time.Duration(hour-9) * time.Hour),
			Volume: backup.Volume{Name: name, Cluster: cluster},
		}}
	}
	for name, c := range map[string]struct {
		clusters      string // that backed up the volume "data", one in each hour
		id            string
		chosen, error string
	}{
		"the other cluster's is newer": {"own a", "", "log0", "--id own0"},
		"it is chosen by its ID":       {"own a", "a1", "a1", ""},
		"this cluster's is newer":      {"own a own", "", "own2 log0", ""},
		"this cluster is new":          {"a", "", "a0 log0", ""},
		"the second total loss":        {"a a b b", "", "b3 (or a1) log0", ""},
		"two clusters shared a target": {"a b a b", "", "log0", "--id a2"},
	} {
		selector := backup.Selector{ID: c.id}
		var found []backupapi.Backup
		for hour, cluster := range strings.Fields(c.clusters) {
			found = append(found, of("data", cluster, hour))
		}
		if c.id == "" {
			found = append(found, of("logs", "log", 0))
		}
		chosen, err := choose(found, selector, noon)
		var ids []string
		for _, b := range chosen {
			ids = append(ids, b.ID)
			if other := alternativeTo(b, found, selector, noon); other != nil {
				ids = append(ids, "(or "+other.ID+")")
			}
		}
		if strings.Join(ids, " ") != c.chosen || (err == nil) != (c.error == "") || !strings.Contains(errorText(err), c.error) {
			t.Errorf("%s: chose %q: %v", name, ids, err)
		}
	}
}

func TestARestoreKeepsTheTargetOfTheSchedule(t *testing.T) {
	on := func(name string, scheduled bool, rule backup.RuleTarget) backupapi.Backup {
		return backupapi.Backup{Target: name, Backup: backup.Backup{Scheduled: scheduled, Volume: backup.Volume{Target: rule}}}
	}
	var unknown backup.RuleTarget
	targets := []target{{Target: backupapi.Target{Name: "drawer", Repository: "1"}}, {Target: backupapi.Target{Name: "nas", Repository: "2"}}}
	for name, c := range map[string]struct {
		from   backupapi.Backup
		others []backupapi.Backup
		want   string
	}{
		"renamed":                     {from: on("drawer", false, backup.RuleTarget{Name: "old", Repository: "2"}), want: "nas"},
		"not added yet":               {from: on("drawer", false, backup.RuleTarget{Name: "cloud", Repository: "3"}), want: "cloud"},
		"the name is taken":           {from: on("drawer", false, backup.RuleTarget{Name: "nas", Repository: "3"})},
		"older version, scheduled":    {from: on("nas", true, unknown), want: "nas"},
		"older version, by hand":      {from: on("drawer", false, unknown), others: []backupapi.Backup{on("nas", true, unknown)}, want: "nas"},
		"older version, only by hand": {from: on("drawer", false, unknown)},
	} {
		if got, problem := ruleTarget(c.from, c.others, targets); got != c.want || (problem == "") != (got != "") {
			t.Errorf("%s: %q, %q", name, got, problem)
		}
	}
}
