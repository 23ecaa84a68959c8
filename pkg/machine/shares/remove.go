package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

// requireUnused refuses to disconnect the clients of some endpoints.
func requireUnused(list []shareapi.Endpoint) error {
	for _, e := range list {
		switch {
		case len(e.Clients) > 0:
			return fault.Advise(fault.New(fault.Busy, "share %s may be in use by %s over %s", e.Name, plural.List(e.Clients, 3), e.Protocol),
				"force-share", ": disconnect the clients, or add --force, which loses their unsaved changes")
		case e.Clients == nil:
			return fault.Advise(fault.New(fault.Busy, "the clients of share %s are unknown", e.Name), "force-share",
				": see `holdfast share list`, or add --force")
		}
	}
	return nil
}

func (s *Service) remove(ctx context.Context, r shareapi.RemoveRequest) (o shareapi.Overview, err error) {
	v, err := s.observe(ctx, !r.Force)
	if err != nil {
		return o, err
	}
	old, o := v.Share(r.Name), v.overview()
	switch {
	case v.Pause(r.Name) != nil:
		return s.removePaused(ctx, r)
	case old == nil:
		return o, s.releaseLeftover(ctx, v.Config, r)
	case r.Protocol != "" && !old.IsLeaving() && !slices.Contains(old.Protocols(), r.Protocol):
		return o, fault.New(fault.NotFound, "share %s does not use %s", old.Name, r.Protocol)
	case !r.Force:
		err = requireUnused(o.Of(old.Name, r.Protocol))
	}
	if err != nil || r.DryRun {
		return o, err
	}
	now, err := s.store().Configure(ctx, func(now *state) error {
		cmp.Or(now.Share(old.Name), &share.Share{}).Drop(r.Protocol)
		return nil
	})
	if one := now.Share(old.Name); err == nil && one != nil && one.IsLeaving() {
		err = s.finishRemoval(ctx, *one)
	}
	if err != nil {
		return o, err
	}
	return s.settle(ctx)
}

// removePaused needs no check for clients, because a paused share has none.
func (s *Service) removePaused(ctx context.Context, r shareapi.RemoveRequest) (shareapi.Overview, error) {
	return s.change(ctx, r.DryRun, func(c *share.Config) error {
		p := c.Pause(r.Name)
		if p == nil {
			return fault.New(fault.Aborted, "the pause of share %s has just ended: repeat the command", r.Name)
		}
		p.Share.Drop(r.Protocol)
		if p.Share.IsLeaving() {
			c.DropPause(r.Name)
		}
		return nil
	}, nil)
}

// finishRemoval releases the volume once no server can write to it. It can be repeated.
func (s *Service) finishRemoval(ctx context.Context, one share.Share) error {
	clientsIn := func(now state) map[ceph.ClientAddress]sharestore.Client {
		all := maps.Clone(now.Clients)
		maps.DeleteFunc(all, func(_ ceph.ClientAddress, c sharestore.Client) bool { return c.Share != one.ID })
		return all
	}
	s.await(ctx, func(v view) bool {
		return errors.Is(v.silence, jsonrpc.ErrNoResponse) || v.overview().IsCurrent && len(clientsIn(v.state)) == 0
	})
	if err := s.store().RemoveCephUsers(ctx, share.OnMachines.MountUser(one.ID), share.OnMachines.NFSUser(one.ID)); err != nil {
		return err
	}
	_, err := s.store().Update(ctx, func(now *state) error {
		if current := now.Share(one.Name); current == nil || current.ID != one.ID {
			return sharestore.ErrUnchanged
		}
		if err := s.store().Fence(ctx, clientsIn(*now), ""); err != nil {
			return err
		}
		now.Shares = slices.DeleteFunc(now.Shares, func(other share.Share) bool { return other.ID == one.ID })
		return s.unpublish(ctx, one.Volume.ID)
	})
	return err
}

func (s *Service) unpublish(ctx context.Context, volumeID string) error {
	request := volumeapi.UnpublishRequest{ID: volumeID, Driver: storage.CephFS, Node: share.Node}
	if err := volumeapi.NewClient(volumeapi.Socket(s.Dir)).Unpublish(ctx, request); err != nil {
		return fmt.Errorf("release the share's volume: %w", err)
	}
	return nil
}

// releaseLeftover handles a name that no share has. It may name the volume of an interrupted add.
func (s *Service) releaseLeftover(ctx context.Context, config share.Config, r shareapi.RemoveRequest) error {
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return err
	}
	defer client.Close()
	switch v, err := client.Find(ctx, r.Name, storage.CephFS); {
	case err != nil && !errors.Is(err, fault.NotFound):
		return err
	case !slices.Contains(v.Nodes, share.Node):
		return share.ErrNoShare(r.Name)
	case config.ShareOf(v.ID) != nil:
		return fault.New(fault.NotFound, "the share of volume %q is named %s: repeat the command with that name",
			v.Name, config.ShareOf(v.ID).Name)
	case r.DryRun:
		return nil
	default:
		return s.unpublish(ctx, v.ID)
	}
}
