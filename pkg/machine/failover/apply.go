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
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// maxMounts limits the mount points that a peer can ask for.
const maxMounts = 8

// Apply implements mirror.Site. The schedules come first, so that a volume that cannot be mounted is still protected.
func (s Site) Apply(ctx context.Context, a mirror.Application) (effects mirrorapi.Effects, err error) {
	err = s.with(ctx, a.Volume, func(ctx context.Context, client *csiclient.Client, v csiclient.Volume) (err error) {
		add := func(more mirrorapi.Effects, failed error) {
			effects.Changes, effects.Conflicts = append(effects.Changes, more.Changes...), append(effects.Conflicts, more.Conflicts...)
			effects.Paths = append(effects.Paths, more.Paths...)
			effects.IsIncomplete, err = effects.IsIncomplete || more.IsIncomplete, errors.Join(err, failed)
		}
		if !a.AreOwn {
			add(s.Schedules.AdoptSchedules(ctx, v, a.Schedules, a.Target, a.DryRun))
		}
		add(s.mount(ctx, client, v, a))
		d, conflicts := selectShare(a)
		add(mirrorapi.Effects{Conflicts: conflicts}, nil)
		if d != nil && v.Driver == storage.CephFS {
			add(s.Shares.Adopt(ctx, v, *d, a.Passwords, a.DryRun))
		}
		return err
	})
	return effects, err
}

func (s Site) mount(
	ctx context.Context, client *csiclient.Client, v csiclient.Volume, a mirror.Application,
) (e mirrorapi.Effects, err error) {
	leaveOut := func(m mirrorapi.Mount, why error) {
		e.Conflicts = append(e.Conflicts, fmt.Sprintf("not mounted at %.200q: %v; `%s` mounts it", m.Path, why,
			s.Command("volume", "mount", v.Name, "PATH")))
	}
	for _, m := range s.selectMounts(a, leaveOut) {
		if refusal := client.CheckTarget(v, m.Path, m.Block); refusal != nil {
			leaveOut(m, refusal)
			e.IsIncomplete = true
			continue
		}
		e.Paths = append(e.Paths, m.Path)
		e.Changes = append(e.Changes, "mount at "+m.Path+map[bool]string{true: ", read-only"}[m.ReadOnly]+
			map[bool]string{true: ", with setuid programs"}[m.AllowSetuid])
		if !a.DryRun {
			o := csiclient.MountOptions{
				Target: m.Path, Block: m.Block, ReadOnly: m.ReadOnly, Confined: m.Confined, AllowSetuid: m.AllowSetuid, PageCache: m.PageCache,
			}
			err = errors.Join(err, client.Mount(ctx, v, o))
		}
	}
	return e, err
}

// selectMounts returns this machine's own mounts, and then the acceptable ones of the peer.
func (s Site) selectMounts(a mirror.Application, leaveOut func(mirrorapi.Mount, error)) (list []mirrorapi.Mount) {
	own, foreign := a.Former.Mounts, a.Mounts
	if a.AreOwn {
		own, foreign = a.Mounts, nil
	}
	for _, m := range own {
		if m.Machine == s.Machine {
			list = append(list, m)
		} else {
			leaveOut(m, fault.New(fault.Precondition, "it was mounted on %s", m.Machine))
		}
	}
	for i, m := range slices.CompactFunc(slices.Clone(foreign), func(a, b mirrorapi.Mount) bool { return a.Path == b.Path }) {
		if i == maxMounts {
			leaveOut(m, fault.New(fault.Denied, "a peer can name only %d mount points", maxMounts))
			break
		}
		if slices.ContainsFunc(list, func(other mirrorapi.Mount) bool { return other.Path == m.Path }) {
			continue
		}
		if err := s.checkMountPoint(m.Path); err != nil {
			leaveOut(m, err)
		} else {
			m.AllowSetuid = false
			list = append(list, m)
		}
	}
	return list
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

// selectShare returns nil if nothing is to be shared. This cluster's former NFS export returns, because its networks are this site's.
func selectShare(a mirror.Application) (_ *share.Description, conflicts []string) {
	if a.Share == nil {
		return a.Former.Share, nil
	}
	d := *a.Share
	switch former := a.Former.Share; {
	case former != nil && former.NFS != nil:
		d.NFS = former.NFS
	case d.NFS != nil && !a.AreOwn && !a.NFS:
		d.NFS, conflicts = nil, []string{"its NFS export is left out, as networks differ between sites: `holdfast mirror promote --nfs` adds it"}
	}
	if d.SMB == nil && d.NFS == nil {
		return nil, conflicts
	}
	return &d, conflicts
}
