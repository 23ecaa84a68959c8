package main

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
)

// memberQueryTimeout is the timeout for querying the other members. At the very first start they may not be listening yet.
const memberQueryTimeout = time.Second

// checkBootstrap returns a check to run before a new cluster is created. The check fails if one of the members already belongs to another
// cluster that excludes this coordinator, as happens after --recover. The new cluster would outvote that member, and the member's state
// would be lost.
func (f *coordinatorFlags) checkBootstrap(ctx context.Context, store *pki.Store) func([]raftnode.Member) error {
	return func(members []raftnode.Member) error {
		ctx, cancel := context.WithTimeout(ctx, memberQueryTimeout)
		defer cancel()
		client := coordinatorapi.New(store, nil)
		defer client.Close()
		var questions errgroup.Group
		for _, m := range members {
			if m.Name != f.name {
				questions.Go(func() error { return checkOtherMembers(ctx, client, m, f.name) })
			}
		}
		return questions.Wait()
	}
}

// checkOtherMembers returns fault.Precondition if member m belongs to a cluster that does not include the named coordinator. A member that
// does not respond passes the check.
func checkOtherMembers(ctx context.Context, client *coordinatorapi.Client, m raftnode.Member, name string) error {
	api, err := client.At(m.Address)
	if err != nil {
		return err
	}
	s, err := api.GetStatus(ctx, &coordinatorv1.GetStatusRequest{})
	if err != nil {
		return nil //nolint:nilerr // no member responds when all of them start for the first time
	}
	return checkMemberStatus(s, name)
}

// checkMemberStatus returns fault.Precondition if the status shows a cluster that does not include the named coordinator.
func checkMemberStatus(s *coordinatorv1.Status, name string) error {
	members := s.GetMembers()
	if len(members) == 0 || slices.ContainsFunc(members, func(m *coordinatorv1.Member) bool { return m.GetName() == name }) {
		return nil
	}
	return fault.New(fault.Precondition, "coordinator %s already belongs to a cluster that does not include %s: start %s without --members "+
		"and --members-dns, then add it with `holdfast coordinator add %s HOST:PORT`", s.GetName(), name, name, shell.Quote(name))
}
