package runner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"uuid"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// OSDs manages the OSDs on this machine that belong to the cluster configured in the data directory.
type OSDs struct {
	Paths config.Paths
	Disks disk.Config
	// Volumes returns the names of logical volumes that carry OSDs (see disk.Config). It may be nil.
	Volumes func() ([]string, error)
	// Dial connects to the cluster as its administrator; the connection is shared.
	Dial func(ctx context.Context) (osd.Cluster, error)
	// Supervisor is the supervisor of the data directory, whether or not it has one.
	Supervisor Supervisor
	// Runs starts and stops the OSD daemons. If it is nil, the daemons run as plain processes on the agent's host.
	Runs Daemons
	// Host is the node's name. It is needed for daemons in containers, whose addresses differ from the node's.
	Host string
	// Policies returns the specs of the coordinators' policies, or fault.Unsupported if they cannot run an expansion. It is nil without
	// coordinators.
	Policies func(ctx context.Context) (map[string][]byte, error)
	// Tune changes a Node before it is used, for tests; may be nil.
	Tune func(*osd.Node)
	// Generation returns the generation of the disk inventory. It may be nil. If it is set, Activate reads no disk as long as all OSDs are
	// running and nothing changes.
	Generation func() uint64

	// Requested is set if Runs only requests the start of an OSD. It is called once for each request, and Activate returns the OSD's ID when
	// its daemon runs.
	Requested func(id int)

	requests        sync.Map               // the IDs of these OSDs
	idleFingerprint atomic.Pointer[string] // the fingerprint at which Activate last found nothing to do
}

// Supervisor runs the OSDs that `holdfast up` has created, until it hands them over.
type Supervisor interface {
	// OwnOSDs returns the IDs of those OSDs. Without a supervisor the list is empty.
	OwnOSDs() ([]int, error)
	// HandOver makes the supervisor stop an OSD and never restart it.
	HandOver(ctx context.Context, id int) error
	// HasStopped reports whether the directory has a supervisor that does not run, or is stopping the cluster.
	HasStopped(ctx context.Context) bool
}

// Daemons runs OSD daemons, and reports which of them are running.
type Daemons interface {
	osd.Daemons
	Running(id int) (bool, error)
}

func (o *OSDs) daemonRunner() Daemons {
	if o.Runs != nil {
		return o.Runs
	}
	return daemons{osd.Processes{Paths: o.Paths}, o.Supervisor}
}

// Administrator returns a function that connects to the cluster configured in a data directory. It uses the agents' Ceph user if there is
// one, and client.admin otherwise.
func Administrator(dialer ceph.Dialer, paths config.Paths) func(ctx context.Context) (osd.Cluster, error) {
	return func(ctx context.Context) (osd.Cluster, error) {
		hosts, err := paths.MonHost()
		if err != nil {
			return nil, err
		}
		user := config.Entity{Name: config.Admin}
		keyring, err := os.ReadFile(paths.Keyring(config.Agent))
		if err == nil {
			user.Name = config.Agent
		} else if keyring, err = os.ReadFile(paths.Keyring(config.Admin)); err != nil {
			return nil, fmt.Errorf("read the administrator's key: %w", err)
		}
		key, err := config.ParseKeyring(keyring, user.Name)
		if err != nil {
			return nil, err
		}
		return dialer.Dial(ctx, ceph.Endpoint{ID: storage.ClusterID(paths.FSID()), Monitors: []string{hosts}},
			ceph.Credentials{User: user.User(), Key: key})
	}
}

// node connects to the cluster. It returns agentapi.ErrNoCluster if there is none.
func (o *OSDs) node(ctx context.Context) (*osd.Node, error) {
	fsid := o.Paths.FSID()
	if fsid == "" {
		return nil, fault.As(fault.NotFound, fmt.Errorf("%w in %s: `holdfast up` creates one", agentapi.ErrNoCluster, o.Paths.Dir))
	}
	if _, err := os.Stat(o.Paths.Containers()); err == nil && o.Runs == nil {
		return nil, fault.New(fault.Precondition,
			"the OSDs of this node run in containers, and another agent manages them: run the command through that agent (on Kubernetes, with "+
				"`kubectl exec` in its pod)")
	}
	cluster, err := o.Dial(ctx)
	if err != nil {
		return nil, err
	}
	cfg := o.Disks
	cfg.FSID = fsid
	if o.Volumes != nil {
		if cfg.Volumes, err = o.Volumes(); err != nil {
			return nil, err
		}
	}
	n := &osd.Node{
		Cluster: cluster, Daemons: o.daemonRunner(), Host: o.Host, Run: command.System{}, Disks: disk.NewScanner(cfg), FSID: fsid, Paths: o.Paths,
	}
	if o.Tune != nil {
		o.Tune(n)
	}
	return n, nil
}

// TellLeft reports to the cluster which of this node's disks are not being used for OSDs.
func (o *OSDs) TellLeft(ctx context.Context, left []osd.Left) error {
	n, err := o.node(ctx)
	if err != nil {
		return err
	}
	return n.TellLeft(ctx, left)
}

// daemons starts and stops OSDs. When a plan stops an OSD, daemons also removes the OSD from the supervisor's control. Otherwise the
// supervisor would restart the OSD while the plan works on its disk, or even after the plan has removed it. From then on, the agent runs
// the OSD.
type daemons struct {
	osd.Processes

	supervisor Supervisor
}

func (d daemons) Stop(ctx context.Context, id int) error {
	own, err := d.supervisor.OwnOSDs()
	if err == nil && slices.Contains(own, id) {
		err = d.supervisor.HandOver(ctx, id)
	}
	if err != nil {
		return err
	}
	return d.Processes.Stop(ctx, id)
}

// Registry returns the steps for OSDs, including those for the OSD on a stack's volume.
func (o *OSDs) Registry() executor.Registry {
	registry := osd.Registry(o.node)
	maps.Copy(registry, osd.VolumeRegistry(o.node))
	return registry
}

// VolumesOf returns the volumes of a ledger's stacks that carry or will carry an OSD.
func VolumesOf(l ledger.Ledger) ([]string, error) {
	all, err := l.LastOfAll()
	if err != nil {
		return nil, err
	}
	var names []string
	for _, p := range all {
		s, err := stack.Parse(p.State)
		if err != nil {
			return nil, err
		}
		if s.Volume.OSD != nil {
			names = append(names, lvm.Mapped(s.Volume.Group, s.Volume.Name))
		}
	}
	return names, nil
}

// Fresh checks that a plan for OSDs matches the current state. It implements ledger.Ledger.Fresh.
func (o *OSDs) Fresh(ctx context.Context, p plan.Plan) error {
	n, err := o.node(ctx)
	if err != nil {
		return err
	}
	return n.Fresh(ctx, p)
}

// Now returns the current state of a plan's disks and OSDs.
func (o *OSDs) Now(ctx context.Context, p plan.Plan) (osd.Situation, error) {
	n, err := o.node(ctx)
	if err != nil {
		return osd.Situation{}, err
	}
	_, now, err := n.Now(ctx, p)
	return now, err
}

// Plan computes the plan for a request.
func (o *OSDs) Plan(ctx context.Context, r agentapi.OSDRequest) (plan.Plan, error) {
	n, err := o.node(ctx)
	if err != nil {
		return plan.Plan{}, err
	}
	var request osd.Request
	if r.Disk != "" {
		if request, err = describeNewOSD(ctx, n, r); err != nil {
			return plan.Plan{}, err
		}
	}
	if successor, moves := map[string]*osd.Request{"remove": nil, "replace": &request, agentapi.NewDisk: &request}[r.Do]; moves {
		if p, isPlanned, err := o.planMove(ctx, n, r, successor); isPlanned {
			return p, err
		}
	}
	switch r.Do {
	case agentapi.RemoveWithoutDB:
		return n.LostDBPlan(ctx)
	case "prepare":
		return o.planNewOSDs(ctx, n, r, request)
	case "adopt":
		return n.AdoptPlan(ctx, request.Disk)
	case "grow":
		return n.GrowPlan(ctx, r.ID)
	case "remove":
		return n.RemovePlan(ctx, r.ID, r.Wipe, nil, r.Why)
	case agentapi.NewDisk:
		return n.NewDiskPlan(ctx, r.ID, request)
	case "replace":
		return n.ReplacePlan(ctx, r.ID, r.Wipe, request, r.Why)
	default:
		return plan.Plan{}, fault.New(fault.Invalid, "unknown operation %q for an OSD", r.Do)
	}
}

func (o *OSDs) planNewOSDs(ctx context.Context, n *osd.Node, r agentapi.OSDRequest, first osd.Request) (plan.Plan, error) {
	requests := []osd.Request{first}
	for _, r.Disk = range r.MoreDisks {
		next, err := describeNewOSD(ctx, n, r)
		if err != nil {
			return plan.Plan{}, err
		}
		requests = append(requests, next)
	}
	if r.Expand {
		return o.planExpansion(ctx, n, requests, r.KeepCopies)
	}
	return n.NewPlan(ctx, requests...)
}

// describeNewOSD resolves the disks that a request names, and decides on the encryption.
func describeNewOSD(ctx context.Context, n *osd.Node, r agentapi.OSDRequest) (osd.Request, error) {
	named, err := n.Disks.Lookup(ctx, r.Disk)
	if err != nil {
		return osd.Request{}, err
	}
	request := osd.Request{UUID: FreshUUID(), Disk: named.ID, Class: r.Class, Encrypt: r.Encrypt}
	if r.DB != "" {
		db, err := n.Disks.Lookup(ctx, r.DB)
		if err != nil {
			return request, fmt.Errorf("the DB device: %w", err)
		}
		request.DB = &osd.DB{Disk: db.ID, Size: r.DBSize}
	}
	switch {
	case r.Encrypt || r.Plain:
	case r.Do == "prepare":
		request.Encrypt, err = n.InheritsEncryption(ctx, nil)
	case r.Do == "replace" || r.Do == agentapi.NewDisk:
		request.Encrypt, err = n.InheritsEncryption(ctx, &r.ID)
	}
	return request, err
}

// Standings returns the cluster's view of the OSDs with the given UUIDs.
func (o *OSDs) Standings(ctx context.Context, uuids []string) ([]osd.Standing, error) {
	n, err := o.node(ctx)
	if err != nil {
		return nil, err
	}
	return n.Standings(ctx, uuids)
}

// FreshUUID returns a random UUID (RFC 9562, version 4).
func FreshUUID() string { return uuid.NewV4().String() }

// List lists the OSDs on this machine's disks.
func (o *OSDs) List(ctx context.Context) ([]agentapi.OSD, error) {
	n, err := o.node(ctx)
	if err != nil {
		return nil, err
	}
	placed, err := o.placed(ctx, n)
	if err != nil {
		return nil, err
	}
	own, err := o.Supervisor.OwnOSDs()
	if err != nil {
		return nil, err
	}
	list := []agentapi.OSD{}
	for _, p := range placed {
		one := agentapi.OSD{
			ID: p.ID, UUID: p.Label.UUID, Disk: p.Disk.ID, Device: p.Disk.Name, Size: p.Disk.Size, Used: p.Label.Size, Class: p.Class,
			Encrypted: p.Label.Encrypted, In: p.In, FSID: p.Label.FSID, DB: p.DB, DBMissing: p.LacksDB(),
			State: state(p, n.FSID), Keeper: managerOf(p, n.FSID, own),
		}
		if one.Keeper != "" {
			if one.Running, err = o.daemonRunner().Running(p.ID); err != nil {
				return nil, err
			}
		}
		list = append(list, one)
	}
	return list, nil
}

func (o *OSDs) placed(ctx context.Context, n *osd.Node) ([]osd.Placed, error) {
	inventory, err := n.Disks.Scan(ctx)
	if err != nil {
		return nil, err
	}
	return n.List(ctx, inventory.Disks)
}

func state(p osd.Placed, fsid string) string {
	switch {
	case p.Label.OnClaim && p.Known:
		return "claim"
	case !p.Own(fsid):
		return "foreign"
	case !p.Known:
		return "removed"
	case p.Up:
		return "up"
	default:
		return "down"
	}
}

// managerOf returns which process starts an OSD, or "" if none does.
func managerOf(p osd.Placed, fsid string, supervised []int) string {
	switch {
	case !p.Own(fsid) || !p.Known:
		return ""
	case slices.Contains(supervised, p.ID):
		return agentapi.KeeperSupervisor
	default:
		return agentapi.KeeperAgent
	}
}

// Activate starts this cluster's stopped OSDs on this machine's disks. It skips the supervisor's OSDs, disks that a plan is using, and OSDs
// that run or belong elsewhere. If one OSD fails to start, the others are still started.
func (o *OSDs) Activate(ctx context.Context, busy func(storage.DiskID) bool) (started []int, err error) {
	now := o.fingerprint()
	if last := o.idleFingerprint.Swap(nil); last != nil && *last == now {
		o.idleFingerprint.Store(last)
		return nil, nil
	}
	if o.Supervisor.HasStopped(ctx) {
		return nil, nil
	}
	n, err := o.node(ctx)
	if err != nil {
		return nil, o.unlessAllRun(err)
	}
	placed, err := o.placed(ctx, n)
	if err != nil {
		return nil, o.unlessAllRun(err)
	}
	own, err := o.Supervisor.OwnOSDs()
	if err != nil {
		return nil, err
	}
	var errs []error
	resting := now != ""
	for _, p := range placed {
		if managerOf(p, n.FSID, own) != agentapi.KeeperAgent {
			continue
		}
		running, err := o.daemonRunner().Running(p.ID)
		resting = resting && running && err == nil
		away := false
		if err == nil {
			away, err = n.MayRunElsewhere(ctx, p)
		}
		if err == nil && (running || away || busy(p.Disk.ID)) {
			if _, wasRequested := o.requests.LoadAndDelete(p.ID); wasRequested && running {
				started = append(started, p.ID)
			}
			continue
		}
		if err == nil {
			err = o.start(ctx, n, p)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("start osd.%d on disk %s: %w", p.ID, p.Disk.ID, err))
			continue
		}
		if !o.isOnlyRequested(p.ID) {
			started = append(started, p.ID)
		}
	}
	if resting {
		o.idleFingerprint.Store(&now)
	}
	return started, errors.Join(errs...)
}

// unlessAllRun drops the error of monitors that do not respond if no OSD needs a start. The agent would report it as an OSD that is down.
func (o *OSDs) unlessAllRun(err error) error {
	entries, unread := os.ReadDir(o.Paths.Dir)
	if unread != nil || !errors.Is(err, fault.Unavailable) && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	for _, entry := range entries {
		var id int
		if _, other := fmt.Sscanf(entry.Name()+"/", "osd.%d/", &id); other != nil {
			continue
		}
		if running, _ := o.daemonRunner().Running(id); !running {
			return fmt.Errorf("start osd.%d: %w", id, err)
		}
	}
	return nil
}

// isOnlyRequested reports whether an OSD still waits for its container after its start.
func (o *OSDs) isOnlyRequested(id int) bool {
	if o.Requested == nil {
		return false
	}
	if _, known := o.requests.LoadOrStore(id, true); !known {
		o.Requested(id)
	}
	return true
}

// start starts an OSD, but only if it has run on this machine before. The mere presence of its disk does not prove that the OSD should run
// on this machine. A reinstalled Kubernetes node has lost the OSD's directory, so on Kubernetes the host that the cluster has recorded is
// accepted too. That is safe because node names are unique, unlike host names.
func (o *OSDs) start(ctx context.Context, n *osd.Node, p osd.Placed) (err error) {
	_, missing := os.Stat(filepath.Join(o.Paths.Data(config.OSDRef(p.ID)), "ready"))
	ranHere := !errors.Is(missing, os.ErrNotExist)
	if !ranHere && o.Host != "" {
		if ranHere, err = n.RanHere(ctx, p.ID); err != nil {
			return err
		}
	}
	if !ranHere {
		return fault.New(fault.Precondition,
			"the OSD has never run on this machine: if it is not running on another machine, use `holdfast osd adopt` to move it here")
	}
	return n.Start(ctx, osd.Adoption{ID: p.ID, UUID: p.Label.UUID, Disk: p.Disk.ID})
}
