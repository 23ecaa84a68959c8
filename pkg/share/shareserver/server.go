// Package shareserver is the process that runs Samba, NFS-Ganesha and their Ceph clients for the supervisor or the operator.
//
// The process has its own namespaces for processes and mounts. Samba's detached helpers therefore exit with it, its files and keys exist
// only in memory, and its mounts are independent of those of `holdfast volume mount`. It acts only on calls of Apply, which it gets only
// while its machine or pod holds the shares.
//
// Invariants: no program starts while a Ceph client of an earlier server may still write. Samba serves a mount only after its client is
// recorded, so that a successor can fence it. Killing the process loses no write that a server has confirmed as stable.
//
// It must not import the supervisor.
package shareserver

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// The calls on the server's socket. A server outlives an upgrade of its supervisor, so their fields must keep their meaning.
const (
	// Apply takes the next steps towards a Spec, without waiting for programs to start.
	Apply jsonrpc.Method[Spec, Report] = "/v1/apply"
	// ListClients returns share.Status.Clients. A protocol is missing if its clients are unknown.
	ListClients jsonrpc.Method[jsonrpc.None, map[share.Protocol]map[share.ID][]string] = "/v1/clients"
)

// Spec is the desired state. It contains secrets.
type Spec struct {
	share.Config
	FSID     string               `json:"fsid"`
	Monitors []string             `json:"monitors"`
	Keys     map[string]string    `json:"keys"`     // by Ceph user
	Hashes   map[int]string       `json:"hashes"`   // of the passwords, by UID
	Recorded []ceph.ClientAddress `json:"recorded"` // the Ceph clients that the cluster knows of, and has not fenced
	// Free is how much the clients may still write to each pool. It is nil if unknown.
	Free map[string]storage.Bytes `json:"free,omitempty"`
}

// Generation grows when a running server of an earlier version must be replaced. Generation 0 let clients lose writes.
const Generation = 1

// Report is the observed state.
type Report struct {
	Generation int                                          `json:"generation,omitempty"`
	Revision   uint64                                       `json:"revision"` // of the last Config that all servers have loaded
	Status     map[share.Protocol]map[share.ID]share.Status `json:"status"`
	Space      map[share.ID]storage.Space                   `json:"space"`
	// Clients lists the server's Ceph clients. The caller must record them, and fence all other recorded ones.
	Clients map[ceph.ClientAddress]share.ID `json:"clients"`
	Notes   []string                        `json:"notes,omitempty"`
	// HasRawNames has share.Share.HasRawNames for the shares of which it is known. The caller must store it.
	HasRawNames map[share.ID]bool `json:"has_raw_names,omitempty"`
}

// HostName returns the name under which a cluster's shares are announced. It is the same on all machines.
func HostName(fsid string) string { return "holdfast-" + fsid[:min(len(fsid), 4)] }

// The server's directories, in its own /run. Samba enters the mounts and reads the users as an ordinary user.
const (
	publicDir  = "/run/shares"
	privateDir = "/run/private"
)

// Count returns the number of protocols of shares that are in one of the states. It omits those that only wait for CephFS.
func (r Report) Count(states ...share.State) (n int) {
	for _, all := range r.Status {
		for _, status := range all {
			if slices.Contains(states, status.State) && status.Reason != reasonStalled {
				n++
			}
		}
	}
	return n
}

// StatusOf returns the status of one protocol of a share, with its clients in a response of ListClients.
func (r Report) StatusOf(id share.ID, p share.Protocol, connected map[share.Protocol]map[share.ID][]string) share.Status {
	status, isKnown := r.Status[p][id]
	if !isKnown {
		status = starting("the server has not started yet")
	}
	if clients, isKnown := connected[p]; isKnown {
		status.Clients = append([]string{}, slices.Compact(slices.Sorted(slices.Values(clients[id])))...)
	}
	return status
}

type server struct {
	log *slog.Logger

	mu        sync.Mutex
	config    share.Config
	loaded    uint64
	mounts    map[share.ID]*mount
	samba     samba
	ganesha   ganesha
	discovery discovery
	zombies   []int
}

func newServer(log *slog.Logger) *server {
	s := &server{log: log, mounts: map[share.ID]*mount{}}
	s.samba.log, s.ganesha.log, s.discovery.mdns.log, s.discovery.wsdd.log = log, log, log, log
	return s
}

func (s *server) apply(ctx context.Context, spec Spec) (Report, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := cmp.Or(ctx.Err(), spec.Check()); err != nil {
		return Report{}, err
	}
	if err := writeCephFiles(spec); err != nil {
		return Report{}, err
	}
	ctx = context.WithoutCancel(ctx) // a check that the caller cancels would count as a failure
	s.zombies = reapOrphans(s.zombies)
	if spec.Address != s.config.Address {
		s.samba.stop()
		s.ganesha.stop()
	}
	s.config = spec.Config
	s.checkMounts(ctx)
	s.ganesha.checkClients(ctx)
	own := s.cephClients()
	mayStart := !slices.ContainsFunc(spec.Recorded, func(a ceph.ClientAddress) bool { return own[a] == 0 })
	r, err := s.applyServers(ctx, spec, mayStart)
	if err != nil {
		return r, err
	}
	s.applyMounts(mayStart && s.samba.isCurrent) // Samba must have closed a share before a new client mounts its volume
	r.Revision, r.Clients = s.loaded, s.cephClients()
	if spec.Server == share.OnMachines { // multicast does not leave a pod's network
		r.Notes = append(r.Notes, s.discovery.apply(spec, s.samba.isRunning())...)
	}
	return r, nil
}

func (s *server) applyServers(ctx context.Context, spec Spec, mayStart bool) (Report, error) {
	r := Report{Generation: Generation, Space: map[share.ID]storage.Space{}, HasRawNames: map[share.ID]bool{}}
	volumes, isMeasured := map[share.ID]share.Status{}, true
	for id, m := range s.mounts {
		if volumes[id] = m.status(spec.Recorded); volumes[id].Responds() {
			r.Space[id] = m.last.space
			isMeasured = isMeasured && m.isMeasured()
		}
		if m.watcher != nil {
			if has, isKnown := m.watcher.HasRawNames(); isKnown {
				r.HasRawNames[id] = has
			}
		}
		free, isKnown := spec.Free[m.last.pool]
		if err := writeSpaceScript(spaceScript(id), m.dir, free, isKnown); err != nil {
			return r, err
		}
	}
	r.Status = map[share.Protocol]map[share.ID]share.Status{
		share.SMB: s.samba.apply(ctx, spec, volumes, mayStart), share.NFS: s.ganesha.apply(ctx, spec, volumes, mayStart),
	}
	for p, all := range r.Status {
		for id, status := range all {
			all[id] = s.advise(status, s.mounts[id], p, spec)
		}
	}
	if s.samba.isCurrent && s.ganesha.isCurrent && isMeasured {
		s.loaded = spec.Revision
	}
	return r, nil
}

func (s *server) checkMounts(ctx context.Context) {
	var checks sync.WaitGroup
	for _, one := range s.config.Shares {
		if one.IsLeaving() {
			continue
		}
		m := cmp.Or(s.mounts[one.ID], newMount(one, s.config.Server.MountUser(one.ID), s.log))
		m.share, s.mounts[one.ID] = one, m
		checks.Go(func() { m.check(ctx) })
	}
	checks.Wait()
}

func (s *server) applyMounts(mayStart bool) {
	for id, m := range s.mounts {
		if !slices.ContainsFunc(s.config.Shares, func(one share.Share) bool { return one.ID == id && !one.IsLeaving() }) {
			m.stop(flushTimeout)
			removeSpaceScript(id)
			delete(s.mounts, id)
		} else if mayStart {
			m.start()
		}
	}
}

func (s *server) cephClients() map[ceph.ClientAddress]share.ID {
	all := map[ceph.ClientAddress]share.ID{}
	for id, m := range s.mounts {
		all[m.client.address], all[m.earlier.client.address] = id, id
	}
	for id, c := range s.ganesha.exports {
		all[c.address] = id
	}
	for _, address := range s.ganesha.watchers {
		all[address] = share.AllShares
	}
	delete(all, "")
	return all
}

func (s *server) listClients(ctx context.Context, _ jsonrpc.None) (map[share.Protocol]map[share.ID][]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[share.Protocol]map[share.ID][]string{}
	if list, err := s.samba.listClients(ctx, s.config); err == nil {
		all[share.SMB] = list
	}
	if list, err := s.ganesha.listClients(s.config); err == nil {
		all[share.NFS] = list
	}
	return all, nil
}

// stop lets the mounts store the attributes that they have cached.
func (s *server) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ganesha.stop()
	s.samba.stop()
	var stops sync.WaitGroup
	stops.Go(s.discovery.stop)
	for _, m := range s.mounts {
		stops.Go(func() { m.stop(flushTimeout) })
	}
	stops.Wait()
}

func available() share.Status { return share.Status{State: share.Available} }

func starting(reason string) share.Status { return share.Status{State: share.Starting, Reason: reason} }

func unavailable(err error) share.Status {
	return share.Status{State: share.Unavailable, Reason: err.Error()}
}

// worst returns the first status with the worst state.
func worst(list ...share.Status) share.Status {
	order := []share.State{share.Unavailable, share.Starting, share.Recovering, share.Available}
	return slices.MinFunc(list, func(a, b share.Status) int { return slices.Index(order, a.State) - slices.Index(order, b.State) })
}
