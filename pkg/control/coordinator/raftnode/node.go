// Package raftnode stores a coordinator's state in a raft log: hashicorp/raft over mutual TLS, on a bbolt store, with snapshots and a
// watchdog for hung disks.
//
// Invariant: when Apply returns without an error, a majority has fsynced the command, and every later leader has it. After
// fault.Unavailable the command may or may not have been applied: retry it with the same key.
//
// It is the only importer of hashicorp/raft, and does not know what commands mean.
package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// Member is one of the coordinators.
type Member struct {
	Name    string `json:"name"`
	Address string `json:"address"` // host:port of its raft listener
}

// DefaultHeartbeat is short enough that commits resume within two seconds after a leader dies. A follower starts an election after one or
// two heartbeats, and a split vote takes one more heartbeat.
const DefaultHeartbeat = 500 * time.Millisecond

// Config is the configuration of a member.
type Config struct {
	Name    string
	Dir     string // the member's own directory; created with mode 0700
	Address string // the advertised host:port
	// Listener accepts raft's connections, only from coordinators. The node closes it.
	Listener net.Listener
	Certs    *pki.Store
	// Members bootstraps a new cluster if Dir is empty. Leave it empty for a member that joins an existing cluster.
	Members []Member
	// Moved maps former addresses of members to their current ones. It lets members elect a leader after a majority has changed its
	// addresses. The leader then stores the current addresses in the log.
	Moved map[string]string
	// History names the last recovery of the cluster, in lower-case letters and digits. A member refuses the connections of members with
	// another history. "" accepts all, and is accepted by all.
	History string
	// Discover finds the members of a new cluster if Members is empty. It must return the same list on each member. It may be nil.
	Discover func() ([]Member, error)
	// Vet, if set, is called with the members of a new cluster before the bootstrap. It can prevent the bootstrap by returning an error.
	Vet func([]Member) error
	// Heartbeat is how long a member waits for its leader before it starts an election. 0 means DefaultHeartbeat.
	Heartbeat time.Duration
	// Stall sets how long a write to the store may take before the disk counts as hung. 0 means three seconds.
	Stall time.Duration
	// SnapshotEvery is the number of log entries after which a snapshot replaces them. 0 means 16384.
	SnapshotEvery uint64
	// Stalled is called when the disk hangs, after all connections have been closed. The process should then exit. Only a restart helps,
	// because calls into the store may never return.
	Stalled func(error)
	Log     *slog.Logger
}

// Node is a running member.
type Node struct {
	cfg       Config
	raft      *raft.Raft
	machine   *machine
	store     *timedStore
	bolt      *raftboltdb.BoltStore
	layer     *layer
	transport *raft.NetworkTransport
	reads     readBatcher
	ready     atomic.Uint64 // the term in which this leader has applied all earlier commits
	stop      context.CancelFunc
	done      chan struct{}
}

// The file names in a member's directory.
const (
	storeFile   = "raft.db"
	snapshotDir = "."
)

// retainedSnapshots is the number of snapshots to store.
const retainedSnapshots = 3

// Start starts a member. It returns fault.Invalid if Dir belongs to another member.
func Start(cfg Config) (*Node, error) {
	cfg.defaults()
	if err := claimDir(cfg.Dir, cfg.Name); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, machine: newMachine(), done: make(chan struct{})}
	var err error
	if n.bolt, err = raftboltdb.NewBoltStore(filepath.Join(cfg.Dir, storeFile)); err != nil {
		return nil, fmt.Errorf("open raft store: %w", err)
	}
	n.store = newTimedStore(n.bolt)
	if err := n.startRaft(); err != nil {
		return nil, errors.Join(err, n.bolt.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel
	go n.monitor(ctx)
	return n, nil
}

func (c *Config) defaults() {
	if c.Heartbeat == 0 {
		c.Heartbeat = DefaultHeartbeat
	}
	if c.Stall == 0 {
		c.Stall = 3 * time.Second
	}
	if c.SnapshotEvery == 0 {
		c.SnapshotEvery = 16384
	}
	if c.Stalled == nil {
		c.Stalled = func(error) {}
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

// claimDir creates a member's directory, and refuses the directory of another member.
func claimDir(dir, name string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create the coordinator's directory: %w", err)
	}
	path := filepath.Join(dir, "name")
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := durable.WriteFile(path, []byte(name), 0o600); err != nil {
			return fmt.Errorf("store the coordinator's name: %w", err)
		}
		return nil
	case err != nil:
		return fmt.Errorf("read the coordinator's name: %w", err)
	case string(data) != name:
		return fault.New(fault.Invalid, "the directory %s belongs to coordinator %q, not %q", dir, data, name)
	}
	return nil
}

// startRaft starts raft on the open store.
func (n *Node) startRaft() error {
	log := logger(n.cfg.Log)
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(filepath.Join(n.cfg.Dir, snapshotDir), retainedSnapshots, log)
	if err != nil {
		return fmt.Errorf("open snapshots: %w", err)
	}
	var started atomic.Pointer[raft.Raft]
	// A revoked coordinator is served until it has left the configuration, because its removal may need its own vote.
	n.layer = newLayer(n.cfg, func(name, key string) bool { return n.machine.isRevoked(key) && !mayBeMember(started.Load(), name) })
	n.transport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: n.layer, MaxPool: 3, Timeout: 20 * n.cfg.Heartbeat, Logger: log,
		// No pipelining. In raft 1.7.3, a pipeline can block forever after a follower rejects an append: nothing reads the responses any
		// more, and the sender waits for space in the pipeline. That follower then gets no entries, and Close never returns.
		MaxRPCsInFlight: 1,
	})
	rc := n.cfg.raft()
	rc.Logger = log
	if err := n.bootstrap(rc, snapshots); err != nil {
		return errors.Join(err, n.transport.Close())
	}
	if n.raft, err = raft.NewRaft(rc, n.machine, n.store, n.store, snapshots, n.transport); err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), n.transport.Close())
	}
	started.Store(n.raft)
	return nil
}

// mayBeMember reports whether the latest configuration has a member, or is not known yet. It does not wait for raft.
func mayBeMember(r *raft.Raft, name string) bool {
	return r == nil ||
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return string(s.ID) == name })
}

// raft returns the library's configuration.
func (c Config) raft() *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.Name)
	rc.HeartbeatTimeout, rc.ElectionTimeout, rc.LeaderLeaseTimeout = c.Heartbeat, c.Heartbeat, c.Heartbeat
	rc.CommitTimeout = 20 * time.Millisecond
	rc.SnapshotThreshold, rc.TrailingLogs = c.SnapshotEvery, c.SnapshotEvery/4
	rc.SnapshotInterval = 10 * time.Second // how often raft checks whether a snapshot is due
	rc.NoLegacyTelemetry = true
	rc.BatchApplyCh = true
	return rc
}

// bootstrap writes the first configuration into an empty store.
func (n *Node) bootstrap(rc *raft.Config, snapshots raft.SnapshotStore) error {
	if len(n.cfg.Members) == 0 && n.cfg.Discover == nil {
		return nil
	}
	has, err := raft.HasExistingState(n.store, n.store, snapshots)
	if err != nil {
		return err
	}
	if has { // an earlier bootstrap may have been interrupted
		return n.setInitialTerm()
	}
	if len(n.cfg.Members) == 0 {
		if n.cfg.Members, err = n.cfg.Discover(); err != nil {
			return err
		}
	}
	if n.cfg.Vet != nil {
		if err := n.cfg.Vet(n.cfg.Members); err != nil {
			return err
		}
	}
	if err := raft.BootstrapCluster(rc, n.store, n.store, snapshots, n.transport, configuration(n.cfg.Members)); err != nil {
		return fmt.Errorf("bootstrap a new cluster: %w", err)
	}
	return n.setInitialTerm()
}

const (
	termKey   = "CurrentTerm" // the key under which raft stores the term
	firstTerm = 1             // the term of a cluster that has not had an election
)

// setInitialTerm sets the first term of a new cluster to the current Unix time, so that it exceeds the terms of any earlier, lost set of
// coordinators. Agents remember those terms, and reject orders with a lower one.
func (n *Node) setInitialTerm() error {
	term, err := n.store.GetUint64([]byte(termKey))
	if err == nil && term == firstTerm {
		err = n.store.SetUint64([]byte(termKey), uint64(time.Now().Unix()))
	}
	if err != nil {
		return fmt.Errorf("set the initial Raft term: %w", err)
	}
	return nil
}

func configuration(members []Member) raft.Configuration {
	var c raft.Configuration
	for _, m := range members {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(m.Name), Address: raft.ServerAddress(m.Address)})
	}
	return c
}

// monitor watches for a hung disk, and for this member becoming the leader.
func (n *Node) monitor(ctx context.Context) {
	defer close(n.done)
	ticker := time.NewTicker(n.cfg.Stall / 12)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case lead := <-n.raft.LeaderCh():
			if lead {
				n.markReady()
			}
		case <-ticker.C:
			if took := n.store.oldestWriteAge(); took > n.cfg.Stall {
				n.layer.disconnectAll()
				n.transport.CloseStreams()
				n.cfg.Stalled(fault.New(fault.Unavailable,
					"the disk of coordinator %s is not responding: a write has taken %v, so the coordinator stops participating in the quorum",
					n.cfg.Name, took.Round(time.Millisecond)))
				return
			}
		}
	}
}

// markReady records that this leader is ready for the current term, once it has applied all commands that were committed earlier.
func (n *Node) markReady() {
	term := n.raft.CurrentTerm()
	barrier := n.raft.Barrier(0)
	go func() { // exits when raft shuts down, which completes every future
		if barrier.Error() == nil {
			n.storeMovedAddresses()
			n.ready.Store(term)
		}
	}()
}

// Close stops the member. With a hung disk it may block: see Config.Stalled.
func (n *Node) Close() error {
	n.stop()
	<-n.done
	err := n.raft.Shutdown().Error()
	return errors.Join(err, n.transport.Close(), n.bolt.Close())
}

// Name returns this member's name.
func (n *Node) Name() string { return n.cfg.Name }

// View passes this member's state to f. The state may be outdated if the member cannot reach the others. f must not retain or change any
// part of it.
func (n *Node) View(f func(*fsm.State)) { n.machine.view(f) }

// Changed returns a channel that is closed with the next change of the state.
func (n *Node) Changed() <-chan struct{} { return n.machine.next() }

// CommitIndex returns the newest log entry that this member knows to be committed.
func (n *Node) CommitIndex() uint64 { return n.raft.CommitIndex() }

// AppliedIndex returns the newest log entry that View reflects.
func (n *Node) AppliedIndex() uint64 { return n.raft.AppliedIndex() }

// State returns "leader", "candidate", "follower" or "shutdown".
func (n *Node) State() string { return strings.ToLower(n.raft.State().String()) }

// LastContact returns the time of the last contact with the leader. On the leader it is the current time.
func (n *Node) LastContact() time.Time {
	if n.raft.State() == raft.Leader {
		return time.Now()
	}
	return n.raft.LastContact()
}

// Term returns the newest term that this member knows.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }
