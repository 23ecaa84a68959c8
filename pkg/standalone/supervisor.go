package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/datadir"
	"github.com/holdfast-storage/holdfast/pkg/internal/filelock"
	"github.com/holdfast-storage/holdfast/pkg/internal/notify"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/internal/shell"
	"github.com/holdfast-storage/holdfast/pkg/keylock"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/preflight"
	"github.com/holdfast-storage/holdfast/pkg/process"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// Supervisor is the process that manages a directory's cluster.
type Supervisor struct {
	tools       Tools
	dir         string
	paths       daemon.Paths
	lock        *filelock.File
	state       *State
	config      daemon.Config
	started     time.Time
	gap         *gap // nil if the previous supervisor has stopped the cluster
	events      *hub
	watch       *observer
	metricsCert *certs.Store // the metrics endpoint's certificate, if other machines can reach it

	client    atomic.Pointer[clientfile.File] // the imported file; nil unless this machine is a client
	clientsMu sync.Mutex                      // serialises the requests about the cluster's clients

	member membership // unused unless this machine is a member

	certifying sync.Mutex // serialises the writes of certificates
	writingCSI sync.Mutex // serialises the writes of the CSI files

	bootedAfter map[string]int // the map's epoch before this process started each OSD
	oldMgr      uint64         // the ID of the active manager before this process started one; 0: none

	upkeep *reconcile.Upkeep

	superviseCtx    context.Context // when this context is done, the children are no longer supervised
	stopSupervising context.CancelFunc
	supervised      sync.WaitGroup

	gatewayMu  sync.Mutex // serialises changes of the gateway
	buckets    bucketWatch
	probe      cluster.WriteProbe
	probing    *keylock.Locks // one probe at a time
	mounts     mountWatch
	disks      diskWatch
	exports    exportWatch
	locked     lockedWatch
	ui         uiState
	hangs      hangWatch
	notifier   *notify.Notifier
	protection protection

	mu         sync.Mutex
	phase      string // one of localapi's State constants
	startupErr error  // why startup does not complete
	children   map[string]*child
	order      []string
	otherAgent bool // an agent that the supervisor did not start serves the directory
	stopping   chan localapi.DownRequest
}

// Open runs the preflight checks, locks the directory, and loads or creates the cluster's state. It returns fault.Busy if a supervisor
// already runs there.
func Open(ctx context.Context, o Options, tools Tools) (*Supervisor, error) {
	if err := checkRoot(); err != nil {
		return nil, err
	}
	o.DataDir = datadir.Name(filepath.Clean(o.DataDir))
	if err := cmp.Or(o.checkResumable(), checkDir(o.DataDir)); err != nil {
		return nil, err
	}
	load, err := o.loader(ctx, tools)
	if err != nil {
		return nil, err
	}
	lock, err := claim(ctx, o.DataDir)
	if err != nil {
		return nil, err
	}
	if err := o.checkResumable(); err != nil { // `holdfast down` may have had the lock
		return nil, errors.Join(err, lock.Close())
	}
	s := &Supervisor{
		tools: tools, dir: o.DataDir, paths: daemon.Paths{Dir: o.DataDir}, lock: lock, started: time.Now(),
		events: newHub(), probing: keylock.New(), bootedAfter: map[string]int{}, phase: localapi.StateStarting,
		children: map[string]*child{}, stopping: make(chan localapi.DownRequest, 1),
	}
	if err := load(s); err != nil {
		lock.Close()
		return nil, err
	}
	if err := datadir.Record(s.dir); err != nil {
		tools.Log.Warn("cannot record the name of the data directory; use no other name for it", obs.KeyError, err)
	}
	if last, exists := datadir.ReadDuty(s.dir); exists {
		s.gap = gapAfter(last, s.started, filepath.Join(s.paths.Log(), "holdfastd.log"))
	}
	s.superviseCtx, s.stopSupervising = context.WithCancel(context.WithoutCancel(ctx))
	s.upkeep = newUpkeep(tools.Log, s.isMember())
	s.watch, s.notifier, s.protection = newObserver(s), s.newNotifier(), s.newProtection()
	return s, nil
}

// loader runs the checks that must pass before the directory is created. It returns the function that loads the directory's state.
func (o *Options) loader(ctx context.Context, tools Tools) (load func(*Supervisor) error, err error) {
	if o.isClient() {
		if !o.Stop {
			err = errors.Join(o.checkForClient(), preflight.CheckClientPackages())
		}
		return func(s *Supervisor) error { return s.loadClient(ctx, *o) }, err
	}
	var installed daemon.Version
	if !o.Stop {
		if err := preflight.CheckPackages(o.runsCSI()); err != nil {
			return nil, err
		}
		if o.S3.On {
			if err := preflight.CheckGateway(); err != nil {
				return nil, err
			}
		}
		installed, err = runnableCeph(ctx, tools.Runner)
	}
	return func(s *Supervisor) error { return s.loadCluster(ctx, *o, installed) }, err
}

func (s *Supervisor) loadCluster(ctx context.Context, o Options, installed daemon.Version) error {
	if o.Join.Token != nil {
		if err := s.join(ctx, &o, installed); err != nil {
			return err
		}
	}
	state, note, err := loadOrCreateState(ctx, o)
	if err != nil {
		return err
	}
	s.state, s.config = state, state.config(s.dir)
	s.listCluster()
	s.config.Ceph = installed
	switch {
	case s.isMember():
		err = s.loadMember(ctx, o)
	case !o.Stop:
		err = s.prepareStart(ctx, o.CephAddr)
	}
	ports := ""
	if first := s.firstPort(); first != 0 {
		ports = machineClusters.portBaseNote(state, first, o)
	}
	if err != nil {
		if ports != "" { // the user may have added the flag because of this error
			err = fmt.Errorf("%w; %s", err, ports)
		}
		return err
	}
	for _, text := range []string{note, ports} {
		if text != "" {
			s.notify(text)
		}
	}
	return nil
}

// firstPort returns the start of this machine's port range, or 0 if it is unknown.
func (s *Supervisor) firstPort() int {
	switch {
	case s.isMember() && s.member.roster.Load() != nil:
		return s.self().Ports.MonitorV2
	case !s.isMember() && len(s.state.Mons) > 0:
		return s.state.Mons[0].V2
	default:
		return 0
	}
}

// prepareStart checks that the cluster can start, and moves it to the requested IP address if that has changed.
func (s *Supervisor) prepareStart(ctx context.Context, address string) error {
	if err := s.checkUpgrade(); err != nil {
		return err
	}
	if err := s.checkStartable(); err != nil {
		return err
	}
	if err := s.checkMonitorsCurrent(ctx); err != nil {
		return err
	}
	if err := s.chooseAddress(ctx, address); err != nil {
		return err
	}
	return s.checkEnvironment()
}

func (s *Supervisor) isRunning(r daemon.Ref) bool {
	_, err := process.Find(s.recordOf(r.Name()), s.config.Command(r))
	return err == nil
}

func (s *Supervisor) anyMonitorRuns() bool {
	return slices.ContainsFunc(s.config.Monitors, func(m daemon.Monitor) bool { return s.isRunning(m.Ref) })
}

// checkEnvironment refuses to start if another process uses the cluster's ports.
func (s *Supervisor) checkEnvironment() error {
	for _, m := range s.config.Monitors {
		if s.isRunning(m.Ref) {
			continue // the monitor is running and holds the ports itself
		}
		for _, port := range []int{m.V2, m.V1} {
			if err := checkPort(s.state.Address, port); err != nil {
				return fmt.Errorf("monitor %s: %w; the port of a monitor cannot change: %s, then run `holdfast up --data-dir %s` again",
					m.Ref.ID, err, machineClusters.howToFree(s.dir, port), shell.Quote(s.dir))
			}
		}
	}
	for _, c := range s.coordinators() {
		if _, err := process.Find(s.recordOf(childCoordinator(c)), s.coordinatorCommand(c)); err == nil {
			continue
		}
		if err := checkPort(s.state.Address, c.Port); err != nil {
			err = fmt.Errorf("coordinator %s: %w; the port of a coordinator cannot change: %s", c.Name, err,
				machineClusters.howToFree(s.dir, c.Port))
			if !s.state.Formed {
				return err
			}
			s.notify(err.Error()) // Ceph serves data without the coordinator, whose start is retried
		}
	}
	return nil
}

func (s *Supervisor) recordOf(name string) string { return filepath.Join(s.paths.Run(), name+".pid") }

// Close unlocks the directory. The children keep running.
func (s *Supervisor) Close() error {
	s.stopSupervising()
	s.supervised.Wait()
	return s.lock.Close()
}

const bringUpRetryInterval = 15 * time.Second

// Run starts the cluster and supervises it until ctx is done or `down` is requested. The children keep running if ctx is done, but are
// stopped by `down`. The report function receives the progress of the first attempt to start the cluster. If that function returns an
// error, Run stops reporting but otherwise continues.
func (s *Supervisor) Run(ctx context.Context, report func(localapi.Event) error) error {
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
	var request *localapi.DownRequest
	select {
	case <-ctx.Done():
	case r := <-s.stopping:
		request = &r
	}
	stop()
	wg.Wait()
	s.stopSupervising()
	s.supervised.Wait()
	if request == nil {
		s.warnOfDuty(datadir.RecordDuty(s.dir, true))
		s.tools.Log.Info("supervisor is exiting; the daemons keep running (`holdfast down` stops them)")
		return nil
	}
	return s.stopAll(ctx, *request)
}

// loops returns the supervisor's concurrent jobs. Each returns when its context is done.
func (s *Supervisor) loops() []func(context.Context) {
	list := []func(context.Context){s.bringUp, s.watch.run, s.probeWrites, s.watchMounts, s.runLogRotation, s.notifier.Run, s.renewDuty}
	if s.isClient() {
		return append(list, s.followMonitors)
	}
	if s.isMember() {
		list = append(list, s.watchPeers, s.followRoster, s.lead, s.watchMonitorRemovals, historyOf(s).run, newTuningWatch(s).run,
			problemWatch{s}.run, func(ctx context.Context) { watchConnections(ctx, s) })
	}
	if !s.isMember() { // among members, the leader does the repairs
		list = append(list, s.watch.repair)
	}
	return append(list, s.renew, s.retryGateway, s.runUI, s.watchHangs, s.watchCertificates, s.protection.Run, s.watchLockedVolumes,
		func(ctx context.Context) { s.buckets.run(ctx, s) })
}

// bringUp repeats the steps until they succeed.
func (s *Supervisor) bringUp(ctx context.Context) {
	observe := func(ctx context.Context) error { return s.watch.pollOnce(ctx, observeTimeout) }
	if s.isMember() {
		observe = throughElections(observe)
	}
	for {
		err := runSteps(ctx, s.steps(), s.publish)
		if err == nil {
			err = errors.Join(s.finish(), s.awaitChildren(ctx), observe(ctx))
			s.awaitProbe(ctx, probeTimeout)
			if s.state.CSI { // the last count may have failed a moment ago, before the services ran
				s.watch.count(ctx)
			}
		}
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		s.startupErr = err
		if err == nil {
			s.phase = localapi.StateUp
		}
		events := s.events
		s.mu.Unlock()
		if err == nil {
			s.tools.Log.Info("cluster is up")
			events.publish(localapi.Event{State: localapi.EventReady})
			return
		}
		s.tools.Log.Error("startup failed; will retry", obs.KeyError, err, "in", bringUpRetryInterval)
		events.publish(localapi.Event{State: localapi.EventFail, Text: err.Error()})
		if !sleep(ctx, bringUpRetryInterval) {
			return
		}
		s.mu.Lock()
		s.events = newHub()
		s.mu.Unlock()
	}
}

// awaitChildren waits until each child's process has been found or started. A process started by an earlier supervisor can respond before
// this supervisor has found it, and the status would then show it as stopped.
func (s *Supervisor) awaitChildren(ctx context.Context) error {
	return pollWithTimeout(ctx, csiTimeout, "the supervisor has not yet started or reconnected to all of its processes", s.paths.Log(),
		func(context.Context) (bool, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			for _, c := range s.children {
				if d, _ := c.status(); d.State == localapi.DaemonStopped {
					return false, nil
				}
			}
			return true, nil
		})
}

func (s *Supervisor) finish() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.Rescue.Stage == rescueStarting {
		s.state.Rescue.Stage = rescueDone
	} else if s.state.Formed {
		return nil
	}
	s.state.Formed = true
	return s.state.save(s.dir)
}

// Follow sends all progress events of the current startup.
func (s *Supervisor) Follow(ctx context.Context, fn func(localapi.Event) error) error {
	return s.hub().follow(ctx, fn)
}

func (s *Supervisor) isUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase == localapi.StateUp
}

func (s *Supervisor) hub() *hub {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.events
}

func (s *Supervisor) publish(e localapi.Event) {
	s.hub().publish(e)
	if e.State == localapi.EventDone {
		s.tools.Log.Info("finished step", obs.KeyStep, e.Step, obs.KeyTook, time.Duration(e.Took*float64(time.Second)).Round(time.Millisecond))
	}
}

func (s *Supervisor) notify(text string) {
	s.tools.Log.Warn("note", "text", text)
	s.publish(localapi.Event{State: localapi.EventNote, Text: text})
}

// supervise starts supervising a child, unless it is already supervised. The started result is true if the child was not running.
func (s *Supervisor) supervise(name string, cmd command.Cmd) (started bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.children[name] != nil || s.isHandedOver(name) || name == childAgent && s.otherAgent {
		return false, nil
	}
	c := newChild(s.paths, name, cmd, s.tools.Log)
	_, err = process.Find(c.record, cmd)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, err
	}
	s.children[name] = c
	s.order = append(s.order, name)
	keeping, letGo := context.WithCancel(s.superviseCtx)
	c.cancel, c.done = letGo, make(chan struct{})
	s.supervised.Go(func() {
		defer close(c.done)
		defer letGo()
		c.run(keeping)
	})
	return err != nil, nil
}

// connect returns the administrator's connection, or on a client that of its provisioner. The Dialer shares it.
func (s *Supervisor) connect(ctx context.Context) (ceph.Cluster, error) {
	if file := s.client.Load(); file != nil {
		return s.dialAsClient(ctx, *file, file.Users()[daemon.Provisioner])
	}
	key, err := s.readKey(daemon.Admin)
	if err != nil {
		return nil, err
	}
	return s.tools.Dialer.Dial(ctx,
		ceph.Endpoint{ID: storage.ClusterID(s.state.FSID), Monitors: s.monitorAddresses()},
		ceph.Credentials{User: "admin", Key: key})
}
