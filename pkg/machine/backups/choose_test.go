package backups

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
)

func TestRestoreChoiceInDoubt(t *testing.T) {
	s := New(Config{FSID: "own", Now: func() time.Time { return noon }})
	of := func(name, cluster string, hour int) backupapi.Backup {
		cluster, empty := strings.CutSuffix(cluster, "-empty")
		return backupapi.Backup{Backup: backup.Backup{
			ID: cluster + string(rune('0'+hour)), Time: noon.Add(time.Duration(hour-9) * time.Hour), Empty: empty,
			Volume: backup.Volume{Name: name, Cluster: cluster},
		}}
	}
	for name, c := range map[string]struct {
		clusters      string // that backed up the volume "data", one in each hour
		id            string
		chosen, named string
	}{
		"the other cluster's is newer":      {"own a", "", "log0", "a1 own0"},
		"a third cluster's is between":      {"own b a", "", "log0", "a2 own0"},
		"it is chosen by its ID":            {"own a", "a1", "a1", ""},
		"this cluster's is newer":           {"own a own", "", "own2 log0", ""},
		"this cluster is new":               {"a", "", "a0 log0", ""},
		"the second total loss":             {"a a b b", "", "log0", "b3 a1"},
		"two clusters shared a target":      {"a b a b", "", "log0", "b3 a2"},
		"the volume was wiped":              {"own own own-empty own-empty", "", "log0", "own3 own1"},
		"it was created again after a loss": {"a own-empty", "", "log0", "own1 a0"},
		"the empty one is chosen by its ID": {"own own-empty", "own1", "own1", ""},
		"it never had files":                {"own-empty own-empty", "", "own1 log0", ""},
		"it has files again":                {"own own-empty own", "", "own2 log0", ""},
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
		var ids, named []string
		for _, b := range chosen {
			doubt := s.checkChoice(b, found, selector)
			if doubt == nil {
				ids = append(ids, b.ID)
			}
			for _, match := range regexp.MustCompile(`--id (\w+)`).FindAllStringSubmatch(errorText(doubt), -1) {
				named = append(named, match[1])
			}
		}
		if err != nil || strings.Join(ids, " ") != c.chosen || strings.Join(named, " ") != c.named {
			t.Errorf("%s: chose %q, and named %q: %v", name, ids, named, err)
		}
	}
}

func TestRestoreKeepsTheTargetOfTheSchedule(t *testing.T) {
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
