package swap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// goBack returns "" once Rook's daemons work, and Ceph is as it was.
func (s *step) goBack(ctx context.Context) (waitsFor string, err error) {
	if s.saved.Image == "" { // nothing has been changed
		return "", nil
	}
	if s.saved.IsAdmitted {
		if err := s.removeHelpers(ctx, returnStore); err != nil {
			return "", err
		}
		if waitsFor, err := s.swap(ctx); err != nil || waitsFor != "" {
			return waitsFor, err
		}
		s.saved.IsAdmitted, s.saved.HasWorked = false, false
		if err := s.store(ctx, state.KeySaved, s.saved); err != nil {
			return "", err
		}
	}
	if waitsFor, err := s.stopAgents(ctx); err != nil || waitsFor != "" {
		return waitsFor, err
	}
	if s.ceph == nil {
		return "", fmt.Errorf("connect to the monitors: %w", s.view.cephErr)
	}
	for _, undo := range []func(context.Context) error{s.removeUsers, s.clearNoOut, s.removeRecords, s.restoreOptions} {
		if err := undo(ctx); err != nil {
			return "", err
		}
	}
	return "", s.setModules(ctx, true)
}

// stopAgents also stops the helpers.
func (s *step) stopAgents(ctx context.Context) (waitsFor string, err error) {
	for node := range s.Plan.CrushHosts {
		if err := s.Delete(ctx, s.objects.Agent(node, pods.Selection{}, nil)); client.IgnoreNotFound(err) != nil {
			return "", fmt.Errorf("stop the agent on %s: %w", node, err)
		}
	}
	if err := cmp.Or(s.removeHelpers(ctx, checkStore), s.removeHelpers(ctx, returnStore)); err != nil {
		return "", err
	}
	if !s.view.ofHoldfast("agent").isGone() {
		return "waiting for the agents to stop", nil
	}
	return "", nil
}

func (s *step) removeUsers(ctx context.Context) error {
	users, err := commands.AuthList(ctx, s.ceph)
	if err != nil {
		return fmt.Errorf("read Ceph's users: %w", err)
	}
	for _, u := range users {
		if !slices.Contains(s.saved.Users, u.Name) {
			continue
		}
		if store, isGateway := strings.CutPrefix(u.Name, "client.rgw."); isGateway {
			if err := s.removeS3Administrator(ctx, store, u); err != nil {
				return fmt.Errorf("remove Holdfast's S3 user from %s: %w", store, err)
			}
		}
		if err := commands.AuthRemove(ctx, s.ceph, u.Name); err != nil {
			return fmt.Errorf("remove the Ceph user %s: %w", u.Name, err)
		}
	}
	return nil
}

func (s *step) removeS3Administrator(ctx context.Context, store string, as commands.User) error {
	notes, name := s.ceph.Notes(s3.RootPool, s3.Namespace), s3.AdministratorIn(store)
	key, err := notes.Read(ctx, name)
	if err == nil {
		err = notes.Swap(ctx, name, key, nil)
	}
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	tool := workloads.StoreTool(s.Runner, s.monitorList().Endpoints(), store, config.Entity{Name: as.Name, Key: as.Key})
	names, err := tool.Users(ctx)
	if err != nil || !slices.Contains(names, s3.Administrator) {
		return err
	}
	return tool.RemoveUser(ctx, s3.Administrator)
}

// removeRecords removes the reports of the agents.
func (s *step) removeRecords(ctx context.Context) error {
	for _, prefix := range []string{osd.HostsPrefix, osd.LeftPrefix} {
		records, err := commands.ConfigKeyDump(ctx, s.ceph, prefix)
		for key := range records {
			err = cmp.Or(err, commands.ConfigKeyRemove(ctx, s.ceph, key))
		}
		if err != nil {
			return fmt.Errorf("remove the agents' records: %w", err)
		}
	}
	return nil
}

func (s *step) restoreOptions(ctx context.Context) (err error) {
	for _, o := range s.saved.Options {
		if o.Before == nil {
			err = commands.ConfigRemove(ctx, s.ceph, o.Who, o.Name)
		} else {
			err = commands.ConfigSet(ctx, s.ceph, o.Who, o.Name, *o.Before)
		}
		if err != nil {
			return fmt.Errorf("restore Ceph's option %s for %s: %w", o.Name, o.Who, err)
		}
	}
	return nil
}

// clearNoOut removes the flags that a drain has left.
func (s *step) clearNoOut(ctx context.Context) error {
	hosts, err := admin.NoOuts(ctx, s.ceph, s.view.snapshot.OSDMap)
	for host, state := range hosts {
		err = cmp.Or(err, admin.EnsureNoOut(ctx, s.ceph, host, state, false))
	}
	return err
}
