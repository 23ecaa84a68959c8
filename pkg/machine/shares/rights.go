package shares

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// This file has the calls that change only the stored settings.

// try applies a change to a copy of the state. It warns of the surprises that the change adds.
func (s *Service) try(ctx context.Context, change func(*state) error) (after state, warnings []string, err error) {
	if after, err = s.store().Read(ctx); err != nil {
		return after, nil, err
	}
	known := after.Surprises()
	if err := change(&after); err != nil {
		return after, nil, err
	}
	warnings = slices.DeleteFunc(after.Surprises(), func(text string) bool { return slices.Contains(known, text) })
	return after, warnings, nil
}

// change stores a change unless it is a dry run, and waits for the servers. notesOf may be nil.
func (s *Service) change(
	ctx context.Context, dryRun bool, change func(*share.Config) error, notesOf func(*share.Config) []string,
) (o shareapi.Overview, err error) {
	changeState := func(now *state) error { return change(&now.Config) }
	after, warnings, err := s.try(ctx, changeState)
	if err == nil && !dryRun {
		if _, err = s.store().Configure(ctx, changeState); err == nil {
			o, err = s.settle(ctx)
		}
	}
	if notesOf != nil {
		o.Notes = append(o.Notes, notesOf(&after.Config)...)
	}
	o.Warnings = warnings
	return o, err
}

func (s *Service) changeRights(ctx context.Context, r shareapi.RightsRequest) (shareapi.Overview, error) {
	if len(r.Write) > 0 && len(r.Revoke) == 0 && !r.DryRun {
		if err := s.admitNewWriters(ctx, r); err != nil {
			return shareapi.Overview{}, err
		}
	}
	return s.change(ctx, r.DryRun, func(c *share.Config) error {
		if len(r.Revoke) > 0 {
			return c.Revoke(r.Name, r.Revoke...)
		}
		return c.Grant(r.Name, r.Write, r.Read)
	}, func(c *share.Config) []string { return c.Remaining(r.Name, r.Revoke...) })
}

func (s *Service) changeGroup(ctx context.Context, r shareapi.GroupRequest) (shareapi.Overview, error) {
	return s.change(ctx, r.DryRun, func(c *share.Config) error {
		if r.Remove {
			return c.RemoveMembers(r.Name, r.Users...)
		}
		if g := c.Group(r.Name); g != nil && r.IsNew {
			return fault.New(fault.Exists, "group %s already exists: choose another name", r.Name)
		} else if g != nil && r.Replace {
			g.Members = []string{}
		}
		return c.AddMembers(r.Name, r.Users...)
	}, nil)
}

func (s *Service) listGroups(ctx context.Context, _ jsonrpc.None) ([]shareapi.Group, error) {
	now, err := s.store().Read(ctx)
	list := []shareapi.Group{}
	for _, g := range now.Groups {
		shown := shareapi.Group{UserGroup: g}
		shown.Write, shown.Read = now.SharesOf(share.GroupMark + g.Name)
		list = append(list, shown)
	}
	return list, err
}

func (s *Service) prepare(ctx context.Context, r shareapi.PrepareRequest) (shareapi.Overview, error) {
	return s.change(ctx, r.DryRun, func(c *share.Config) error {
		one, err := c.SMBShare(r.Name)
		if err != nil {
			return err
		}
		if !r.Stop && len(c.Resolve(*one.SMB).Write) == 0 {
			return fault.New(fault.Precondition, "share %s has no SMB user who may write, so its files need no preparation", one.Name)
		}
		one.Prepare = new(!r.Stop)
		return nil
	}, nil)
}
