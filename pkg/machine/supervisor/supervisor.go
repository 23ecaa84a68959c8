package supervisor

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/keyrotation"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage"
)

// Supervisor is the process that manages a directory's cluster. It starts the loops of its parts, serves the API, combines the status, and
// stops everything. The parts are in assemble.go, and none of them knows the Supervisor.
type Supervisor struct {
	in   *installation.Installation
	lock *filelock.File
	gap  *gap // nil if the previous supervisor has stopped the cluster

	life      *installation.Lifecycle
	children  *child.Table
	processes *services.Processes
	access    *installation.CephAccess
	issuer    *installation.Issuer
	startup   *startup
	observer  *observer

	csi         *services.CSIConfig
	attachments *services.Attachments
	mounts      *mounts.Watch
	sharing     *mounts.Shared
	s3          *gateway.Gateway
	s3Host      *services.GatewayHost
	ui          *webpage.Page
	notifier    *notify.Notifier
	protection  protection
	mirrors     mirroring
	shares      fileShares
	settings    *settingsSync
	rotator     *keyrotation.Rotator

	// Only a member uses these parts.
	own      *membership.OwnReport
	follower *membership.RosterFollower
	inviter  *membership.Inviter
	rescue   *membership.QuorumRescue
	network  *members.Encryption

	prober       *prober
	hangDetector *hangDetector
	clients      *clientAdmin
	wiper        *wiper
	exports      exportWatch
	locked       lockedWatch
	metricsPort  metricsPort
	options      *optionWatch
}

// Open runs the preflight checks, locks the directory, and loads or creates the cluster's state. It returns fault.Busy if a supervisor
// already runs there.
func Open(ctx context.Context, o installation.Options, tools installation.Tools) (*Supervisor, error) {
	if err := installation.CheckRoot(); err != nil {
		return nil, err
	}
	o.DataDir = datadir.Name(filepath.Clean(o.DataDir))
	if err := cmp.Or(o.CheckResumable(), installation.CheckDir(o.DataDir)); err != nil {
		return nil, err
	}
	load, err := prepareLoad(ctx, &o, tools)
	if err != nil {
		return nil, err
	}
	lock, err := installation.Claim(ctx, o.DataDir)
	if err != nil {
		return nil, err
	}
	if err := o.CheckResumable(); err != nil { // `holdfast down` may have had the lock
		return nil, errors.Join(err, lock.Close())
	}
	s := newSupervisor(o.DataDir, tools)
	s.lock = lock
	if err := load(s.newLoader()); err != nil {
		lock.Close()
		return nil, err
	}
	if err := datadir.Record(s.in.Dir); err != nil {
		tools.Log.Warn("cannot record the name of the data directory; use no other name for it", logging.KeyError, err)
	}
	if last, exists := datadir.ReadDuty(s.in.Dir); exists {
		s.gap = gapAfter(last, s.life.Started, filepath.Join(s.in.Paths.Log(), "holdfastd.log"))
	}
	s.assemble()
	return s, nil
}

// prepareLoad runs the checks that must pass before the directory is created. It returns the function that loads the directory's state.
func prepareLoad(ctx context.Context, o *installation.Options, tools installation.Tools) (load func(*loader) error, err error) {
	if o.IsClient() {
		if !o.Stop {
			err = errors.Join(o.CheckForClient(), preflight.CheckClientPackages())
		}
		return func(l *loader) error { return l.loadClient(ctx, *o) }, err
	}
	var installed config.Version
	if o.Memory != "" {
		if err := sizing.CheckLimit(o.Memory); err != nil {
			return nil, err
		}
	}
	if !o.Stop {
		if err := preflight.CheckPackages(o.RunsCSI()); err != nil {
			return nil, err
		}
		if o.S3.On {
			if err := preflight.CheckGateway(); err != nil {
				return nil, err
			}
		}
		installed, err = installation.RunnableCeph(ctx, tools.Runner)
	}
	return func(l *loader) error { return l.loadCluster(ctx, *o, installed) }, err
}

// Close unlocks the directory. The children keep running.
func (s *Supervisor) Close() error {
	s.children.Close()
	return s.lock.Close()
}

const bringUpRetryInterval = 15 * time.Second

// Run starts the cluster and supervises it until ctx is done or `down` is requested. The children keep running if ctx is done, but are
// stopped by `down`. The report function receives the progress of the first attempt to start the cluster. If that function returns an
// error, Run stops reporting but otherwise continues.
func (s *Supervisor) Run(ctx context.Context, report func(supervisorapi.Event) error) error {
	server, err := s.serve(ctx)
	if err != nil {
		return err
	}
	defer server.close()
	s.startDuty()
	working, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	for _, loop := range s.loops() {
		wg.Go(func() { loop(working) })
	}
	wg.Go(func() { _ = s.Follow(working, report) })
	var request *supervisorapi.DownRequest
	select {
	case <-ctx.Done():
	case r := <-s.life.Stopping:
		request = &r
	}
	stop()
	wg.Wait()
	s.children.Close()
	if request == nil {
		s.warnOfDuty(datadir.RecordDuty(s.in.Dir, true))
		s.in.Tools.Log.Info("supervisor is exiting; the daemons keep running (`holdfast down` stops them)")
		return nil
	}
	return s.stopAll(ctx, *request)
}

// loops returns the supervisor's concurrent jobs. Each returns when its context is done.
func (s *Supervisor) loops() []func(context.Context) {
	rotateLogs := func(ctx context.Context) { s.children.RotateLogs(ctx, filepath.Join(s.in.AttachDir(), "*", "log")) }
	list := []func(context.Context){s.bringUp, s.observer.run, s.prober.probeWrites, s.watchMounts, rotateLogs, s.notifier.Run, s.renewDuty}
	if s.in.IsClient() {
		return append(list, s.csi.FollowMonitors, s.followAddress)
	}
	if s.in.IsMember() {
		list = append(list, s.memberLoops()...)
	} else { // among members, the leader does the repairs
		list = append(list, s.observer.repair)
	}
	list = append(list, s.observer.releaseBootingOSDs)
	list = append(list, s.options.run, s.removeBenchVolumes, s.rotator.Run, s.shares.Run, s.settings.run, s.watchFuseClients, s.mirrors.Run)
	return append(list, s.renew, s.s3.Run, s.ui.Run, s.hangDetector.watchHangs, s.watchCertificates, s.protection.Run, s.watchLockedVolumes)
}

// bringUp repeats the steps until they succeed.
func (s *Supervisor) bringUp(ctx context.Context) {
	observe := func(ctx context.Context) error { return s.observer.pollOnce(ctx, installation.ObserveTimeout) }
	if s.in.IsMember() {
		observe = services.ThroughElections(observe)
	}
	for {
		err := installation.RunSteps(ctx, s.startup.steps(), s.life.Publish)
		if err == nil {
			err = errors.Join(s.startup.finish(), s.processes.AwaitChildren(ctx), observe(ctx))
			s.prober.awaitProbe(ctx, probeTimeout)
			if s.in.State.CSI { // the last count may have failed a moment ago, before the services ran
				s.observer.count(ctx)
			}
		}
		if ctx.Err() != nil {
			return
		}
		events := s.life.EndStartup(err)
		if err == nil {
			s.in.Tools.Log.Info("cluster is up")
			events.Publish(supervisorapi.Event{State: supervisorapi.EventReady})
			return
		}
		s.in.Tools.Log.Error("startup failed; will retry", logging.KeyError, err, "in", bringUpRetryInterval)
		events.Publish(supervisorapi.Event{State: supervisorapi.EventFail, Text: err.Error()})
		if !wait.For(ctx, bringUpRetryInterval) {
			return
		}
		s.life.RestartEvents()
	}
}

// Follow sends all progress events of the current startup.
func (s *Supervisor) Follow(ctx context.Context, fn func(supervisorapi.Event) error) error {
	return s.life.Hub().Follow(ctx, fn)
}
