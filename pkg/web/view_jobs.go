package web

import (
	"cmp"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

type jobRow struct {
	model.Job
	Badge badge
	// Name and Result are in the user's language, if the catalogue has them. Reason is like refusal.Headline.
	Name, Result, Reason string
	Language             string // of Name
	Next                 []nextStep
	Repetition           string // the URL that confirms a job again, if it destroys something
}

// jobRows has the jobs that need the user's eye, and the earlier ones, which are folded away.
type jobRows struct{ Current, Earlier []jobRow }

const (
	maxEndedShown = 2
	endedShownFor = 10 * time.Minute
)

// JobRows lists the jobs. Only the page Backups has the earlier ones, unless they were interrupted.
func (v filesView) JobRows() (rows jobRows) {
	ended, volume := 0, v.Volume()
	for i, j := range v.Jobs {
		if v.Page == "volume" && (volume == nil || !concerns(j, *volume)) || v.Page == "buckets" && j.Verb != model.DeleteBucket {
			continue
		}
		isRecent := v.Received.Sub(j.Finished) < endedShownFor && (i == 0 || j.Error != "") && v.Page != startPage
		switch {
		case j.Finished.IsZero():
			rows.Current = append(rows.Current, v.jobRow(j))
		case (j.Interrupted || isRecent) && ended < maxEndedShown:
			rows.Current, ended = append(rows.Current, v.jobRow(j)), ended+1
		case j.Interrupted || v.Page == "backups":
			rows.Earlier = append(rows.Earlier, v.jobRow(j))
		}
	}
	return rows
}

func (v filesView) jobRow(j model.Job) jobRow {
	row := jobRow{Job: j, Badge: v.badge(v.jobState(j)), Name: j.Title, Language: english}
	row.Error, row.Next = v.language.separateSteps(j.Error, j.Steps)
	if j.Destroys {
		name := ""
		if j.Verb == model.DeleteBucket || j.Verb == model.PromoteMirror || j.Verb == model.ForceMirror {
			name = cmp.Or(j.Args...)
		}
		row.Repetition = link("confirm", "verb", j.Verb, "snapshot", j.From.Snapshot, "target", j.From.Target, "backup", j.From.Backup, "name",
			name)
	}
	if v.Language() == english {
		return row
	}
	translate := func(key string, args []string) string {
		values := make([]any, len(args))
		for i, arg := range args {
			values[i] = arg
		}
		if len(values) == 0 {
			return ""
		}
		return v.language.textOr(key, "", values...)
	}
	if name := translate("job."+string(j.Verb), j.Args); name != "" {
		row.Name, row.Language = name, v.Language()
	}
	row.Result = translate("job."+string(j.Verb)+".done", j.Outcome)
	if j.Error != "" && !j.Interrupted {
		row.Reason = v.language.headline(j.Verb, j.Class)
	}
	return row
}

func (v filesView) jobState(j model.Job) (tone, key string) {
	switch {
	case j.Finished.IsZero() && v.Lost != "":
		return unknown, "state.unknown"
	case j.Finished.IsZero() && j.Cancelled:
		return busy, "job.cancelling"
	case j.Finished.IsZero():
		return busy, "backup.running"
	case j.Interrupted:
		return careful, "job.interrupted"
	case j.Error != "":
		return bad, "backup.failed"
	case j.Cancelled:
		return neutral, "phase.cancelled"
	case len(j.Warnings) > 0:
		return careful, "job.warnings"
	}
	return fine, "job.done"
}

// concerns goes by the name for a rollback, which changes the volume's ID, and for a restore, which creates the volume. A volume that was
// created after the job has only reused the name.
func concerns(j model.Job, volume model.Volume) bool {
	hasName := j.Verb == model.RestoreVolume && len(j.Args) > 1 && j.Args[1] == volume.Name ||
		j.Verb == model.RollBack && cmp.Or(j.Args...) == volume.Name
	return volume.HasID(j.Volume) || hasName && (j.Finished.IsZero() || !volume.Created.After(j.Finished))
}
