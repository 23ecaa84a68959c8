package shares

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// This file pauses a share for the rollback of its volume. Each step can be repeated, by any machine.

// pauseShare returns once the volume is released.
func (s *Service) pauseShare(ctx context.Context, r shareapi.PauseRequest) (o shareapi.Overview, err error) {
	change := func(c *state) error {
		if r.IsRenewal && c.Pause(r.Name) == nil {
			return fault.New(fault.Aborted, "the pause of share %s has ended", r.Name)
		}
		return c.StartPause(r.Name)
	}
	if _, _, err := s.try(ctx, change); err != nil {
		return o, err
	}
	now, err := s.store().Update(ctx, func(now *state) error {
		if now.Pause(r.Name) == nil {
			now.Revision++
		}
		return change(now)
	})
	if leaving := now.Share(r.Name); err == nil && leaving != nil && !r.IsRenewal {
		err = s.finishRemoval(ctx, *leaving)
	}
	return o, err
}

func (s *Service) resumeShare(ctx context.Context, r shareapi.PauseRequest) (o shareapi.Overview, err error) {
	if err := s.endPause(ctx, r.Name); err != nil {
		return o, err
	}
	return s.settle(ctx)
}

// endPause publishes the volume again, which cancels an unfinished rollback.
func (s *Service) endPause(ctx context.Context, name string) error {
	now, err := s.store().Read(ctx)
	p := now.Pause(name)
	if err != nil || p == nil {
		return err
	}
	if leaving := now.Share(name); leaving != nil {
		if err := s.finishRemoval(ctx, *leaving); err != nil {
			return err
		}
	}
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return err
	}
	defer client.Close()
	v, err := findSuccessor(ctx, client, p.Share.Volume)
	if errors.Is(err, fault.NotFound) {
		s.Log.Warn("removing a paused share, because its volume was deleted", logging.KeyName, name)
		return s.dropPause(ctx, name)
	}
	if err != nil {
		return err
	}
	isShared := false
	err = s.publish(ctx, client, v, func(now *state, located share.Volume) error {
		err := now.EndPause(name, located)
		isShared = now.ShareOf(v.ID) != nil
		return err
	})
	if err != nil || isShared {
		return err
	}
	return s.unpublish(ctx, v.ID) // the share was removed meanwhile
}

func (s *Service) dropPause(ctx context.Context, name string) error {
	_, err := s.store().Configure(ctx, func(now *state) error {
		now.DropPause(name)
		return nil
	})
	return err
}

// findSuccessor returns a volume, which may have been rolled back. A new volume of the same name does not count.
func findSuccessor(ctx context.Context, client *csiclient.Client, old share.Volume) (csiclient.Volume, error) {
	v, err := client.Find(ctx, old.Name, storage.CephFS)
	if err != nil || v.ID == old.ID {
		return v, err
	}
	earlier, err := earlierIDs(ctx, client, v)
	if err == nil && !slices.Contains(earlier, old.ID) {
		err = fault.New(fault.NotFound, "volume %q was deleted", old.Name)
	}
	return v, err
}

// pauseWatch finds the pauses whose commands were killed.
type pauseWatch map[pauseVersion]time.Time // when each was first seen

type pauseVersion struct {
	id       share.ID
	renewals uint64
}

// abandoned returns the names of the shares whose pause was not renewed for shareapi.PauseLimit.
func (w *pauseWatch) abandoned(paused []share.Pause, now time.Time) (names []string) {
	seen := pauseWatch{}
	for _, p := range paused {
		version := pauseVersion{p.Share.ID, p.Renewals}
		first, isKnown := (*w)[version]
		if !isKnown {
			first = now
		}
		seen[version] = first
		if now.Sub(first) > shareapi.PauseLimit {
			names = append(names, p.Share.Name)
		}
	}
	*w = seen
	return names
}

func (s *Service) endAbandonedPauses(ctx context.Context) {
	var watch pauseWatch
	for {
		v := s.current()
		if v.unreadable != nil || !s.IsUp() || s.isPaused.Load() { // a command could not renew its pause either
			v.Paused = nil
		}
		for _, name := range watch.abandoned(v.Paused, time.Now()) {
			s.Log.Warn("resuming a share, because the rollback of its volume was interrupted", logging.KeyName, name)
			limited, cancel := context.WithTimeout(ctx, commandTimeout)
			if err := s.endPause(limited, name); err != nil {
				s.Log.Warn("could not resume a share; will retry", logging.KeyName, name, logging.KeyError, err)
			}
			cancel()
			wake(s.wakeLease)
		}
		if !wait.For(ctx, idleInterval/3) {
			return
		}
	}
}
