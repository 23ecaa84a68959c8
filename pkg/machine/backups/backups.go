// Package backups takes the scheduled snapshots and backups of a cluster without Kubernetes, and serves `holdfast backup`. It runs in the
// supervisor of every machine.
//
// The machines share their state through RADOS objects, and take a lease before each piece of work, so it happens once. Work is recorded
// before it starts. The next holder of the lease cleans up after a machine that was killed.
package backups

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/usb"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// Config describes the machine on which a Service runs.
type Config struct {
	DataDir string
	FSID    string
	Machine string
	Connect func(context.Context) (ceph.Cluster, error)
	// Ready reports whether the cluster and the CSI services have started.
	Ready func() bool
	// IsOwnS3 reports whether a host and port are those of this cluster's S3 gateway.
	IsOwnS3 func(ctx context.Context, host, port string) bool
	// DescribeShare returns the settings of a volume's SMB or NFS share, or nil. The function may be nil.
	DescribeShare func(ctx context.Context, volumeID string) (*share.Description, error)
	// Gateway is called only after the start.
	Gateway func() Gateway
	// PeerOf returns the peer to which a volume is mirrored, or "". The function may be nil.
	PeerOf func(driver storage.Driver, volume string) string
	// HasMachine reports whether a machine still belongs to the cluster. It may be nil.
	HasMachine func(name string) bool
	// Command returns a command line for advice.
	Command func(words ...string) string
	Runner  command.Runner
	Now     func() time.Time
	Log     *slog.Logger
}

// DirName is the directory for mount points and restic's cache, below the data directory.
const DirName = "backup-work"

const (
	passInterval = 30 * time.Second
	// stepTimeout limits an operation on one volume or snapshot.
	stepTimeout = 2 * time.Minute
)

// Service takes the snapshots and backups of one machine.
type Service struct {
	*machine

	restoring *keylock.Locks // by the volume that receives files

	mu       sync.Mutex
	jobs     map[*job]bool
	heldOff  time.Time // no scheduled work starts before this time
	seen     view
	wasRead  bool
	failing  time.Time // since when the state cannot be read
	lastFail error
}

// machine has the settings, disks, mount points and files that all jobs on this machine share.
type machine struct {
	Config

	usb      *usb.Mounter
	wake     wait.Loop
	mounting sync.Mutex // keeps a new mount point from being taken for a stale one
	// commanding is held for reading while commands run, so that a file that is in use is not taken for a stale one.
	commanding sync.RWMutex
	repairs    sync.Map // a *sync.Once for each cache directory
	downloads  sync.Map // a *restic.Downloads for each target on a server
	otherDisks sync.Map // see isConnected

	browsing sync.Mutex
	browsed  map[string]*browsed // by the ID of the snapshot

	sweeping sync.Mutex
	swept    time.Time // see sweepDue
	noStrays bool
}

// New returns a service that does nothing until it is called.
func New(c Config) *Service {
	return &Service{jobs: map[*job]bool{}, restoring: keylock.New(), machine: &machine{
		Config: c, wake: wait.NewLoop(), browsed: map[string]*browsed{},
		usb: &usb.Mounter{Finder: usb.Finder{Disks: disk.Config{FSID: c.FSID}, Run: c.Runner}},
	}}
}

// job is a piece of work that may have a volume mounted.
type job struct {
	key    string // equal for scheduled jobs that must not run twice on this machine
	cancel context.CancelCauseFunc
	done   chan struct{}
}

// begin registers a job, unless one with the same key runs. An empty key is for a command, which always runs.
func (s *Service) begin(ctx context.Context, key string) (work context.Context, end func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key != "" && (time.Now().Before(s.heldOff) ||
		slices.ContainsFunc(slices.Collect(maps.Keys(s.jobs)), func(j *job) bool { return j.key == key })) {
		return nil, nil, false
	}
	work, cancel := context.WithCancelCause(ctx)
	j := &job{key: key, cancel: cancel, done: make(chan struct{})}
	s.jobs[j] = true
	return work, func() {
		cancel(nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.jobs, j)
		close(j.done)
	}, true
}

// Interrupt stops all work, and waits until it has unmounted its volumes. The schedule continues after the pause.
func (s *Service) Interrupt(ctx context.Context, pause time.Duration) {
	s.mu.Lock()
	s.heldOff = time.Now().Add(pause)
	jobs := slices.Collect(maps.Keys(s.jobs))
	s.mu.Unlock()
	for _, j := range jobs {
		j.cancel(fault.New(fault.Aborted, "the machine is stopping"))
	}
	for _, j := range jobs {
		select {
		case <-j.done:
		case <-ctx.Done():
		}
	}
}

// Run follows the schedules until ctx is done.
func (s *Service) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	defer func() {
		s.Interrupt(context.WithoutCancel(ctx), time.Hour) // the commands too
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		_ = s.CloseSnapshots(ctx) // the next supervisor tries again
		s.unmountDisks(0)
	}()
	jobs.Go(func() { s.unmountIdleDisks(ctx) })
	s.wake.Run(ctx, passInterval, s.Ready, func() { s.pass(ctx, &jobs) })
}

// pass starts the work that is due. Snapshots and each target have a job of their own, so that a long backup delays nothing else.
func (s *Service) pass(ctx context.Context, jobs *sync.WaitGroup) {
	v, err := s.refresh(ctx)
	if err != nil {
		s.Log.Debug("could not read the schedules", logging.KeyError, err)
		return
	}
	start := func(key string, do func(context.Context, *session) error) {
		work, end, ok := s.begin(ctx, key)
		if !ok {
			return
		}
		jobs.Go(func() {
			defer end()
			if err := s.withSession(work, do); err != nil && work.Err() == nil {
				s.Log.Warn("scheduled work has failed", logging.KeyName, key, logging.KeyError, err)
			}
		})
	}
	if mounts, _ := os.ReadDir(s.path("mounts")); len(v.volumes)+len(mounts)+len(s.commandFiles()) > 0 {
		start("volumes", func(ctx context.Context, x *session) error { return x.scheduler.tendVolumes(ctx, v) })
	}
	if s.sweepDue(v) {
		start("stray snapshots", func(ctx context.Context, x *session) error { return x.temporaries.sweepSnapshots(ctx) })
	}
	if len(s.browsedVolumes()) > 0 {
		start("browsed snapshots", func(ctx context.Context, x *session) error { return x.temporaries.closeSnapshots(ctx, browseIdle) })
	}
	for _, t := range v.targets {
		start("target "+t.Name, func(ctx context.Context, x *session) error { return x.saver.tendTarget(ctx, t, v) })
	}
}

func (s *Service) withSession(ctx context.Context, do func(context.Context, *session) error) error {
	st, err := s.openStore(ctx)
	if err != nil {
		return err
	}
	client, err := csiclient.Open(s.DataDir)
	if err != nil {
		return err
	}
	defer client.Close()
	x := newSession(&access{machine: s.machine, store: st, csi: client, progress: func(string) {}, refresh: s.refresh})
	err = do(ctx, x)
	if x.changed.Load() {
		_, _ = s.refresh(ctx) // the next pass tries again
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (x *access) say(format string, args ...any) { x.progress(fmt.Sprintf(format, args...)) }

func (m *machine) path(names ...string) string {
	return filepath.Join(m.DataDir, DirName, filepath.Join(names...))
}

// lookUp returns the record of a volume or snapshot in any state, or nil.
func (x *access) lookUp(ctx context.Context, kind string, driver storage.Driver, name string) (*volumeapi.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	found, err := x.csi.Admin().Lookup(ctx, volumeapi.Query{Kind: kind, Driver: driver, Name: name, Adopted: true})
	if len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

func volumeOf(r *volumeapi.Record) csiclient.Volume {
	return csiclient.Volume{Name: r.Name, ID: r.ID, Driver: r.Driver, Bytes: r.Bytes, Context: r.Context}
}

// Register adds the calls of the CLI.
func (s *Service) Register(mux *http.ServeMux) {
	backupapi.Status.Handle(mux, func(ctx context.Context, _ jsonrpc.None) ([]statusapi.Protected, error) {
		v, err := s.refresh(ctx)
		return s.withoutReplaced(ctx, v.rows(s.Now())), err
	})
	backupapi.Protect.Handle(mux, quiet(serve(s, newScheduler, scheduler.protect)))
	backupapi.AddTarget.Handle(mux, serve(s, newRepositories, repositories.addTarget))
	backupapi.Targets.Handle(mux, quiet(serve(s, newRepositories, repositories.listTargets)))
	backupapi.Password.Handle(mux, quiet(serve(s, newRepositories, repositories.password)))
	backupapi.RemoveTarget.Handle(mux, quiet(serve(s, newRepositories, repositories.removeTarget)))
	backupapi.Run.Handle(mux, serve(s, newSaver, saver.runByHand))
	backupapi.List.Handle(mux, serve(s, newRepositories, repositories.list))
	backupapi.Restore.Handle(mux, serve(s, newRestorer, restorer.restore))
	backupapi.RestoreFromSnapshot.Handle(mux, serve(s, newRestorer, restorer.restoreFromSnapshot))
	backupapi.CheckRestored.Handle(mux, func(ctx context.Context, v backupapi.Marked) (jsonrpc.None, error) {
		return jsonrpc.None{}, s.CheckRestored(ctx, v)
	})
	backupapi.Test.Handle(mux, serve(s, newSaver, saver.testByHand))
	backupapi.Delete.Handle(mux, serve(s, newRepositories, repositories.deleteBackup))
	backupapi.Files.Handle(mux, serve(s, newRestorer, restorer.files))
	backupapi.Find.Handle(mux, serve(s, newRestorer, restorer.find))
}

func serve[P, Q, A any](
	s *Service, newPart func(*access) P, do func(P, context.Context, Q) (A, error),
) func(context.Context, Q, func(string)) (A, error) {
	return func(ctx context.Context, request Q, progress func(string)) (response A, err error) {
		if !s.Ready() {
			return response, fault.New(fault.Unavailable, "the cluster or its CSI services are not up: `%s` shows why", s.Command("status"))
		}
		work, end, _ := s.begin(ctx, "")
		defer end()
		err = s.withSession(work, func(ctx context.Context, x *session) (err error) {
			x.progress = progress
			response, err = do(newPart(x.access), ctx, request)
			return err
		})
		return response, err
	}
}

func quiet[Q, A any](do func(context.Context, Q, func(string)) (A, error)) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, request Q) (A, error) { return do(ctx, request, func(string) {}) }
}
