package tasks

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/disk/usb"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// findTarget returns the zero value if there is no target of that name.
func (m Machine) findTarget(ctx context.Context, name string) (backupapi.Target, error) {
	all, err := backupapi.Targets.Call(ctx, m.supervisor(), jsonrpc.None{})
	if i := slices.IndexFunc(all, func(t backupapi.Target) bool { return t.Name == name }); i >= 0 {
		return all[i], err
	}
	return backupapi.Target{}, err
}

// addBackupTarget does not change a target, because that would remove the options that the page cannot set.
func (m Machine) addBackupTarget(ctx context.Context, a action) (task, error) {
	request, err := m.targetRequest(a)
	if err != nil {
		return task{}, err
	}
	shown := request.Location[strings.LastIndex(request.Location, "@")+1:] // a login in the URL is refused only later
	old, err := m.findTarget(ctx, a.Name)
	if old.Repository != "" {
		err = fault.New(fault.Exists, "backup target %s already exists. If you have not seen its password, print it with "+
			"`%s backup target password %s`, or remove the target and add a new location", a.Name, m.command(), shell.Quote(a.Name))
	}
	return task{
		Title: "added backup target " + a.Name + " at " + shown,
		Run: func(ctx context.Context, progress func(string)) (result, error) {
			added, err := backupapi.AddTarget.Call(ctx, m.supervisor(), request, progress)
			return result{
				Summary: added.Summary(), Warnings: added.Warnings, Password: model.Secret(added.Password), Location: added.Location,
			}, err
		},
	}, err
}

func (m Machine) removeBackupTarget(ctx context.Context, a action) (task, error) {
	t, err := m.findTarget(ctx, a.From.Target)
	if err == nil && t.Name == "" {
		err = fault.New(fault.NotFound, "there is no backup target %q", a.From.Target)
	}
	return task{
		Title: "removed backup target " + t.Name, Loss: &model.Loss{Confirmation: t.Name, Target: t.Name},
		Run: func(ctx context.Context, _ func(string)) (result, error) {
			_, err := backupapi.RemoveTarget.Call(ctx, m.supervisor(), t.Name)
			return result{}, err
		},
	}, err
}

func (m Machine) backUp(v protectable, a action) task {
	request := backupapi.RunRequest{Volume: v.id, Type: v.kind, Target: a.From.Target}
	return task{
		Title: "backup of " + v.String() + " to " + a.From.Target, IsJob: true, Args: []string{v.name, a.From.Target},
		Run: func(ctx context.Context, progress func(string)) (r result, _ error) {
			saved, err := backupapi.Run.Call(ctx, m.supervisor(), request, progress)
			for _, s := range saved {
				r.Summary = fmt.Sprintf("backup %s has %s with %s", s.ShortID(), plural.Count(int(s.Files), "file"), s.Size)
				r.Args, r.Warnings = []string{s.ShortID(), fmt.Sprint(s.Files), s.Size.String()}, s.AllWarnings(m.command())
			}
			return r, err
		},
	}
}

func (m Machine) testBackups(_ context.Context, a action) (task, error) {
	return task{
		Title: "test of backup target " + a.From.Target, IsJob: true, Args: []string{a.From.Target},
		Run: func(ctx context.Context, progress func(string)) (result, error) {
			tested, err := backupapi.Test.Call(ctx, m.supervisor(), backupapi.TestRequest{Target: a.From.Target}, progress)
			if err == nil && tested.Volumes == 0 {
				return result{Warnings: []string{tested.Summary()}}, nil
			}
			return result{Summary: tested.Summary(), Args: []string{strconv.Itoa(tested.Volumes)}}, err
		},
	}, nil
}

func queryOf(b backupapi.Backup) backupapi.Query {
	return backupapi.Query{Target: b.Target, Selector: backup.Selector{Name: b.Volume.Name, Type: b.Volume.Type, ID: b.ID}}
}

// findBackup also counts the other backups of its volume on the target.
func (m Machine) findBackup(ctx context.Context, at model.Place) (b backupapi.Backup, others int, _ error) {
	all, err := backupapi.List.Call(ctx, m.supervisor(), backupapi.Query{Target: at.Target}, noProgress)
	found := slices.DeleteFunc(slices.Clone(all), func(b backupapi.Backup) bool { return !b.HasID(at.Backup) })
	if len(found) != 1 || at.Backup == "" {
		return b, 0, cmp.Or(err, fault.New(fault.NotFound, "target %s no longer has backup %.8s", at.Target, at.Backup))
	}
	b = found[0]
	return b, len(slices.DeleteFunc(all, func(other backupapi.Backup) bool {
		return other.ID == b.ID || other.Empty || !other.Volume.Same(b.Volume) || other.Volume.Lineage != b.Volume.Lineage
	})), nil
}

func (m Machine) deleteBackup(ctx context.Context, a action) (task, error) {
	b, others, err := m.findBackup(ctx, a.From)
	loss := &model.Loss{Confirmation: b.ShortID(), Volume: b.Volume.Name, Target: b.Target, Time: b.Time}
	if others == 0 {
		loss.Warnings = []string{"no other backup on target " + b.Target + " has files of this volume"}
	}
	return task{
		Title: fmt.Sprintf("deletion of backup %s of %s", b.ShortID(), b.Volume.Subject()), Loss: loss, IsJob: true,
		Args: []string{b.ShortID(), b.Volume.Name},
		Run: func(ctx context.Context, progress func(string)) (result, error) {
			_, err := backupapi.Delete.Call(ctx, m.supervisor(), queryOf(b), progress)
			return result{}, err
		},
	}, err
}

// BackupTargets converts the targets for the page of a machine.
func BackupTargets(all []backupapi.Target, machine string) (list []model.BackupTarget) {
	for _, t := range all {
		if t.Machine == machine {
			t.Machine = ""
		}
		list = append(list, model.BackupTarget{
			Name: t.Name, Location: t.Location, Elsewhere: t.Machine, Incomplete: t.Repository == "", AppendOnly: t.AppendOnly,
			Local: t.Local || t.OnSystemDisk, HadBackups: t.HadBackups,
			USB: usb.UUIDOf(t.Location) != "", Mounted: usb.IsMounted(t.Location), Free: t.Free,
		})
	}
	return list
}
