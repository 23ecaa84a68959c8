package tasks

import (
	"context"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func (m Machine) cancelInvitation(_ context.Context, a action) (task, error) {
	return task{Title: "cancelled invitation " + a.Name, Run: func(ctx context.Context, _ func(string)) (r result, _ error) {
		cancelled, err := machineapi.Invitations.Call(ctx, m.supervisor(), machineapi.InvitationsRequest{ID: a.Name, Cancel: true})
		for _, i := range cancelled {
			if warning := machineapi.CancellationWarning(i, m.command()); warning != "" {
				r.Warnings = append(r.Warnings, warning)
			}
		}
		return r, err
	}}, nil
}

// maintain never forces a stop, and never allows writes to a single copy.
func (m Machine) maintain(_ context.Context, a action) (task, error) {
	request := machineapi.Maintenance{Why: a.Name, Stop: a.Stop, IsMember: m.IsMember}
	request.Machine, request.End = a.Node, a.Verb == model.EndMaintenance
	t := task{Title: "started the maintenance of " + a.Node}
	if request.End {
		t.Title = "ended the maintenance of " + a.Node
	} else if a.Stop {
		t.Title, t.IsJob, t.Args = "stop of "+a.Node+" for maintenance", true, []string{a.Node}
		t.Undo = func(ctx context.Context) error {
			end, err := m.maintain(ctx, action{Verb: model.EndMaintenance, Node: a.Node, User: a.User})
			if err == nil {
				_, err = end.Run(ctx, noProgress)
			}
			return err
		}
	}
	t.Run = func(ctx context.Context, progress func(string)) (result, error) {
		request.Maintain = func(r machineapi.MaintainRequest) error {
			_, err := machineapi.Maintain.Call(ctx, m.supervisor(), r)
			return err
		}
		request.Follow = func(done func(*statusapi.Machines) bool) error {
			return wait.Until(ctx, time.Second, func() (bool, error) {
				all, err := machineapi.List.Call(ctx, m.supervisor(), jsonrpc.None{})
				if err != nil || done(all) {
					return true, err
				}
				progress(strings.Join(all.Work, "; "))
				return false, nil
			})
		}
		request.Record = func(why string) error {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			client, err := m.Coordinators(ctx, a.User)
			if err != nil {
				return err
			}
			defer client.Close()
			return machineapi.RecordMaintenance(ctx, client, a.Node, why)
		}
		var r result
		all, err := machineapi.List.Call(ctx, m.supervisor(), jsonrpc.None{})
		if err == nil && a.Stop && machineapi.RestartWarning(all, a.Node) != "" {
			r.Warnings = []string{machineapi.RestartWarning(all, a.Node)}
		}
		return r, request.Run()
	}
	return t, nil
}
