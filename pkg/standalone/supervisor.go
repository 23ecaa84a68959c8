package standalone

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/notify"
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
	lock        *os.File
	state       *State
	config      daemon.Config
	events      *hub
	watch       *observer
	metricsCert *certs.Store // the metrics endpoint's certificate, if other machines can reach it

	bootedAfter map[string]int // the map's epoch before this process started each OSD
	oldMgr      uint64         // the ID of the active manager before this process started one; 0: none

	upgradeWaits atomic.Bool // some OSD runs an older Ceph than the installed one

	superviseCtx    context.Context // when this context is done, the children are no longer supervised
	stopSupervising context.CancelFunc
	supervised      sync.WaitGroup

	gatewayMu sync.Mutex // serialises changes of the gateway
	buckets   bucketWatch
	probe     cluster.WriteProbe
	probing   *keylock.Locks // one probe at a time
	mounts    mountWatch
	disks     diskWatch
	exports   exportWatch
	ui        uiState
	hangs     hangWatch
	notifier  *notify.Notifier

	mu         sync.Mutex
	phase      string // localapi.State...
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
	o.DataDir = filepath.Clean(o.DataDir)
	if err := checkDir(o.DataDir); err != nil {
		return nil, err
	}
	var installed daemon.Version
	if !o.Stop {
		if err := preflight.CheckPackages(o.CSI == nil || *o.CSI); err != nil {
			return nil, err
		}
		if o.S3.On {
			if err := preflight.CheckGateway(); err != nil {
				return nil, err
			}
		}
		var err error
		if installed, err = runnableCeph(ctx, tools.Runner); err != nil {
			return nil, err
		}
	}
	lock, err := claim(ctx, o.DataDir)
	if err != nil {
		return nil, err
	}
	s := &Supervisor{
		tools: tools, dir: o.DataDir, paths: daemon.Paths{Dir: o.DataDir}, lock: lock,
		events: newHub(), probing: keylock.New(), bootedAfter: map[string]int{}, phase: localapi.StateStarting,
		children: map[string]*child{}, stopping: make(chan localapi.DownRequest, 1),
	}
	state, note, err := loadOrCreateState(ctx, o)
	if err == nil {
		s.state, s.config = state, state.config(s.dir)
		s.config.Ceph = installed
		if !o.Stop {
			if err = s.checkUpgrade(); err == nil {
				err = s.checkEnvironment()
			}
			if err == nil {
				err = s.checkMonitorsCurrent(ctx)
			}
		}
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	if note != "" {
		s.notify(note)
	}
	s.superviseCtx, s.stopSupervising = context.WithCancel(context.WithoutCancel(ctx))
	s.watch, s.notifier = newObserver(s), s.newNotifier()
	return s, nil
}

// checkEnvironment refuses to start if another process uses the cluster's ports.
func (s *Supervisor) checkEnvironment() error {
	if err := s.checkStartable(); err != nil {
		return err
	}
	for _, m := range s.config.Monitors {
		if _, err := process.Find(s.recordOf(m.Ref.Name()), s.config.Command(m.Ref)); err == nil {
			continue // the monitor is running and holds the ports itself
		}
		for _, port := range []int{m.V2, m.V1} {
			if err := checkPort(s.state.Address, port); err != nil {
				return fmt.Errorf("monitor %s: %w; the address of a monitor cannot change: stop the process that uses the port, "+
					"then run `holdfast up` again", m.Ref.ID, err)
			}
		}
	}
	for _, c := range s.state.Coordinators {
		if _, err := process.Find(s.recordOf(childCoordinator(c)), s.coordinatorCommand(c)); err == nil {
			continue
		}
		if err := checkPort(s.state.Address, c.Port); err != nil {
			err = fmt.Errorf("coordinator %s: %w; the address of a coordinator cannot change: stop the process that uses the port", c.Name, err)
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
	working, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	wg.Go(func() { s.bringUp(working) })
	wg.Go(func() { s.watch.run(working) })
	wg.Go(func() { s.probeWrites(working) })
	wg.Go(func() { s.watchMounts(working) })
	wg.Go(func() { s.runLogRotation(working) })
	wg.Go(func() { s.renew(working) })
	wg.Go(func() { s.notifier.Run(working) })
	wg.Go(func() { s.retryGateway(working) })
	wg.Go(func() { s.runUI(working) })
	wg.Go(func() { s.watchHangs(working) })
	wg.Go(func() { s.watchCertificates(working) })
	wg.Go(func() { s.buckets.run(working, s) })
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
		s.tools.Log.Info("supervisor is exiting; the daemons keep running (`holdfast down` stops them)")
		return nil
	}
	return s.stopAll(ctx, *request)
}

// bringUp repeats the steps until they succeed.
func (s *Supervisor) bringUp(ctx context.Context) {
	for {
		err := runSteps(ctx, s.steps(), s.publish)
		if err == nil {
			err = errors.Join(s.finish(), s.awaitChildren(ctx), s.watch.pollOnce(ctx, observeTimeout))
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

// connect returns the administrator's connection; the Dialer shares it.
func (s *Supervisor) connect(ctx context.Context) (ceph.Cluster, error) {
	key, err := s.readKey(daemon.Admin)
	if err != nil {
		return nil, err
	}
	return s.tools.Dialer.Dial(ctx,
		ceph.Endpoint{ID: storage.ClusterID(s.state.FSID), Monitors: s.config.MonitorAddresses()},
		ceph.Credentials{User: "admin", Key: key})
}
