package backups

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
)

// planRules returns the state that a restored volume starts with. It describes the schedule in the result, and warns of each part of the
// backup's rules that does not come back.
func (x restorer) planRules(ctx context.Context, name string, others []backupapi.Backup, result *backupapi.Restored) (volumeState, error) {
	old := result.From.Volume
	v := volumeState{Name: name, Type: old.Type}
	warn := func(format string, args ...any) {
		result.Warnings = append(result.Warnings, fmt.Sprintf(format, args...))
	}
	protect := func(words ...string) string {
		return x.Command(append([]string{backup.Noun(old.Type), "protect", name}, words...)...)
	}
	if old.Commands {
		warn("commands ran before or after this volume's snapshots, and are not restored: set them again with `%s`",
			protect("--before", "COMMAND", "--after", "COMMAND"))
	}
	if name != old.Name {
		if !old.Snapshots.IsZero() || !old.Backups.IsZero() {
			warn("a copy under another name gets no schedule: `%s` sets one", protect(ruleFlags(old)...))
		}
		return v, nil
	}
	if v.LostMirror = backup.Printable(old.Mirror); v.LostMirror != "" {
		warn("%s", x.describeLostMirror(v))
	}
	v.CommandsLost = old.Commands
	all, err := x.view(ctx)
	if err != nil {
		return v, err
	}
	targetName, problem := ruleTarget(result.From, others, all.targets)
	v.Options = old.Options
	if problem == "" || old.Backups.IsZero() {
		problem = errorText(old.Options.Check(old.Backups))
	}
	backups := old.Backups
	if problem != "" {
		v.Options, backups = backup.Options{}, retention.Rule{}
		warn("it has no schedule for backups, because %s. To set it again, run `%s`", problem, protect(ruleFlags(old)...))
	} else if !backups.IsZero() && !slices.ContainsFunc(all.targets, func(t target) bool { return t.Name == targetName }) {
		warn("the scheduled backups go to target %s, which this cluster lacks: add it, or choose another one with `%s`",
			targetName, protect("--to", "TARGET"))
	}
	v.setRules(old.Snapshots, backups, targetName, x.Now())
	if !v.Snapshots.IsZero() || !v.Backups.IsZero() {
		result.Schedule = &all.rowsOf(v, x.Now())[0]
	}
	return v, nil
}

// ruleTarget returns the name that the target of a backup's rule has in this cluster, or would have if it were added.
func ruleTarget(b backupapi.Backup, others []backupapi.Backup, targets []target) (name, problem string) {
	wanted := b.Volume.Target
	if i := slices.IndexFunc(targets, func(t target) bool { return t.Repository == wanted.Repository }); i >= 0 && wanted.Repository != "" {
		return targets[i].Name, ""
	}
	switch {
	case b.Scheduled:
		return b.Target, ""
	case wanted.Repository != "" && slices.ContainsFunc(targets, func(t target) bool { return t.Name == wanted.Name }):
		return "", "target " + wanted.Name + " is now another repository"
	case wanted.Name != "":
		return wanted.Name, ""
	}
	for _, other := range slices.Backward(others) { // older versions did not store the target
		if other.Scheduled && other.Volume.Same(b.Volume) && other.Volume.Lineage == b.Volume.Lineage && !other.Time.After(b.Time) {
			return other.Target, ""
		}
	}
	return "", "the backup does not name the schedule's target"
}

// ruleFlags returns the flags of `volume protect` that set a backup's rules.
func ruleFlags(v backup.Volume) (flags []string) {
	add := func(wanted bool, words ...string) {
		if wanted {
			flags = append(flags, words...)
		}
	}
	add(!v.Snapshots.IsZero(), "--snapshots", v.Snapshots.String())
	add(!v.Backups.IsZero(), "--backups", v.Backups.String(), "--to", "TARGET")
	add(v.Options.At != 0, "--at", v.Options.At.String())
	add(v.Options.BandwidthLimit != 0, "--bandwidth-limit", fmt.Sprint(int64(v.Options.BandwidthLimit)/1024, "KiB"))
	for _, pattern := range v.Options.Exclude {
		add(true, "--exclude", pattern)
	}
	return flags
}
