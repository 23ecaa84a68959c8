// Package backend collects the data that the web page shows, and performs the page's actions. It runs in the supervisor and in the
// operator, which have the keys that the page's own process lacks.
//
// Invariant: a source that hangs delays no other source, and its last data is never presented as current.
//
// It must not import the packages that render the page.
package backend

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Cluster holds the part of an Overview that also appears in the cluster's status.
type Cluster struct {
	Status        statusapi.Status // only Health, Verdict, Checks, Machines, Protected and the mirrors are used
	Snapshot      admin.Snapshot
	Daemons       []model.Daemon
	Targets       []model.Target
	Plans         []agentapi.PlanReport // proposals that are not stored by a coordinator or an agent
	BackupTargets []model.BackupTarget
	BackupsError  error // why Status.Protected and BackupTargets are unknown
	// InTransition is true during an ordinary start or stop. Daemons are expected to be down then, so checks cause no events.
	InTransition bool
}

// Config has the parts that differ between a single machine and Kubernetes. Its functions must return when their context is done.
type Config struct {
	// Identity provides the overview's Name, FSID, Namespace and Command.
	Identity model.Overview
	Cluster  func(context.Context) (Cluster, error)
	// Nodes returns the agents' reports. Their checks are added to those of Cluster, unless they are already among them.
	Nodes   func(context.Context) ([]agentapi.Node, error)
	Storage func(context.Context) (model.Storage, error)
	// Coordinators returns a new client. The user's name appears in the coordinators' history; it is "" for reads.
	Coordinators func(ctx context.Context, user string) (*coordinatorapi.Client, error)
	// Act performs the actions that concern a node, a volume, a notification target, the sessions, or a Local plan.
	Act func(context.Context, model.Action) (model.Result, error)
	// Prepare checks an action, and changes nothing. Prepare and Reader are nil on Kubernetes.
	Prepare func(context.Context, model.Action) (Task, error)
	// Reader serves the topics about backups, files, the shares' users and the support archive.
	Reader model.Reader
	Logs   Logs
	// Accounts is nil on Kubernetes.
	Accounts Accounts
	// Measure calls the function of that name. If it is nil, the graphs stay empty.
	Measure func(context.Context) (Reading, error)
	// OrderLocal applies a verb to a Local plan. It may be nil if all agents have coordinators.
	OrderLocal func(ctx context.Context, p agentapi.PlanReport, verb model.Verb, token string) error
	// Events are added to the history, unless it already has them.
	Events []model.Event
	// Load and Save store the history. Load returns nil if nothing is stored.
	Load func(context.Context) ([]byte, error)
	Save func(context.Context, []byte) error
	Log  *slog.Logger
}

// Backend implements model.Backend. It reads its sources only while overviews are requested.
type Backend struct {
	config  Config
	stop    context.CancelFunc
	inUse   sync.RWMutex // calls hold it for reading, and Close for writing
	closed  bool
	readers sync.WaitGroup
	start   func(func(context.Context)) // runs a function in the background, until Close
	// background returns a context that ends with Close.
	background func() context.Context
	editing    sync.Mutex // keeps a second edit from passing its comparison while the first is being saved
	accounts   *source[struct{}]
	reads      atomic.Int32
	jobs       jobList
	cluster    *source[Cluster]
	nodes      *source[[]agentapi.Node]
	storage    *source[model.Storage]
	plans      *source[coordinated]
	history    history
}

// The minimum pauses between two reads of a source.
const (
	minPause     = time.Second
	plansPause   = 2 * time.Second
	storagePause = 10 * time.Second
)

// New returns a backend that works until ctx is done or Close is called.
func New(ctx context.Context, c Config) *Backend {
	b := &Backend{config: c, history: history{initial: c.Events, load: c.Load, save: c.Save, log: c.Log}}
	ctx, b.stop = context.WithCancel(ctx)
	start := func(read func(context.Context)) { b.readers.Go(func() { read(ctx) }) }
	b.start, b.history.start, b.background = start, start, func() context.Context { return ctx }
	b.accounts = &source[struct{}]{read: b.refreshAccounts, pause: accountsPause, start: start}
	b.cluster = &source[Cluster]{kind: model.FromCeph, read: c.Cluster, pause: minPause, start: start}
	b.nodes = &source[[]agentapi.Node]{kind: model.FromAgents, read: c.Nodes, pause: minPause, start: start}
	b.storage = &source[model.Storage]{kind: model.FromVolumes, read: c.Storage, pause: storagePause, start: start}
	plans := &planReader{dial: c.Coordinators, withNodes: c.Prepare != nil}
	b.plans = &source[coordinated]{kind: model.FromCoordinators, read: plans.read, pause: plansPause, start: start}
	if c.Measure != nil {
		start(b.measure)
	}
	return b
}

// Close waits for calls and reads that are in progress. Later calls fail.
func (b *Backend) Close() {
	b.inUse.Lock()
	defer b.inUse.Unlock()
	b.closed = true
	b.stop()
	b.readers.Wait()
	b.history.warn(b.history.flush(context.Background()))
}

func errClosed() error { return fault.New(fault.Unavailable, "the web page is stopping") }

// Overview implements model.Backend.
func (b *Backend) Overview(ctx context.Context) (model.Overview, error) {
	b.inUse.RLock()
	defer b.inUse.RUnlock()
	if b.closed {
		return model.Overview{}, errClosed()
	}
	return b.overview(ctx), nil
}

func (b *Backend) overview(ctx context.Context) model.Overview {
	wait, cancel := context.WithTimeout(ctx, sourceWait)
	defer cancel()
	b.loadJobs(ctx)
	for _, done := range []<-chan struct{}{
		b.cluster.refresh(), b.nodes.refresh(), b.plans.refresh(), b.storage.refresh(), b.accounts.refresh(),
	} {
		select {
		case <-done:
		case <-wait.Done():
		}
	}
	o := b.config.Identity
	ceph, fromCeph := b.cluster.last()
	nodes, fromAgents := b.nodes.last()
	plans, fromCoordinators := b.plans.last()
	stored, fromVolumes := b.storage.last()
	if fromCeph.Current() {
		fromCeph.At = ceph.Snapshot.At
		if ceph.Snapshot.Stale() {
			fromCeph.Error = "the monitors do not respond"
		}
	} else {
		ceph.Status, ceph.BackupsError = unknownStatus(), errors.New("the state of the cluster is unknown")
	}
	o.Sources = []model.Source{fromCeph, fromAgents, fromCoordinators, fromVolumes}
	o.Daemons, o.Targets, o.Storage, o.Plans = ceph.Daemons, ceph.Targets, stored, slices.Concat(plans.plans, ceph.Plans)
	o.BackupTargets, o.Jobs, o.Maintenance = ceph.BackupTargets, b.jobs.list(), plans.nodes
	if ceph.BackupsError != nil {
		o.BackupsError = ceph.BackupsError.Error()
	}
	if b.config.Accounts != nil {
		o.Accounts = b.config.Accounts.Known()
	}
	addSnapshot(&o, ceph.Snapshot)
	addNodes(&o, nodes, ceph.Status)
	restrictApprovals(&o)
	slices.SortStableFunc(o.Plans, func(a, b agentapi.PlanReport) int {
		return cmp.Or(b.Changed.Compare(a.Changed), cmp.Compare(a.ID, b.ID))
	})
	b.history.apply(ctx, &o, plans.events, ceph, time.Now())
	return o
}
