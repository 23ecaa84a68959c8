package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/uplink"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// agentProcess holds the parts of a running agent.
type agentProcess struct {
	*agentFlags
	log *slog.Logger

	certificate        *pki.Store   // identifies the node to the coordinators; nil without them
	metricsCertificate *pki.Store   // nil if neither the coordinators nor the metrics need one
	socket, metrics    net.Listener // metrics may be nil

	paths   config.Paths
	osds    *runner.OSDs
	records ledger.Ledger
	watcher *disk.Watcher
	health  *agent.Monitor
	agent   *agent.Agent
}

func (f *agentFlags) run(cmd *cobra.Command) error {
	log, err := loggerOf(cmd)
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	p := &agentProcess{agentFlags: f, log: log.With(logging.KeyDaemon, "agent"), paths: config.Paths{Dir: f.dataDir}}
	limits, err := f.read()
	if err != nil {
		return err
	}
	if p.certificate, err = f.identity(ctx, p.log); err != nil {
		return err
	}
	if err := p.listen(ctx); err != nil {
		return err
	}
	if err := needsCeph(); err != nil {
		p.log.Warn("this agent cannot manage OSDs; it manages only storage stacks", logging.KeyError, err)
	}
	dialer := newDialer()
	defer dialer.Close()
	if f.ceph != "" {
		if err := daemon.Join(ctx, command.System{}, p.paths, f.ceph, f.node); err != nil {
			return err
		}
	}
	f.disks.FSID, f.disks.Parts = p.paths.FSID(), f.takeDisks
	if f.osdRequestDir == "" {
		f.disks.Asked = slices.Concat(f.disks.Asked, loopsOfOSDs(f.dataDir), encryptedDisks(f.dataDir))
	}
	p.osds = &runner.OSDs{
		Paths: p.paths, Supervisor: supervisorapi.NewClient(p.paths.Dir), Disks: f.disks, Dial: runner.Administrator(dialer, p.paths),
	}
	if err := p.assemble(ctx, limits); err != nil {
		return err
	}
	return p.serve(ctx)
}

// listen opens the agent's socket and the port of its metrics.
func (p *agentProcess) listen(ctx context.Context) (err error) {
	p.socket, err = server.ListenUnix(ctx, agentapi.Socket(p.dataDir))
	if errors.Is(err, fault.Busy) && supervisorapi.NewClient(p.dataDir).YieldAgent(ctx) == nil {
		p.log.Info("taking over from the agent that `holdfast up` started, until the cluster is restarted")
		p.socket, err = server.ListenUnix(ctx, agentapi.Socket(p.dataDir))
	}
	if err != nil {
		return err
	}
	p.metricsCertificate = p.certificate
	p.metrics, err = listenMetrics(ctx, p.metricsListen, func() (_ *pki.Store, err error) {
		if p.metricsCertificate == nil {
			p.metricsCertificate, err = identify(ctx, p.certs, "", pki.Identity{Role: pki.Agent, Name: p.node}, p.log)
		}
		return p.metricsCertificate, err
	})
	// Another cluster's agent may be using the address. OSDs and stacks still need this agent, so it keeps running.
	if errors.Is(err, unix.EADDRINUSE) {
		p.log.Error("metrics are off: the address is in use", logging.KeyError, err)
		return nil
	}
	if err != nil {
		return errors.Join(err, p.socket.Close())
	}
	return nil
}

// assemble creates the agent and its parts, and starts none of them.
func (p *agentProcess) assemble(ctx context.Context, limits runner.Limits) (err error) {
	p.records = p.ledger(ctx, p.osds)
	p.osds.Volumes = func() ([]string, error) { return runner.VolumesOf(p.records) }
	var expires func() time.Time
	if p.certificate != nil {
		expires = p.certificate.Expires
	}
	p.watcher = disk.NewWatcher(disk.NewScanner(p.disks), disk.WatcherConfig{Every: p.rescan, Changed: func(i disk.Inventory) {
		p.log.Info("disk inventory changed", "inventory", i.String())
		p.agent.DisksChanged()
	}})
	if p.osdRequestDir != "" {
		p.osds.Runs, p.osds.Host = daemon.Wishes{Dir: p.osdRequestDir}, p.node
		p.osds.Requested = func(id int) { p.log.Info("requested the start of an OSD from its pod", logging.KeyOSD, id) }
	} else {
		p.osds.Generation = func() uint64 { return p.watcher.Inventory().Generation }
	}
	steps := p.osds.Registry()
	maps.Copy(steps, formatterOf(p.osds).Registry())
	worker := &runner.Machine{
		Ledger: p.records, Devices: runner.NewDisks(p.disks), Limits: limits, More: steps,
		Warn: func(err error) { p.log.Warn("cannot write the stack's metadata to a disk", logging.KeyError, err) },
	}
	p.health = p.monitor(p.records, p.watcher, p.log)
	p.health.Remember = worker.Remember
	p.agent = agent.New(agent.Config{
		Version: manual.Version(version), Node: p.node, DataDir: p.dataDir, MetricsURL: metricsURL(p.metrics, p.dataDir),
		Coordinated: p.certificate != nil, Expires: expires, Ledger: p.records, OSDs: p.osds, Inventory: p.watcher.Inventory, Log: p.log,
		Problems: func() []health.Check { return p.health.Sight().Checks() }, Examined: p.health.Examined,
		PlansDone: p.watcher.RequestScan, Observed: p.health.Sight, Fits: worker.Fits, Root: p.disks.Root, FSID: p.disks.FSID,
		Worker: worker, AllUp: readyNotifier(), Encrypt: p.encrypt, Failing: func(id storage.DiskID) string {
			return p.health.Sight().Against(id)
		},
	})
	p.health.Looked, p.agent.PlanFormat = p.agent.Propose, formatterOf(p.osds).Plan
	if p.osdRequestDir != "" {
		p.agent.TellLeft = p.osds.TellLeft
	}
	p.agent.Selected, err = p.diskSelection(p.health)
	return err
}

// serve runs all parts until one of them fails.
func (p *agentProcess) serve(ctx context.Context) error {
	a := p.agent
	var client *coordinatorapi.Client
	if p.certificate != nil {
		client = coordinatorapi.New(p.certificate, p.coordinators)
		defer client.Close()
		p.osds.Policies = client.PoliciesForExpansion
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return a.Serve(ctx, p.socket) })
	if p.ceph != "" {
		group.Go(func() error { return daemon.Follow(ctx, command.System{}, p.paths, p.ceph, p.node, p.log) })
	}
	group.Go(func() error { return a.Run(ctx) })
	group.Go(func() error { return a.KeepOSDs(ctx) })
	group.Go(func() error { return a.WatchOSDs(ctx) })
	group.Go(func() error { return p.health.Run(ctx) })
	if p.metrics != nil {
		group.Go(func() error { return a.ServeMetrics(ctx, p.metrics, p.health.Sight) })
	}
	group.Go(func() error { return watchDisks(ctx, p.watcher, p.log) })
	if client != nil {
		up := uplink.New(uplink.Config{
			Node: p.node, Client: client, Agent: a, Records: journalReader(p.records), Withdraw: func(id plan.ID) error {
				return journal.Withdraw(p.records.Dir, id)
			},
			State: stateReader(p.records, p.osds), Inventory: p.watcher.Inventory, Status: a.Status, Log: p.log,
			Report: a.Report, Locate: a.Locate, Automatic: a.Offered, Postpone: a.Postpone,
		})
		group.Go(func() error { return up.Run(ctx) })
	}
	if p.metricsCertificate != nil {
		group.Go(func() error {
			warn := func(err error) { p.log.Warn("cannot load the new certificate", logging.KeyError, err) }
			p.metricsCertificate.Follow(ctx, certReloadInterval, warn)
			return nil
		})
	}
	return group.Wait()
}

// loopsOfOSDs returns the loop devices that back the OSDs in dir. The agent treats these devices as disks, so that their OSDs start after a
// reboot.
func loopsOfOSDs(dir string) (devices []string) {
	stores, _ := filepath.Glob(filepath.Join(dir, "osd.*", config.BlockFile)) // fails only for a bad pattern
	for _, store := range stores {
		if device, err := filepath.EvalSymlinks(store); err == nil && strings.HasPrefix(device, "/dev/loop") {
			devices = append(devices, device)
		}
	}
	return devices
}

// encryptedDisks returns the disks of `holdfast up --encrypt`, which may be loop devices too. Their OSDs link to the decrypted devices.
func encryptedDisks(dir string) (devices []string) {
	state, err := installation.LoadState(dir)
	if err != nil {
		return nil // an agent needs no supervisor
	}
	for _, o := range state.OSDs {
		if o.Encrypted {
			devices = append(devices, o.Disk)
		}
	}
	return devices
}

// readyTimeout is the maximum time that services wait for this machine's file systems. The wait is limited because a disk may be
// permanently missing.
const readyTimeout = time.Minute

// readyNotifier returns a function that notifies systemd, once, that the agent is ready. It does nothing without systemd.
func readyNotifier() func() {
	report := sync.OnceFunc(func() { _, _ = systemd.SdNotify(false, systemd.SdNotifyReady) })
	time.AfterFunc(readyTimeout, report)
	return report
}

// journalReader returns a function that reads a plan's journal.
func journalReader(records ledger.Ledger) func(plan.ID) ([]executor.Record, error) {
	return func(id plan.ID) ([]executor.Record, error) {
		e, err := journal.Read(records.Dir, id)
		if errors.Is(err, fault.NotFound) {
			return nil, nil
		}
		return e.Records, err
	}
}

// formatterOf returns a formatter for the disks that the OSDs can use.
func formatterOf(osds *runner.OSDs) runner.Formatter { return runner.NewFormatter(osds.Disks) }

// stateReader returns a function that reads the current state of a plan's subject.
func stateReader(records ledger.Ledger, osds *runner.OSDs) func(context.Context, plan.Plan) (json.RawMessage, error) {
	return func(ctx context.Context, p plan.Plan) (json.RawMessage, error) {
		var now any
		var err error
		ctx, cancel := context.WithTimeout(ctx, clusterStateTimeout)
		defer cancel()
		switch kind, _ := ledger.Subject(p); kind {
		case ledger.Stacks:
			now, err = records.Now(p)
		case runner.BackupDisks:
			now, err = formatterOf(osds).Now(ctx, p)
		default:
			now, err = osds.Now(ctx, p)
		}
		if err != nil {
			return nil, err
		}
		return json.Marshal(now)
	}
}

// clusterStateTimeout is the timeout for reading the cluster state that a plan is compared with.
const clusterStateTimeout = 30 * time.Second

// ledger returns the data directory's ledger, which checks OSD plans against the cluster.
func (f *agentFlags) ledger(ctx context.Context, osds *runner.OSDs) ledger.Ledger {
	records := ledger.Of(f.dataDir)
	records.Fresh = func(p plan.Plan) error {
		ctx, cancel := context.WithTimeout(ctx, clusterStateTimeout)
		defer cancel()
		if kind, _ := ledger.Subject(p); kind == runner.BackupDisks {
			return formatterOf(osds).Fresh(ctx, p)
		}
		return osds.Fresh(ctx, p)
	}
	return records
}

// diskHealthTimeout is the timeout for reading a disk's health.
const diskHealthTimeout = 30 * time.Second

// arrayPollInterval is the polling interval for arrays.
const arrayPollInterval = 5 * time.Second

// monitor returns a Monitor for the node's disks and arrays.
func (f *agentFlags) monitor(records ledger.Ledger, watcher *disk.Watcher, log *slog.Logger) *agent.Monitor {
	tool := md.Tool{Run: command.System{}, Sys: "/sys"}
	return &agent.Monitor{
		Ledger: records, Inventory: watcher.Inventory, Arrays: tool.Arrays, Scrub: tool.Scrub, Every: arrayPollInterval,
		HealthEvery: f.healthEvery, ScrubEvery: f.scrubEvery, Log: log, Now: time.Now,
		Health: func(ctx context.Context, name string) (smart.Health, error) {
			ctx, cancel := context.WithTimeout(ctx, diskHealthTimeout)
			defer cancel()
			return smart.Read(ctx, command.System{}, filepath.Join(f.disks.Root, "dev", name))
		},
	}
}

// watchDisks keeps the inventory up to date. Without kernel events it relies on the periodic scans.
func watchDisks(ctx context.Context, watcher *disk.Watcher, log *slog.Logger) error {
	uevents, err := disk.OpenUevents()
	if err != nil {
		log.Warn("cannot receive kernel events: disk changes will be detected by the next full scan", logging.KeyError, err)
		return watcher.Run(ctx, noEvents{})
	}
	return errors.Join(watcher.Run(ctx, uevents), uevents.Close())
}

// noEvents is an event source that never delivers an event.
type noEvents struct{}

var _ disk.Events = noEvents{}

// Next implements disk.Events.
func (noEvents) Next(ctx context.Context) (disk.Event, error) {
	<-ctx.Done()
	return disk.Event{}, ctx.Err()
}
