// Package mirror keeps standby copies of volumes in another cluster. It runs in the supervisor of every machine, and in the leading
// operator. The machine on which a peer was added has its link, and does its transfers.
//
// The primary takes a snapshot, and sends its differences from the last one that both clusters have. The receiver then takes a snapshot of
// its own. Only such snapshots count: a promotion first returns the copy to the newest.
//
// A peer is not trusted. It names a copy only by the mirror's ID, within its own mirrors. The receiver's clock and rule expire the
// snapshots, and the receiver's limit bounds their space. It can also turn one of its mirrored volumes that nobody uses into a copy, whose
// content then stays in a snapshot for four weeks.
package mirror

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/volumes"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Config describes the machine or the operator in which a Service runs.
type Config struct {
	Keys Keys
	// Open returns the CSI controllers, which the caller closes.
	Open func(context.Context) (Controller, error)
	// Place decides about a new copy of a peer. The volume's name and its claim are the peer's words.
	Place func(ctx context.Context, peer, id, volume string, claim *mirrorapi.Claim) (Placement, error)
	// Site is nil on Kubernetes, and Pods on machines.
	Site Site
	Pods Pods
	// Decided is called after a command has started or declined a volume's mirror. It may be nil.
	Decided func(context.Context, csiclient.Volume) error
	// IsKubernetes changes the advice. Snapshots are then deleted with their mirror, because no object shows them to users.
	IsKubernetes bool

	FSID    string
	Machine string
	Connect func(context.Context) (ceph.Cluster, error)
	// Ready reports whether the cluster and the CSI services have started.
	Ready func() bool
	// Schedule returns a volume's rule for snapshots.
	Schedule func(driver storage.Driver, volume string) retention.Rule
	// Command returns a command line for advice.
	Command func(words ...string) string
	Now     func() time.Time
	Log     *slog.Logger
}

const (
	passInterval = 15 * time.Second
	// maxJobs limits the mirrors of one peer that this machine works on at once.
	maxJobs = 4
	// callTimeout limits a call that transfers nothing.
	callTimeout = time.Minute
)

// Service runs the mirrors of one cluster.
type Service struct {
	*shared

	// running has the keys of the mirrors that have a job, and slots a channel for each peer that limits its jobs.
	running sync.Map
	slots   sync.Map
}

// shared has the settings and links that all jobs and calls use.
type shared struct {
	Config

	links  *links
	meter  meter
	known  lastView
	loop   wait.Loop
	tended sync.Map // a tended for each mirror
	// admitting keeps two new copies from getting the same name, or exceeding their limit together.
	admitting sync.Mutex
}

// New returns a service that does nothing until Run is called.
func New(c Config) *Service {
	s := &Service{shared: &shared{Config: c, loop: wait.NewLoop()}}
	s.links = newLinks(c.Keys, s.handlerFor, s.loop.Wake)
	return s
}

// Run keeps the links and follows the schedules until ctx is done.
func (s *Service) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	defer s.links.start(ctx)()
	s.loop.Run(ctx, passInterval, s.Ready, func() { s.pass(ctx, &jobs) })
}

// advice chooses the words for this kind of cluster.
func (s *shared) advice(onMachines, onKubernetes string) string {
	if s.IsKubernetes {
		return onKubernetes
	}
	return onMachines
}

func (s *Service) pass(ctx context.Context, jobs *sync.WaitGroup) {
	v, err := s.updateLinks(ctx)
	if err != nil {
		s.Log.Debug("could not read the mirrors", logging.KeyError, err)
		return
	}
	s.tended.Range(func(key, _ any) bool {
		if name, _ := key.(string); !slices.Contains(v.Mirrors, name) {
			s.tended.Delete(key)
		}
		return true
	})
	for _, m := range v.mirrors {
		if s.hasLocalWork(m) {
			s.startLocalWork(ctx, jobs, m)
		}
		if p := v.peer(m.Peer); p != nil && p.Machine != s.Machine && (m.Role == primary || m.Role == standby) {
			continue
		}
		if _, isRunning := s.running.LoadOrStore(m.key(), true); isRunning {
			continue
		}
		jobs.Go(func() {
			defer s.running.Delete(m.key())
			stored, _ := s.slots.LoadOrStore(m.Peer, make(chan struct{}, maxJobs))
			slots, _ := stored.(chan struct{})
			select {
			case slots <- struct{}{}:
				defer func() { <-slots }()
			case <-ctx.Done():
				return
			}
			err := s.withSession(ctx, func(x *session) error { return x.tendUnlessIdle(ctx, v, m) })
			if err != nil && ctx.Err() == nil && !errors.Is(err, fault.Busy) {
				s.Log.Debug("could not update a mirror", logging.KeyName, m.Volume, logging.KeyError, err)
			}
		})
	}
}

func (s *Service) startLocalWork(ctx context.Context, jobs *sync.WaitGroup, m mirror) {
	key := "mounts of " + m.key()
	if _, isRunning := s.running.LoadOrStore(key, true); isRunning {
		return
	}
	jobs.Go(func() {
		defer s.running.Delete(key)
		if err := s.withSession(ctx, func(x *session) error { return x.workLocally(ctx, m) }); err != nil && ctx.Err() == nil {
			s.Log.Warn("could not update the mounts of a mirrored volume", logging.KeyName, m.Volume, logging.KeyError, err)
		}
	})
}

// updateLinks reads the state, and gives this machine the links that it describes.
func (s *shared) updateLinks(ctx context.Context) (v view, err error) {
	s.links.updating.Lock() // an older state must not be applied after a newer one
	defer s.links.updating.Unlock()
	if v, err = s.refresh(ctx); err != nil {
		return v, err
	}
	var own []peerState
	for _, p := range v.Peers {
		if p.Machine == s.Machine && (!p.isInvited() || s.Now().Before(p.InvitedUntil)) {
			own = append(own, p)
		}
	}
	s.links.update(own)
	return v, nil
}

// session handles one command, or one call of a peer.
type session struct{ *access }

// access has the connections for one job or call.
type access struct {
	*shared
	store

	volumes  volumes.Cluster
	csi      Controller
	progress func(string)
}

func (s *Service) withSession(ctx context.Context, do func(*session) error) error {
	if !s.Ready() {
		return fault.New(fault.Unavailable, "the cluster or its CSI services are not up: `%s` shows why", s.Command("status"))
	}
	connecting, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	c, err := s.Connect(connecting)
	if err != nil {
		return err
	}
	client, err := s.Open(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	holder := "mirror on " + s.Machine
	return do(&session{&access{s.shared, newStore(c, holder), volumes.Cluster{Ceph: c, Holder: holder}, client, func(string) {}}})
}
