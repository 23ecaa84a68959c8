package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/browse"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

// This file gives the web page access to the files in snapshots and backups.

// Source is a snapshot, or a backup on a target. Both are given by their IDs.
type Source struct{ Snapshot, Target, Backup string }

// Content is an open Source.
type Content struct {
	browse.Tree
	Volume string
	Time   time.Time

	IsBucket bool
}

func (s *Service) runJob(ctx context.Context, do func(context.Context, *session) error) error {
	_, err := quiet(serve(s, newSession, func(x *session, ctx context.Context, none jsonrpc.None) (jsonrpc.None, error) {
		return none, do(ctx, x)
	}))(ctx, jsonrpc.None{})
	return err
}

// Browse runs work on the files of a source.
func (s *Service) Browse(ctx context.Context, from Source, work func(context.Context, Content) error) error {
	return s.runJob(ctx, func(ctx context.Context, x *session) error {
		if from.Snapshot != "" {
			return x.temporaries.browseSnapshot(ctx, from.Snapshot, work)
		}
		return x.restorer.read(ctx, backupapi.Backup{Target: from.Target}, func(repo restic.Repository) error {
			all, err := backup.List(ctx, repo)
			i := slices.IndexFunc(all, func(b backup.Backup) bool { return from.Backup != "" && b.HasID(from.Backup) })
			if i < 0 {
				return cmp.Or(err, fault.New(fault.NotFound, "target %s no longer has backup %.8s", from.Target, from.Backup))
			}
			b := all[i]
			return work(ctx, Content{browse.Backup{Repository: repo, Backup: b}, b.Volume.Name, b.Time, b.Volume.Type == backup.TypeBucket})
		})
	})
}

// Restored describes how restored files differ from the originals.
type Restored struct {
	Reduced int      // see browse.Restore
	Limits  []string // of the installed restic
}

// RestoreInto restores paths into a new folder of a volume; see browse.Restore. It sets the destination's Root and Worker.
func (s *Service) RestoreInto(
	ctx context.Context, from Source, names []string, v csiclient.Volume, to browse.Destination,
) (r Restored, _ error) {
	unlock, err := s.restoring.Lock(ctx, v.ID)
	if err != nil {
		return r, err
	}
	defer unlock()
	err = s.Browse(ctx, from, func(ctx context.Context, content Content) error {
		entries, err := browse.Select(ctx, content, names)
		if b, isBackup := content.Tree.(browse.Backup); isBackup && err == nil {
			var version restic.Version
			version, err = b.Repository.Version(ctx)
			r.Limits = b.Backup.Limits(version)
		}
		if err != nil {
			return err
		}
		return s.withSession(ctx, func(ctx context.Context, x *session) error {
			return x.temporaries.withMountPoint(ctx, func(m mountPoint) (err error) {
				if err = x.csi.Mount(ctx, v, csiclient.MountOptions{Target: m.path(), Temporary: true, Confined: true}); err == nil {
					err = browse.Seal(m.path())
				}
				if err == nil {
					to.Root, to.Worker = m.path(), s.Machine
					r.Reduced, err = browse.Restore(ctx, content, entries, to)
				}
				return err
			})
		})
	})
	return r, err
}

func (x restorer) restoreFromSnapshot(ctx context.Context, request backupapi.SnapshotRequest) (path string, err error) {
	x.say("mounting the snapshot")
	err = x.temporaries.browseSnapshot(ctx, request.Snapshot, func(ctx context.Context, content Content) error {
		entry, err := content.Stat(ctx, string(request.Path))
		if err == nil {
			x.say("copying the files")
			path, err = browse.RestoreAsRoot(ctx, content, entry, string(request.Into), request.DryRun)
		}
		return err
	})
	_ = x.temporaries.closeSnapshots(context.WithoutCancel(ctx), 0) // the next pass tries again
	return backup.Printable(path), err
}

// IsTemporary reports whether a volume only exists while a backup or the web page reads it.
func IsTemporary(v csiclient.Volume) bool { return v.Context[temporaryKey] != "" }
