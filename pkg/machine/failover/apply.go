package failover

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// maxMounts limits the mount points that a peer can ask for.
const maxMounts = 8

// Apply implements mirror.Site. The schedules come first, so that a volume that cannot be mounted is still protected.
func (s Site) Apply(ctx context.Context, a mirror.Application) (effects mirrorapi.Effects, err error) {
	err = s.with(ctx, a.Volume, func(ctx context.Context, client *csiclient.Client, v csiclient.Volume) (err error) {
		add := func(more mirrorapi.Effects, failed error) {
			effects.Changes, effects.Conflicts = append(effects.Changes, more.Changes...), append(effects.Conflicts, more.Conflicts...)
			effects.IsIncomplete, err = effects.IsIncomplete || more.IsIncomplete, errors.Join(err, failed)
		}
		if !a.AreOwn {
			add(s.Schedules.AdoptSchedules(ctx, v, a.Schedules, a.Target, a.DryRun))
		}
		add(s.mount(ctx, client, v, a))
		if a.Share != nil && v.Driver == storage.CephFS {
			add(s.share(ctx, v, a))
		}
		return err
	})
	return effects, err
}

func (s Site) mount(
	ctx context.Context, client *csiclient.Client, v csiclient.Volume, a mirror.Application,
) (e mirrorapi.Effects, err error) {
	mounts := slices.CompactFunc(slices.Clone(a.Mounts), func(a, b mirrorapi.Mount) bool { return a.Path == b.Path })
	if a.AreOwn {
		mounts = a.Mounts
	} else if len(mounts) > maxMounts {
		e.Conflicts, mounts = []string{fmt.Sprintf("only %d of its %d mount points are used", maxMounts, len(mounts))}, mounts[:maxMounts]
	}
	for _, m := range mounts {
		var refusal error
		switch {
		case !a.AreOwn:
			refusal, m.AllowSetuid = s.checkMountPoint(m.Path), false
		case m.Machine != s.Machine:
			refusal = fault.New(fault.Precondition, "it was mounted on %s", m.Machine)
		}
		if refusal == nil {
			refusal = client.CheckTarget(v, m.Path, m.Block)
		}
		if refusal != nil {
			e.Conflicts = append(e.Conflicts, fmt.Sprintf("not mounted at %.200q: %v; `%s` mounts it", m.Path, refusal,
				s.Command("volume", "mount", v.Name, "PATH")))
			continue
		}
		e.Changes = append(e.Changes, "mount at "+m.Path+map[bool]string{true: ", read-only"}[m.ReadOnly])
		if !a.DryRun {
			o := csiclient.MountOptions{Target: m.Path, Block: m.Block, ReadOnly: m.ReadOnly, Confined: m.Confined, AllowSetuid: m.AllowSetuid}
			err = errors.Join(err, client.Mount(ctx, v, o))
		}
	}
	return e, err
}

func (s Site) checkMountPoint(path string) error {
	targets, err := s.Schedules.Targets()
	if err != nil {
		return fmt.Errorf("the backup targets are unknown: %w", err)
	}
	reserved := []string{s.Dir}
	for _, t := range targets {
		if filepath.IsAbs(t.Location) {
			reserved = append(reserved, t.Location)
		}
	}
	return checkMountPoint(path, []string{"/mnt", "/srv"}, reserved)
}

// checkMountPoint keeps a peer from putting its files where this machine would run or trust them, and from hiding a backup.
func checkMountPoint(path string, allowed, reserved []string) error {
	const maxLength = 200
	switch {
	case path != filepath.Clean(path) || len(path) > maxLength || strings.ContainsFunc(path, func(r rune) bool { return !unicode.IsPrint(r) }),
		!slices.ContainsFunc(allowed, func(dir string) bool { return strings.HasPrefix(path, dir+"/") }):
		return fault.New(fault.Denied, "a peer's mount point must be below %s", strings.Join(allowed, " or "))
	case pathid.Resolve(path) != path:
		return fault.New(fault.Denied, "a symbolic link leads from there to %q", pathid.Resolve(path))
	}
	for _, dir := range reserved {
		if pathid.Within(path, dir) || pathid.Within(dir, path) {
			return fault.New(fault.Denied, "it overlaps %s, which has backups or the cluster's files", dir)
		}
	}
	return nil
}

func (s Site) share(ctx context.Context, v csiclient.Volume, a mirror.Application) (mirrorapi.Effects, error) {
	d, conflicts := *a.Share, []string(nil)
	if d.NFS != nil && !a.AreOwn && !a.NFS {
		d.NFS, conflicts = nil, []string{"its NFS export is left out, because the networks here may differ: --nfs includes it"}
	}
	if d.SMB == nil && d.NFS == nil {
		return mirrorapi.Effects{Conflicts: conflicts}, nil
	}
	e, err := s.Shares.Adopt(ctx, v, d, a.Passwords, a.DryRun)
	e.Conflicts = append(conflicts, e.Conflicts...)
	return e, err
}
