package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// This file ends the use of a primary: on request, before the peer promotes its copy, or after the peer has done that with force.

// Pods controls the users of the volumes in a cluster on Kubernetes. Both methods can be repeated.
type Pods interface {
	// Fence takes a volume away from all nodes, so that the writes of its pods fail.
	Fence(context.Context, *record.Record) error
	// HaveStopped reports whether Kubernetes no longer attaches a volume to any node.
	HaveStopped(context.Context, *record.Record) (bool, error)
}

// unmountGrace gives each machine a pass in which to sync and unmount a volume.
const unmountGrace = 2*passInterval + 10*time.Second

func (m mirror) isReplaced() bool { return !m.ReplacedAt.IsZero() }

func (j *job) isInUse() bool {
	return j.m.NeedsConsent || j.volume != nil && len(j.volume.Published) > 0
}

func (m mirror) mustUnmount(now time.Time) bool {
	return m.isReplaced() || m.Pending == ownSettings && now.Sub(m.ReleasedAt).Abs() < unmountGrace
}

// remember stores a primary's settings before its mounts and its share are removed.
func (j *job) remember(ctx context.Context, change func(*mirror)) error {
	if j.Site == nil {
		return j.save(ctx, change)
	}
	settings, err := j.ownSettings(ctx, j.m)
	if err != nil {
		return err
	}
	return j.save(ctx, func(m *mirror) {
		if m.Pending == "" {
			m.Pending, m.Settings = ownSettings, settings
		}
		change(m)
	})
}

// release unmounts and unshares a primary, and sends it with the settings that it had.
func (x *session) release(ctx context.Context, request mirrorapi.VolumeRequest) (result mirrorapi.Outcome, err error) {
	v, m, err := x.findMirror(ctx, request.Volume)
	if err == nil {
		err = x.requireLink(ctx, v, m)
	}
	if err == nil && (m.Role != primary || m.Diverged || m.Pending == settingsOfPeer) {
		err = fault.New(fault.Precondition, "volume %s is not in use as the only primary: see `%s`", m.Volume, x.Command("mirror", "status"))
	}
	if err != nil {
		return result, err
	}
	settings, err := x.ownSettings(ctx, m)
	if err != nil {
		return result, err
	}
	result.Mirror = x.describe(v, m)
	for _, mount := range settings.Mounts {
		result.Changes = append(result.Changes, fmt.Sprintf("unmount %s on %s", mount.Path, mount.Machine))
	}
	if settings.Share != nil {
		result.Changes = append(result.Changes, "stop share "+settings.Share.Name+", which disconnects its clients")
	}
	if request.DryRun {
		return result, nil
	}
	err = x.withMirror(ctx, m.key(), true, func(j *job, ctx context.Context) error {
		err := j.stopUse(ctx)
		if err == nil {
			err = j.tendPrimary(ctx, true)
		}
		result.Mirror = x.describe(v, j.m)
		return err
	})
	return result, err
}

func (j *job) stopUse(ctx context.Context) error {
	if j.m.Role != primary || j.volume == nil {
		return fault.New(fault.Aborted, "volume %s is no longer the primary", j.m.Volume)
	}
	if err := j.remember(ctx, func(m *mirror) { m.ReleasedAt, m.NeedsConsent = j.Now().UTC(), false }); err != nil {
		return err
	}
	j.progress("unmounting " + j.m.Volume + ", and stopping its share")
	if err := j.Site.Unmount(ctx, j.m.asVolume(), false); err != nil {
		return fmt.Errorf("%w. Stop the programs that use it, and repeat the command", err)
	}
	if err := j.Site.Unshare(ctx, j.m.asVolume()); err != nil {
		return err
	}
	return wait.Retry(ctx, time.Second, unmountGrace, func() error {
		if err := j.findVolume(ctx); err != nil || len(j.volume.Published) == 0 {
			return err
		}
		var nodes []string
		for _, node := range slices.Sorted(maps.Keys(j.volume.Published)) {
			nodes = append(nodes, string(node))
		}
		return fault.New(fault.Busy, "volume %s is still in use on %s: unmount it there, and repeat the command", j.m.Volume,
			strings.Join(csiclient.MachineNames(nodes...), ", "))
	}, func(err error) bool { return errors.Is(err, fault.Busy) })
}

// mayBeStopped reports whether a peer's later promotion ends the use of this volume. After a forced promotion here, the peer may have been
// stolen.
func (j *job) mayBeStopped() bool { return j.m.Distrusted != j.peer.Link }

// noteStoppedPods records a tenant's consent, which is to stop the pods of a volume that was taken from them.
func (j *job) noteStoppedPods(ctx context.Context) error {
	if j.Pods == nil || !j.m.NeedsConsent {
		return nil
	}
	if haveStopped, err := j.Pods.HaveStopped(ctx, j.volume.Record); err != nil || !haveStopped {
		return err
	}
	return j.save(ctx, func(m *mirror) { m.NeedsConsent = false })
}

// stopReplaced is repeated until the administrator decides. It needs no link.
func (j *job) stopReplaced(ctx context.Context) error {
	if err := j.volume.SetReplaced(ctx, j.m.Peer); err != nil || len(j.volume.Published) == 0 {
		return err
	}
	j.Log.Warn("stopping a volume, because its copy was promoted", logging.KeyName, j.m.Volume)
	if j.Pods != nil {
		return errors.Join(j.Pods.Fence(ctx, j.volume.Record), j.findVolume(ctx))
	}
	err := errors.Join(j.Site.Unmount(ctx, j.m.asVolume(), true), j.Site.Unshare(ctx, j.m.asVolume()))
	if j.Now().Sub(j.m.ReplacedAt).Abs() > unmountGrace {
		err = errors.Join(err, j.Site.Fence(ctx, j.m.asVolume()))
	}
	return errors.Join(err, j.findVolume(ctx))
}
