package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

// Compile-time checks that the implementations satisfy their consumers' interfaces.
var (
	_ agent.Worker = (*runner.Machine)(nil)
	_ agent.OSDs   = (*runner.OSDs)(nil)
	_ disk.Events  = (*disk.Uevents)(nil)
)

type agentFlags struct {
	dataDir, node, limit, hours, minSize, metricsListen string
	latency, rescan                                     time.Duration
	healthEvery, scrubEvery                             time.Duration
	disks                                               disk.Config
	certs, join                                         string
	coordinators                                        []string
	ceph, osdRequestDir                                 string
	take, takeDisks, takePaths, takeClasses             []string
	takeDB, takeDBSize                                  string
	takeAfter                                           time.Duration
	encrypt                                             bool
}

func agentCommand() *cobra.Command {
	var f agentFlags
	cmd := &cobra.Command{
		Use:     "agent",
		Short:   "Manage this machine's disks and run its approved plans",
		Example: "  holdfastd agent --data-dir /var/lib/holdfast",

		Long: "The agent keeps the inventory of the machine's disks up to date. It receives plans over a unix socket in --data-dir, " +
			"which `holdfast plan` uses, and runs the approved ones one after another. After a restart, it continues the plan that was " +
			"running.\n\n" +
			"Without an approved plan, the agent writes to no disk, with these exceptions: it starts the storage stacks and OSDs that were " +
			"created on this machine, writes a stack's description to its disks, and starts scrubs. With --take, plans that create OSDs on " +
			"matching blank disks are approved automatically.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.dataDir, "data-dir", "/var/lib/holdfast",
		"directory for plans, their journals and the socket; with a cluster of \"holdfast up\", use its data directory")
	flags.StringVar(&f.node, "node-id", "", "name of the node (default: the host name)")
	flags.StringVar(&f.limit, "limit", "", "maximum speed of md RAID resyncs, such as 20MB/s (default: no limit)")
	flags.StringVar(&f.hours, "full-speed", "", "hours of the day during which --limit does not apply, such as 22-6")
	flags.DurationVar(&f.latency, "latency", 0,
		"slow down md RAID resyncs while client requests take longer than this, such as 30ms (default: never)")
	flags.DurationVar(&f.rescan, "rescan", 5*time.Minute,
		"time between full scans of the disks; the agent also reacts to the kernel's hot-plug events")
	flags.StringVar(&f.metricsListen, "metrics-listen", "127.0.0.1:9284", metricsAddress+"; port 0 means any free port")
	flags.DurationVar(&f.healthEvery, "health-every", time.Hour,
		"how often smartctl checks the health of the disks; disks in standby are not woken (0: never)")
	flags.DurationVar(&f.scrubEvery, "scrub-every", 30*24*time.Hour,
		"how often to scrub the RAID arrays of storage stacks; a scrub checks that copies or parity match (0: never)")
	flags.StringVar(&f.minSize, "min-size", disk.DefaultMinSize.String(), "minimum size of a disk; smaller disks are never used")
	flags.StringSliceVar(&f.coordinators, "coordinators", nil,
		"addresses (HOST:PORT) of the coordinators that control this agent; srv:NAME looks them up in DNS SRV records, and file:PATH reads "+
			"them from a file that may change (default: none; the agent is controlled through its socket)")
	flags.StringVar(&f.join, "join", "", `join token from "holdfast coordinator token create", or a file that contains it; used to get a `+
		"certificate if --certs has no valid one. The token also provides the default for --coordinators")
	flags.StringVar(&f.certs, "certs", "/etc/holdfast/certs", "directory with this node's ca.crt, tls.crt and tls.key, "+
		"needed for --coordinators and for serving metrics to other machines; the agent reloads changed files without a restart")
	flags.StringVar(&f.ceph, "ceph", "", "directory with cluster.json and keyring of the Ceph cluster that this node's OSDs belong to "+
		"(default: the cluster in --data-dir, if there is one)")
	flags.StringVar(&f.osdRequestDir, "osd-wishes", "",
		"directory where the agent lists the OSDs to run; set this if each OSD runs in its own container")
	flags.StringArrayVar(&f.take, "take", nil, "automatically create OSDs on the free disks that match this selector, such as size=4TB.. or "+
		"rotational=false; a disk that once had an OSD is skipped. Repeat the flag to select more disks")
	flags.DurationVar(&f.takeAfter, "take-after", agent.Settled,
		"how long a hot-plugged disk must stay free before --take uses it, in case it was attached for another purpose")
	flags.StringArrayVar(&f.takeDisks, "take-disk", nil, "like --take, but for one disk, partition or logical volume: create an OSD on it "+
		"as soon as it is free. Specify a disk by its ID, its serial number, or its name in /dev/disk/by-id or /dev/disk/by-path")
	flags.StringArrayVar(&f.takePaths, "take-path", nil, "automatically create OSDs (like --take) on the disks whose full path in "+
		"/dev/disk/by-id or /dev/disk/by-path matches this regular expression")
	flags.StringArrayVar(&f.takeClasses, "take-class", nil, "CRUSH device class of the OSDs that are created automatically, in the form "+
		"`[DISK=]CLASS` (default: hdd for rotational disks, otherwise ssd). Repeat the flag for more disks")
	flags.StringVar(&f.takeDB, "take-db", "",
		"put the BlueStore DBs of automatically created OSDs on this `DEVICE`, as with \"holdfast osd prepare --db\"")
	flags.StringVar(&f.takeDBSize, "take-db-size", "",
		"size of each OSD's BlueStore DB on the --take-db device (default: 2% of the OSD's disk)")
	flags.BoolVar(&f.encrypt, "encrypt", false, "with --take and --take-disk: encrypt the disks (LUKS2); the monitors store the keys")
	flags.StringVar(&f.disks.Root, "root", "/",
		"root directory of the machine; in a container, the directory where the host's root is mounted")
	flags.StringArrayVar(&f.disks.Asked, "device", nil, "for tests: a loop or User-Mode Linux device to treat as a disk")
	_ = flags.MarkHidden("device")
	return cmd
}

// diskSelection returns the disk selection that the --take flags specify. Without these flags it returns nil, and unselected disks are not
// reported.
func (f *agentFlags) diskSelection(monitor *agent.Monitor) (*agent.Selection, error) {
	if len(f.take)+len(f.takeDisks)+len(f.takePaths) == 0 {
		return nil, nil
	}
	wanted, err := disk.ParseWanted(f.take, f.takeDisks)
	if err != nil {
		return nil, fmt.Errorf("--take, --take-disk: %w", err)
	}
	if wanted, err = wanted.WithPaths(f.takePaths); err != nil {
		return nil, fmt.Errorf("--take-path: %w", err)
	}
	classes, err := osd.ParseClasses(f.takeClasses)
	if err != nil {
		return nil, fmt.Errorf("--take-class: %w", err)
	}
	var dbSize storage.Bytes
	if f.takeDBSize != "" {
		if dbSize, err = storage.ParseBytes(f.takeDBSize); err != nil {
			return nil, fmt.Errorf("--take-db-size: %w", err)
		}
	}
	memory := ""
	if f.osdRequestDir != "" { // this directory is emptied at boot
		memory = filepath.Join(f.osdRequestDir, "free-disks.json")
	}
	volumes := ""
	if f.certs != "" {
		volumes = filepath.Join(f.certs, agentapi.VolumesFile)
	}
	failing := func(id storage.DiskID) (failing, known bool) {
		health, requested := monitor.Sight().HealthOf(id)
		return health.Known() == smart.Failing, requested || f.healthEvery == 0
	}
	return &agent.Selection{
		Wanted: wanted, Classes: classes, After: f.takeAfter, Memory: memory, Failing: failing, DB: f.takeDB, DBSize: dbSize,
		Volumes: volumes, Root: f.disks.Root,
	}, nil
}

// identity opens the certificate that identifies this node to the coordinators. It returns nil without --coordinators and --join.
func (f *agentFlags) identity(ctx context.Context, log *slog.Logger) (*pki.Store, error) {
	if len(f.coordinators) == 0 && f.join == "" {
		return nil, nil
	}
	store, err := identify(ctx, f.certs, f.join, pki.Identity{Role: pki.Agent, Name: f.node}, log)
	if err == nil && len(f.coordinators) == 0 {
		f.coordinators, err = endpoints(f.certs, f.join)
	}
	return store, err
}

// read validates the flags.
func (f *agentFlags) read() (limits runner.Limits, err error) {
	if limits.Throttle, err = executor.ParseThrottle(f.limit, f.hours); err != nil {
		return limits, err
	}
	limits.Latency = f.latency
	if f.disks.MinSize, err = storage.ParseBytes(f.minSize); err != nil {
		return limits, fmt.Errorf("--min-size: %w", err)
	}
	if f.node == "" {
		if f.node, err = os.Hostname(); err != nil {
			return limits, fmt.Errorf("find the host name: %w", err)
		}
	}
	return limits, nil
}
