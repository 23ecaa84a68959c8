package tasks

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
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

// protectable is a volume or a bucket. The ID of a volume implies its kind.
type protectable struct{ id, name, kind string }

func (p protectable) String() string { return backup.Subject(p.kind, p.name) }

func (m Machine) protectVolume(ctx context.Context, _ volumeops.Volumes, v csiclient.Volume, a action) (task, error) {
	return m.protect(ctx, protectable{id: v.ID, name: v.Name}, a)
}

func (m Machine) protect(ctx context.Context, p protectable, a action) (task, error) {
	if a.Verb == model.SetSchedule {
		return m.setSchedule(ctx, p, a)
	}
	if p.kind == backup.TypeBucket {
		return m.backUp(p, a), s3.CheckBucketName(p.name) // without a name, everything would be backed up
	}
	return m.backUp(p, a), nil
}

func (m Machine) setSchedule(ctx context.Context, v protectable, a action) (t task, err error) {
	request, err := scheduleRequest(v.id, a)
	if err != nil {
		return t, err
	}
	request.Type = v.kind
	now, err := backupapi.Protect.Call(ctx, m.supervisor(), backupapi.ProtectRequest{Volume: v.id, Type: v.kind}.Preview())
	t.Current = model.ScheduleSettings(now)
	if err != nil || !maps.Equal(t.Current, a.Seen) { // the request may name a target that is gone
		return t, err
	}
	rows, err := backupapi.Protect.Call(ctx, m.supervisor(), request.Preview())
	if err != nil {
		return t, err
	}
	after := model.ScheduleSettings(rows)
	t.Title = fmt.Sprintf("set the schedule of %s: snapshots %s; backups %s", v, after["snapshots"], after["backups"])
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
