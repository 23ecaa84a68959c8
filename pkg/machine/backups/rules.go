package backups

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// findVolume returns a volume that snapshots can be taken of.
func (x *access) findVolume(ctx context.Context, name, volumeType string) (*volumeapi.Record, error) {
	v, err := x.csi.Find(ctx, name, backup.DriverOf(volumeType))
	if err != nil {
		return nil, err
	}
	r, err := x.lookUp(ctx, record.KindVolume, v.Driver, v.ID)
	switch {
	case err != nil:
		return nil, err
	case r == nil || r.State != string(record.Ready):
		return nil, fault.New(fault.Precondition, "volume %s is not ready, or has never been used through Holdfast", name)
	case r.Parameters[backingSnapshot] == "true" || r.Context[temporaryKey] != "":
		return nil, fault.New(fault.Precondition, "volume %s only shows a snapshot: name the volume of that snapshot", name)
	}
	return r, nil
}

// LineageOf is lineageOf for the web page's links.
func LineageOf(r volumeapi.Record) string { return lineageOf(&r) }

// lineageOf identifies a volume among those of its name. Unlike the ID, the time of its creation survives a rollback.
func lineageOf(r *volumeapi.Record) string { return strconv.FormatInt(r.Created.UnixNano(), 36) }

// protectable is a volume or a bucket that exists.
type protectable struct {
	name, kind, lineage string
	volume              *volumeapi.Record // nil for a bucket
	bucket              s3.Bucket
}

func protectableOf(r *volumeapi.Record) protectable {
	return protectable{name: r.Name, kind: backup.TypeOf(r.Driver), lineage: lineageOf(r), volume: r}
}

// findProtectable looks only for a volume if the type is "".
func (x *access) findProtectable(ctx context.Context, name, kind string) (protectable, error) {
	if kind == backup.TypeBucket {
		return x.findBucket(ctx, name)
	}
	r, err := x.findVolume(ctx, name, kind)
	if err != nil {
		return protectable{}, err
	}
	return protectableOf(r), nil
}

// claim makes a state describe this volume or bucket. It forgets what belongs to a deleted one of the same name.
func (v *volumeState) claim(p protectable) error {
	if r := v.Restoring; r != nil && (p.volume == nil && cmp.Or(v.ID, p.lineage) == p.lineage ||
		p.volume != nil && p.volume.Context[backupapi.RestoreMark] == r.Token) {
		return fault.New(fault.Busy, "%s", cmp.Or(r.Error, v.subject()+" is being restored"))
	}
	if v.ID != p.lineage {
		*v = volumeState{Name: v.Name, Type: v.Type, ID: p.lineage}
	}
	return nil
}

func (v *volumeState) setRules(snapshots, backups retention.Rule, target string, now time.Time) {
	if snapshots != v.Snapshots {
		v.SnapshotsSince, v.SnapshotError = now, ""
	}
	if backups.IsZero() {
		target = ""
	}
	if v.Backups.IsZero() || target != v.Target {
		v.BackupsSince = now
	}
	if h, known := v.History[target]; known {
		h.Failed = time.Time{} // the user may have fixed the cause
		v.History[target] = h
	}
	v.Snapshots, v.Backups, v.Target = snapshots, backups, target
	_, v.Offset = now.Zone()
}

// protect changes a volume's rules, and returns its state.
func (x scheduler) protect(ctx context.Context, request backupapi.ProtectRequest) ([]statusapi.Protected, error) {
	r, err := x.findProtectable(ctx, request.Volume, request.Type)
	if err != nil {
		return nil, err
	}
	all, err := x.view(ctx)
	if err != nil {
		return nil, err
	}
	result := volumeState{Name: r.name, Type: r.kind}
	var commands commandPair
	x.commanding.RLock()
	defer x.commanding.RUnlock()
	change := func(v *volumeState) error {
		if v.isBucket() && request.Backups != nil && v.Restoring != nil && v.Restoring.Error != "" {
			v.Restoring = nil // see describeIncomplete
		}
		if err := v.claim(r); err != nil {
			return err
		}
		err := x.applyRequest(ctx, v, request)
		if err == nil {
			commands, err = x.applyOptions(ctx, v, r.volume, request)
		}
		result = *v
		return err
	}
	old := result
	if request.DryRun {
		if i := slices.IndexFunc(all.volumes, func(v volumeState) bool { return v.key() == result.key() && v.ID == r.lineage }); i >= 0 {
			old, result = all.volumes[i], all.volumes[i]
		}
		err = change(&result)
	} else {
		err = x.updateVolume(ctx, result.Type, result.Name, change)
		x.wake.Wake()
	}
	rows := all.rowsOf(result, x.Now())
	if o := rows[0].Options; o != nil {
		o.Before, o.After = commands.Before, commands.After
	}
	if err == nil && request.DryRun && request.ChangesExpiry() {
		rows[0].Surplus, err = x.findSurplus(ctx, ruleChange{old, result, x.describeVolume(r, result, all.targets)}, all, request)
	}
	return rows, err
}

func (x scheduler) applyRequest(ctx context.Context, v *volumeState, request backupapi.ProtectRequest) error {
	snapshots, backups := *cmp.Or(request.Snapshots, &v.Snapshots), *cmp.Or(request.Backups, &v.Backups)
	if request.Backups == nil && request.Target != "" {
		backups = backups.Union(v.Targetless)
	}
	var t target
	err := checkRules(snapshots, backups)
	switch {
	case err != nil:
	case !backups.IsZero():
		t, err = x.repositories.findTarget(ctx, cmp.Or(request.Target, v.Target))
	case request.Target != "":
		err = fault.New(fault.Invalid, "--to needs a rule for backups, such as --backups daily=30")
	}
	if err == nil && v.isBucket() {
		err = x.checkBucketRules(request, snapshots, t)
	}
	if err == nil {
		v.setRules(snapshots, backups, t.Name, x.Now())
	}
	if err == nil && (request.Backups != nil || request.Target != "") {
		v.Targetless = retention.Rule{}
	}
	return err
}

// applyOptions returns the volume's commands, if this machine has them. r is nil for a bucket.
func (x scheduler) applyOptions(
	ctx context.Context, v *volumeState, r *volumeapi.Record, request backupapi.ProtectRequest,
) (commands commandPair, err error) {
	o := &v.Options
	o.At, o.Exclude = *cmp.Or(request.At, &o.At), *cmp.Or(request.Exclude, &o.Exclude)
	o.BandwidthLimit = *cmp.Or(request.BandwidthLimit, &o.BandwidthLimit)
	if err := o.Check(v.Backups); err != nil {
		return commands, err
	}
	if r != nil && r.Block && len(o.Exclude) > 0 {
		return commands, fault.New(fault.Invalid, "volume %s is a raw block volume, so it has no paths to exclude", v.Name)
	}
	if request.Exclude != nil && r != nil {
		if err := x.refuseMountPaths(ctx, r, o.Exclude); err != nil {
			return commands, err
		}
	}
	if commands, err = x.applyCommands(v, request); err != nil {
		return commands, err
	}
	if v.Target != "" && v.Commands.Machine != "" {
		t, err := x.repositories.findTarget(ctx, v.Target)
		if err == nil && t.Machine != "" && t.Machine != v.Commands.Machine {
			return commands, fault.New(fault.Precondition, "the commands run on %s, but only %s can reach target %s: choose another target, or "+
				"set the commands there", v.Commands.Machine, t.Machine, t.Name)
		}
	}
	return commands, nil
}

// refuseMountPaths refuses an excluded path that starts at this machine's root, because it would exclude nothing.
func (x scheduler) refuseMountPaths(ctx context.Context, r *volumeapi.Record, patterns []string) error {
	volume, err := x.csi.Find(ctx, r.ID, r.Driver)
	for _, mount := range volume.Mounts {
		for _, pattern := range patterns {
			rest, below := strings.CutPrefix(pattern, mount+"/")
			if !below {
				continue
			}
			first, _, _ := strings.Cut(strings.TrimPrefix(pattern, "/"), "/")
			if _, missing := os.Lstat(filepath.Join(mount, first)); missing != nil {
				return fault.New(fault.Invalid, "excluded paths start at the volume's root, not at its mount point %s: write %q", mount, "/"+rest)
			}
		}
	}
	return err
}
