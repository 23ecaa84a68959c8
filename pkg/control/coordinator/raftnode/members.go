package raftnode

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// Members lists the members of the current raft configuration.
func (n *Node) Members() ([]Member, error) {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	var list []Member
	for _, s := range f.Configuration().Servers {
		list = append(list, Member{string(s.ID), string(s.Address)})
	}
	return list, nil
}

// Add adds a member or changes its address. The member copies the log from the leader.
func (n *Node) Add(ctx context.Context, m Member) error {
	if m.Name == "" || m.Address == "" {
		return fault.New(fault.Invalid, "a coordinator needs a name and an address: got %q, %q", m.Name, m.Address)
	}
	if err := n.checkReachable(ctx, m); err != nil { // check first: adding an unreachable member would raise the majority that is needed
		return err
	}
	return n.wait(ctx, n.raft.AddVoter(raft.ServerID(m.Name), raft.ServerAddress(m.Address), 0, enqueueTimeout(ctx)))
}

// storeMovedAddresses applies Config.Moved to the raft configuration. After a failure, the next leader tries again.
func (n *Node) storeMovedAddresses() {
	members, err := n.Members()
	for _, m := range members {
		if now, ok := n.cfg.Moved[m.Address]; ok && err == nil {
			err = n.raft.AddVoter(raft.ServerID(m.Name), raft.ServerAddress(now), 0, 0).Error()
		}
	}
	if err != nil {
		n.cfg.Log.Warn("could not store the new addresses of the coordinators", logging.KeyError, err)
	}
}

// checkReachable returns fault.Precondition if a member does not respond.
func (n *Node) checkReachable(ctx context.Context, m Member) error {
	if err := n.layer.probe(ctx, m); err != nil {
		return fault.New(fault.Precondition, "coordinator %s does not respond at %s: start it there first: %w", m.Name, m.Address, err)
	}
	return nil
}

// Remove removes a member. It returns fault.Precondition if the remaining members would have no quorum.
func (n *Node) Remove(ctx context.Context, name string) error {
	members, err := n.Members()
	if err != nil {
		return err
	}
	rest := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Name == name })
	switch len(rest) {
	case len(members):
		return fault.New(fault.NotFound, "there is no coordinator %q", name)
	case 0:
		return fault.New(fault.Precondition, "%s is the only coordinator", name)
	}
	if up := n.countReachable(ctx, rest); up <= len(rest)/2 {
		return fault.New(fault.Precondition, "cannot remove %s: only %d of %d remaining coordinators respond, which is not a quorum: "+
			"start the others first",
			name, up, len(rest))
	}
	return n.wait(ctx, n.raft.RemoveServer(raft.ServerID(name), 0, enqueueTimeout(ctx)))
}

// countReachable counts the members that respond. It checks them concurrently, because each dead member takes the full timeout.
func (n *Node) countReachable(ctx context.Context, members []Member) int {
	answers := make(chan bool, len(members))
	for _, m := range members {
		go func() { answers <- m.Name == n.cfg.Name || n.layer.probe(ctx, m) == nil }()
	}
	up := 0
	for range members {
		if <-answers {
			up++
		}
	}
	return up
}

// Transfer transfers leadership to the named member, or to the most up-to-date member if name is empty. A transfer to the current leader
// does nothing.
func (n *Node) Transfer(ctx context.Context, name string) error {
	if name == n.cfg.Name { // raft would refuse with an untyped error, even on a follower
		if n.raft.State() == raft.Leader {
			return nil
		}
		return &NotLeader{n.Leader()}
	}
	if name == "" {
		return n.wait(ctx, n.raft.LeadershipTransfer())
	}
	members, err := n.Members()
	if err != nil {
		return err
	}
	for _, m := range members {
		if m.Name != name {
			continue
		}
		if err := n.checkReachable(ctx, m); err != nil { // the leader accepts no writes while it waits for the target
			return err
		}
		err := n.wait(ctx, n.raft.LeadershipTransferToServer(raft.ServerID(m.Name), raft.ServerAddress(m.Address)))
		if err != nil && !errors.Is(err, fault.Unavailable) {
			// Raft waits only one election timeout for the transfer, and a busy disk can take longer than that. Raft has no sentinel error
			// for this case.
			return fault.As(fault.Unavailable, fmt.Errorf("leadership was not transferred; try again: %w", err))
		}
		return err
	}
	return fault.New(fault.NotFound, "there is no coordinator %q", name)
}

// Restore replaces the state of all members by a backup. Plans that were running stay paused until a user resumes them. It only works on
// the leader, and returns fault.Invalid if the data is not a backup.
func (n *Node) Restore(ctx context.Context, backup []byte, who string) error {
	state, err := fsm.DecodeState(backup)
	if err != nil {
		return err
	}
	var term uint64
	n.View(func(s *fsm.State) {
		term = s.Term
		state.KeepCurrent(s)
	})
	state.Restored(time.Now().UTC(), who, term)
	data, err := state.Encode()
	if err != nil {
		return err
	}
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Size: int64(len(data))}
	return n.classifyError(n.raft.Restore(meta, bytes.NewReader(data), enqueueTimeout(ctx)))
}

// Recover rewrites the store of a stopped member so that the given members form the whole cluster. Use it when a majority of the members is
// permanently lost. Log entries that were stored only on those members cannot be recovered. Run it on one member, and let the others rejoin
// with empty directories.
func Recover(cfg Config, members []Member) error {
	cfg.defaults()
	if err := claimDir(cfg.Dir, cfg.Name); err != nil {
		return err
	}
	bolt, err := raftboltdb.NewBoltStore(filepath.Join(cfg.Dir, storeFile))
	if err != nil {
		return fmt.Errorf("open raft store: %w", err)
	}
	log := logger(cfg.Log)
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(filepath.Join(cfg.Dir, snapshotDir), retainedSnapshots, log)
	if err != nil {
		return errors.Join(fmt.Errorf("open snapshots: %w", err), bolt.Close())
	}
	if has, err := raft.HasExistingState(bolt, bolt, snapshots); err != nil || !has {
		return errors.Join(cmp.Or(err, fault.New(fault.NotFound, "%s contains no coordinator data", cfg.Dir)), bolt.Close())
	}
	_, nowhere := raft.NewInmemTransport(raft.ServerAddress(cfg.Address))
	rc := cfg.raft()
	rc.Logger = log
	err = raft.RecoverCluster(rc, newMachine(), bolt, bolt, snapshots, nowhere, configuration(members))
	if err != nil {
		err = fmt.Errorf("recover cluster: %w", err)
	}
	return errors.Join(err, bolt.Close())
}

// recoveredFile stores the name of the last restore that RecoverOnce has applied.
const recoveredFile = "restored"

// RecoverOnce runs Recover, unless it has already run for a restore with this name. It does not recover a member that has no data.
func RecoverOnce(cfg Config, members []Member, restore string) error {
	mark := filepath.Join(cfg.Dir, recoveredFile)
	if done, err := os.ReadFile(mark); err == nil && string(done) == restore {
		return nil
	}
	if err := Recover(cfg, members); err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	return durable.WriteFile(mark, []byte(restore), 0o600)
}
