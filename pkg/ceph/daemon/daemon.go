// Package daemon runs a single Ceph daemon. It creates the daemon's store and, in a container, its configuration. The process then executes
// the daemon, so no wrapper remains in the container.
package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Cluster is the description of the cluster that every daemon's container gets as a file.
type Cluster struct {
	FSID     string    `json:"fsid"`
	Monitors []Monitor `json:"monitors"`
	HostDir  string    `json:"host_dir,omitempty"` // the directory on the nodes that holds the monitors' stores
	// Formed becomes true once the monitors have had a quorum. From then on, a missing monitor store is not recreated, because a majority
	// of new stores would form an empty cluster with the same FSID. The stores of the monitors listed in Blank may still be recreated,
	// because the other monitors have a quorum without them.
	Formed bool     `json:"formed,omitempty"`
	Blank  []string `json:"blank,omitempty"`
	// Last holds the most recently assigned monitor ID. IDs are never reused.
	Last string `json:"last_monitor,omitempty"`
	// Avoid names the node on which a new monitor last failed to start.
	Avoid string `json:"avoid_node,omitempty"`
	// Rebuilt identifies the last rebuild of the monitors from the OSDs, or is "" if there was none. The rebuilt monitors do not know about
	// daemons that were started before the rebuild.
	Rebuilt string `json:"rebuilt,omitempty"`
	// Encrypted is true if all connections are encrypted.
	Encrypted bool `json:"encrypted,omitempty"`
	// Msgr2Only is true if daemons do not offer the v1 protocol.
	Msgr2Only bool `json:"msgr2_only,omitempty"`
	// HostNetwork is true if daemons use the addresses of their nodes.
	HostNetwork bool   `json:"host_network,omitempty"`
	Images      Images `json:"images,omitzero"`
	// CrushHosts has the host bucket of each node whose bucket is not named after the node, as in a cluster that Rook created.
	CrushHosts map[string]string `json:"crush_hosts,omitempty"`
}

// Monitor is a monitor with its public address.
type Monitor struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Node    string `json:"node,omitempty"` // the node that has its store
	// Claim is the PersistentVolumeClaim with the store, or "". Such a monitor runs on any node of Zone, and Node is the last known one.
	Claim string `json:"claim,omitempty"`
	Zone  string `json:"zone,omitempty"`
	// V2 and V1 are the ports of the two protocols, or 0 for Ceph's default ports.
	V2 int `json:"v2_port,omitempty"`
	V1 int `json:"v1_port,omitempty"`
	// Later marks a monitor that was added to an existing cluster.
	Later bool `json:"later,omitempty"`
	// Joins marks a monitor that has not been in the quorum yet.
	Joins bool `json:"joins,omitempty"`
	// Restored holds the ID of the restore operation that made this monitor the only one. It is "" if there was no such restore.
	Restored string `json:"restored,omitempty"`
}

// Endpoints returns the monitors' addresses in the form that clients use.
func (c Cluster) Endpoints() (list []string) {
	for _, m := range c.Monitors {
		if m.Joins {
			continue
		}
		list = append(list, config.Config{Encrypted: c.Encrypted, Msgr2Only: c.Msgr2Only}.Addresses(m.Daemon()))
	}
	return list
}

// Daemon returns the monitor as it appears in a daemon's configuration.
func (m Monitor) Daemon() config.Monitor {
	return config.Monitor{
		Ref: config.Ref{Kind: config.Mon, ID: m.ID}, Address: m.Address, V2: cmp.Or(m.V2, config.MonPortV2), V1: cmp.Or(m.V1, config.MonPortV1),
	}
}

// ParseCluster reads a cluster's file.
func ParseCluster(data []byte) (Cluster, error) {
	var c Cluster
	if err := json.Unmarshal(data, &c); err != nil {
		return c, fault.New(fault.Invalid, "cluster file: %w", err)
	}
	if c.FSID == "" || len(c.Monitors) == 0 {
		return c, fault.New(fault.Invalid, "the --cluster file has no fsid or no monitors")
	}
	for _, m := range c.Monitors {
		if m.ID == "" || net.ParseIP(m.Address) == nil {
			return c, fault.New(fault.Invalid, "in the --cluster file, monitor %q has the address %q, which is not an IP address", m.ID, m.Address)
		}
	}
	return c, nil
}

// FormattedFile appears in a container's directory when the container has formatted the claim of a new OSD.
const FormattedFile = "formatted"

// Container describes a Ceph daemon that runs in its own container.
type Container struct {
	Ref     config.Ref
	Address string // the container's IP address
	Node    string // the name of the host bucket in CRUSH
	Dir     string // the writable directory; a monitor's store in it must outlive the container
	Keyring string // the daemon's keyring; for a monitor, all entities of a new cluster
	Cluster Cluster
	// Restored holds the monitor's restore ID from its pod spec. The pod spec may be newer than the mounted cluster file.
	Restored string
	Gateway  Gateway // only for a gateway
	Runner   command.Runner
}

// Prepare creates the daemon's store and configuration, and returns its command. It is idempotent, and may be interrupted at any point.
func (c Container) Prepare(ctx context.Context) (command.Cmd, error) {
	cfg, err := c.config(ctx)
	if err != nil {
		return command.Cmd{}, err
	}
	for _, dir := range []string{cfg.Paths.Keys(), cfg.Paths.Run(), cfg.Paths.Crash(), cfg.Paths.Data(c.Ref)} {
		if err := os.MkdirAll(dir, 0o750); err != nil {
			return command.Cmd{}, fmt.Errorf("create a directory for daemon %s: %w", c.Ref.Name(), err)
		}
	}
	if err := durable.WriteFile(cfg.Paths.Conf(), []byte(cfg.PodConf()), 0o644); err != nil {
		return command.Cmd{}, err
	}
	if err := c.writeKeys(cfg.Paths); err != nil {
		return command.Cmd{}, err
	}
	cmd := cfg.Command(c.Ref)
	switch c.Ref.Kind {
	case config.Mon:
		if _, err := c.Runner.Run(ctx, cfg.MonMapCommand()); err != nil {
			return cmd, fmt.Errorf("write the initial monitor map: %w", err)
		}
		if c.Cluster.Formed && !slices.Contains(c.Cluster.Blank, c.Ref.ID) && !Made(cfg.Paths, c.Ref) {
			return cmd, fault.New(fault.Precondition,
				"the store of %s is not in its directory on node %s. The cluster's data depends on the monitors' stores, so restore that directory. "+
					"If it is lost, start the other monitors; this monitor is recreated once they have a quorum. If most monitors are lost, "+
					"`kubectl get cephclusters.holdfast.io --all-namespaces` shows the next step", c.Ref.Name(), c.Node)
		}
		if err := MakeMon(ctx, c.Runner, cfg, c.Ref); err != nil {
			return cmd, err
		}
		if err := os.Chmod(cfg.Paths.Data(c.Ref), 0o700); err != nil {
			return cmd, fmt.Errorf("restrict access to the monitor store of %s, which contains all keys: %w", c.Ref.Name(), err)
		}
		if err := admitRelease(cfg.Ceph, cfg.Paths, c.Ref); err != nil {
			return cmd, err
		}
		if err := c.removeOtherMonitors(ctx, cfg); err != nil {
			return cmd, err
		}
		// A monitor's public address may belong to a Service, in which case the monitor cannot bind to it.
		cmd.Args = append(cmd.Args, "--public-addr", c.own().Address, "--public-bind-addr", c.Address)
	case config.Mgr:
		var python []string
		python, err = cfg.Paths.ManagerEnvironment("/")
		cmd.Env = append(cmd.Env, python...)
	case config.RGW:
		err = MakeStore(ctx, c.Runner, cfg.Paths.Conf(), c.Ref)
		cmd.Args = append(cmd.Args, c.Gateway.Arguments(c.Ref.ID)...)
	}
	return cmd, err
}

// own returns this monitor's entry in the cluster's file.
func (c Container) own() Monitor {
	i := slices.IndexFunc(c.Cluster.Monitors, func(m Monitor) bool { return m.ID == c.Ref.ID })
	return c.Cluster.Monitors[i]
}

func (c Container) config(ctx context.Context) (config.Config, error) {
	if net.ParseIP(c.Address) == nil {
		return config.Config{}, fault.New(fault.Invalid, "%q is not an IP address", c.Address)
	}
	if c.Ref.Kind == config.RGW {
		if err := c.checkGateway(); err != nil {
			return config.Config{}, err
		}
	}
	cfg, err := c.Cluster.config(ctx, c.Runner)
	if err != nil {
		return cfg, err
	}
	cfg.Paths, cfg.Address, cfg.NodeName = config.Paths{Dir: c.Dir}, c.Address, c.Node
	if c.Ref.Kind == config.RGW {
		cfg.Gateway = c.Ref
	}
	if c.Ref.Kind == config.Mon && !slices.ContainsFunc(c.Cluster.Monitors, func(m Monitor) bool { return m.ID == c.Ref.ID }) {
		return cfg, fault.New(fault.Invalid, "%s is not one of the cluster's monitors", c.Ref.Name())
	}
	if c.Ref.Kind == config.Mon && c.own().Restored != c.Restored {
		return cfg, fault.New(fault.Unavailable, "--restored is %s, which does not match this monitor's entry in the --cluster file yet",
			c.Restored)
	}
	return cfg, nil
}

// config returns the configuration that all daemons share.
func (c Cluster) config(ctx context.Context, runner command.Runner) (config.Config, error) {
	version, err := config.Installed(ctx, runner)
	config := config.Config{Ceph: version, FSID: c.FSID, Encrypted: c.Encrypted, Msgr2Only: c.Msgr2Only}
	for _, m := range c.Monitors {
		config.Monitors = append(config.Monitors, m.Daemon())
	}
	return config, err
}

// writeKeys writes the keyring to the path in the configuration. A monitor also gets the monitors' shared key, and the boot keyring with
// all entities of a new cluster.
func (c Container) writeKeys(p config.Paths) error {
	data, err := os.ReadFile(c.Keyring)
	if err != nil {
		return fmt.Errorf("read the keyring of daemon %s: %w", c.Ref.Name(), err)
	}
	name := c.Ref.Entity()
	if c.Ref.Kind == config.Mon {
		if err := durable.WriteFile(p.BootKeyring(), data, 0o600); err != nil {
			return err
		}
		name = config.Monitors
	}
	key, err := config.ParseKeyring(data, name)
	if err != nil {
		return fmt.Errorf("%s: %w", filepath.Base(c.Keyring), err)
	}
	return durable.WriteFile(p.Keyring(c.Ref.Entity()), config.EncodeKeyring(config.Entity{Name: name, Key: key}), 0o600)
}
