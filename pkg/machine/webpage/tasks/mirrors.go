package tasks

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func (m Machine) runMirror(_ context.Context, a action) (task, error) {
	request, title := mirrorapi.VolumeRequest{Volume: a.Name, Compare: a.Verb == model.CompareMirror}, "transfer of volume "+a.Name
	if request.Compare {
		title = "comparison of volume " + a.Name + " with its copy"
	}
	return task{Title: title, IsJob: true, Args: []string{a.Name}, Run: func(ctx context.Context, progress func(string)) (result, error) {
		_, err := mirrorapi.Run.Call(ctx, m.supervisor(), request, progress)
		return result{}, err
	}}, nil
}

// promoteMirror applies only the settings that the user has seen, and creates no NFS export.
func (m Machine) promoteMirror(ctx context.Context, a action) (task, error) {
	request := mirrorapi.VolumeRequest{Volume: a.Name, Force: a.Verb == model.ForceMirror, DryRun: true}
	preview, err := mirrorapi.Promote.Call(ctx, m.supervisor(), request, noProgress)
	request.DryRun, request.Approval = false, a.Approval
	loss := &model.Loss{
		Confirmation: a.Name, Name: a.Name, Warnings: slices.Concat(preview.Changes, preview.Conflicts), Approval: preview.Approval,
	}
	if request.Force {
		loss.Time = preview.Complete
	}
	return task{
		Title: "promotion of volume " + a.Name, IsJob: true, RunsToEnd: true, Args: []string{a.Name}, Loss: loss,
		Run: func(ctx context.Context, progress func(string)) (result, error) {
			outcome, err := mirrorapi.Promote.Call(ctx, m.supervisor(), request, progress)
			return result{Warnings: outcome.Conflicts}, err
		},
	}, err
}
