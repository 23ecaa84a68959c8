package web

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// preset is a schedule that the page offers in words.
type preset struct{ Name, Snapshots, Backups string }

func presets() []preset {
	return []preset{
		{"standard", "hourly=24,daily=7", "daily=30,monthly=12"},
		{"light", "daily=7", "weekly=4,monthly=3"},
		{"long", "hourly=24,daily=30", "daily=30,monthly=12,yearly=5"},
		{"off", noRule, noRule},
	}
}

// parseSchedule leaves unchanged what the form does not have. A form without a target has no backups.
func (v submission) parseSchedule(to *model.Schedule, form url.Values) error {
	if form.Get("kind") == "preset" {
		i := slices.IndexFunc(presets(), func(p preset) bool { return p.Name == form.Get("preset") })
		if i < 0 {
			return errors.New(v.language.text("error.preset"))
		}
		to.Snapshots = presets()[i].Snapshots
		if form.Has("target") || presets()[i].Backups == noRule {
			to.Backups = presets()[i].Backups
		}
		return nil
	}
	if form.Has("at") {
		to.At = new(strings.TrimSpace(form.Get("at")))
	}
	for prefix, rule := range map[string]*string{"snapshots": &to.Snapshots, "backups": &to.Backups} {
		var parts []string
		sent := false
		for _, period := range periods() {
			sent = sent || form.Has(prefix+"-"+period)
			if count := strings.TrimSpace(form.Get(prefix + "-" + period)); count != "" {
				parts = append(parts, period+"="+count)
			}
		}
		if sent && len(parts) < len(periods()) {
			return errors.New(v.language.text("error.numbers"))
		}
		if form.Has(prefix + "-" + quarterHourly) {
			parts = append(parts, quarterHourly+"="+strings.TrimSpace(form.Get(prefix+"-"+quarterHourly)))
		}
		*rule = strings.Join(parts, ",")
	}
	return nil
}

// RuleText describes a rule, as in "24 hourly, 7 daily".
func (v *view) RuleText(text string) string {
	r, err := retention.Parse(cmp.Or(text, noRule))
	if err != nil {
		return text
	}
	var parts []string
	if r.QuarterHourly > 0 {
		parts = append(parts, v.language.text("rule."+quarterHourly, r.QuarterHourly))
	}
	for i, count := range []int{r.Hourly, r.Daily, r.Weekly, r.Monthly, r.Yearly} {
		if count > 0 {
			parts = append(parts, v.language.text("rule."+periods()[i], count))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), v.language.text("rule.none"))
}

type scheduleView struct {
	Snapshots, Backups, Target, At string
	Settings                       model.Settings
	Presets                        []preset
	// Preset is the name of the preset that the schedule equals, or "".
	Preset    string
	MayExpire bool // a new rule would also apply to the snapshots and backups of a stopped schedule
}

// IsSet reports whether anything is scheduled.
func (s scheduleView) IsSet() bool { return s.Snapshots != noRule || s.Backups != noRule }

// Schedule returns the rules of the volume's page.
func (v backupsView) Schedule() scheduleView {
	volume := v.Volume()
	rows := slices.DeleteFunc(slices.Clone(v.Protected), func(p statusapi.Protected) bool { return !v.isAbout(p, *volume) })
	now := model.ScheduleSettings(rows)
	s := scheduleView{Snapshots: now["snapshots"], Backups: now["backups"], Target: now["target"], At: now["at"], Settings: now,
		Presets: presets()}
	for _, p := range s.Presets {
		if p.Snapshots == s.Snapshots && (p.Backups == s.Backups || len(v.BackupTargets) == 0) && s.IsSet() && s.Preset == "" {
			s.Preset = p.Name
		}
	}
	wasScheduled := func(s model.Snapshot) bool { return s.Volume == volume.Name && strings.Contains(s.Name, "-auto-") }
	s.MayExpire = !s.IsSet() && (slices.ContainsFunc(rows, func(p statusapi.Protected) bool { return !p.LastBackup.IsZero() }) ||
		slices.ContainsFunc(v.BackupTargets, func(t model.BackupTarget) bool { return t.HadBackups }) ||
		slices.ContainsFunc(v.Storage.Snapshots, wasScheduled))
	if !s.IsSet() {
		s.Presets = s.Presets[:len(s.Presets)-1]
	}
	return s
}
