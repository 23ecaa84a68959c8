package tasks

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// scheduleRequest leaves out what the form has left out.
func scheduleRequest(volume string, a action) (request backupapi.ProtectRequest, err error) {
	request.Volume = volume
	parse := func(text string) *retention.Rule {
		if text == "" {
			return nil
		}
		rule, invalid := retention.Parse(text)
		err = cmp.Or(err, invalid)
		return &rule
	}
	request.Snapshots, request.Backups = parse(a.Schedule.Snapshots), parse(a.Schedule.Backups)
	if request.Backups != nil && !request.Backups.IsZero() {
		request.Target = a.From.Target
	}
	if at := a.Schedule.At; at != nil && err == nil {
		request.At = new(retention.TimeOfDay)
		if *at != "" {
			*request.At, err = retention.ParseTimeOfDay(*at)
		}
	}
	return request, err
}

func (m Machine) setSchedule(ctx context.Context, _ volumeops.Volumes, v csiclient.Volume, a action) (t task, err error) {
	request, err := scheduleRequest(v.ID, a)
	if err != nil {
		return t, err
	}
	now, err := backupapi.Protect.Call(ctx, m.supervisor(), backupapi.ProtectRequest{Volume: v.ID}.Preview())
	t.Current = model.ScheduleSettings(now)
	if err != nil || !maps.Equal(t.Current, a.Seen) { // the request may name a target that is gone
		return t, err
	}
	rows, err := backupapi.Protect.Call(ctx, m.supervisor(), request.Preview())
	if err != nil {
		return t, err
	}
	after := model.ScheduleSettings(rows)
	t.Title = fmt.Sprintf("set the schedule of volume %s: snapshots %s; backups %s", v.Name, after["snapshots"], after["backups"])
	if after["target"] != "" {
		t.Title += " to " + after["target"]
	}
	if rows[0].Surplus != nil {
		t.Warnings = backupapi.EarlyWarnings(*rows[0].Surplus, time.Now())
	}
	t.Run = func(ctx context.Context, _ func(string)) (result, error) {
		_, err := backupapi.Protect.Call(ctx, m.supervisor(), request)
		return result{}, err
	}
	return t, nil
}
