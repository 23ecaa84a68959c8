package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// cephProbeTimeout is how long a Ceph daemon may take to respond to a probe. It is below the pod's probe timeout.
const cephProbeTimeout = 8 * time.Second

// osdParentGCPercent keeps the heap of an OSD's parent process small. That process only polls a file.
const osdParentGCPercent = 25

// cephOptions are the flags of `holdfastd ceph`.
type cephOptions struct {
	dir, cluster, keyring, address, node, osdRequestDir, restored string
	gateway                                                       daemon.Gateway
	claim                                                         claimOptions
	publicNetwork, clusterNetwork                                 []string
}

func cephCommand() *cobra.Command {
	var o cephOptions
	cmd := &cobra.Command{
		Use:   "ceph DAEMON",
		Short: "Run one Ceph daemon in its own container",
		Long: "The process creates the daemon's store if there is none, writes its configuration, and then executes the daemon. " +
			"DAEMON is a name such as mon.a, mgr.a or mds.files-a. The operator runs this command in each pod of a Ceph cluster on Kubernetes.\n\n" +
			"An OSD, such as osd.3, runs while the agent of its node lists it in --osd-wishes. The agent finds the disk, creates the store in " +
			"--dir, and stops the OSD while a plan works on the disk. An OSD with --claim-device needs no agent.\n\n" +
			"An S3 gateway, such as rgw.photos, first creates the object store photos. It needs --s3-certificate.",
		Example: "  holdfastd ceph mon.a --cluster /etc/holdfast/cluster.json --keyring /etc/holdfast/keys/keyring --address 10.244.1.7",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := parseDaemonName(args[0])
			if err != nil {
				return err
			}
			if o.address, err = localAddress(o.publicNetwork, o.address); err != nil {
				return fmt.Errorf("public network: %w", err)
			}
			if r.Kind == config.OSD {
				return o.osd(cmd, r)
			}
			c, err := o.container(r)
			if err != nil {
				return err
			}
			c.Restored = o.restored
			program, err := c.Prepare(cmd.Context())
			if err != nil {
				return err
			}
			program.Args = append(program.Args, daemon.MemoryArguments(r.Kind, os.Getenv(daemon.MemoryLimitVariable))...)
			return command.Become(program)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.cluster, "cluster", "/etc/holdfast/ceph/cluster.json", "file with the cluster's ID and the addresses of its monitors")
	f.StringVar(&o.keyring, "keyring", config.PodKeyring,
		"keyring file of the daemon; a monitor needs the keyring with all keys of the new cluster")
	f.StringVar(&o.address, "address", "", "IP address of this container")
	f.StringSliceVar(&o.publicNetwork, "public-network", nil, "listen on this machine's address in these `CIDRS` instead of --address")
	f.StringSliceVar(&o.clusterNetwork, "cluster-network", nil,
		"for an OSD: send replication traffic through this machine's address in these `CIDRS` (the cluster network)")
	f.StringVar(&o.node, "node", "", "node that the daemon runs on")
	f.StringVar(&o.restored, "restored", "",
		"after a loss of quorum, restart this monitor as the only monitor; "+
			"the value must match this monitor's \"restored\" field in the --cluster file")
	f.IntVar(&o.gateway.TLSPort, "s3-tls-port", 8443, "for an S3 gateway: its HTTPS port")
	f.StringVar(&o.gateway.Certificate, "s3-certificate", "", "for an S3 gateway: directory with tls.crt and tls.key")
	f.IntVar(&o.gateway.PlainPort, "s3-port", 0, "for an S3 gateway: its plain HTTP port; 0 for none")
	f.StringVar(&o.osdRequestDir, "osd-wishes", "", "for an OSD: directory in which the node's agent lists the OSDs to run")
	o.claim.addFlags(cmd)
	cmd.PersistentFlags().StringVar(&o.dir, "dir", config.PodDir, "directory of the daemon's data, sockets and configuration")
	cmd.AddCommand(cephProbeCommand(&o), rescueCommand(&o))
	return cmd
}

// osd runs an OSD for as long as the node's agent lists it among the OSDs to run.
func (o cephOptions) osd(cmd *cobra.Command, r config.Ref) error {
	log, err := loggerOf(cmd)
	if err != nil {
		return err
	}
	if o.claim.device != "" {
		return o.claimOSD(cmd.Context(), log, r)
	}
	if o.osdRequestDir == "" || net.ParseIP(o.address) == nil {
		return fault.New(fault.Invalid, "to run an OSD, set --osd-wishes to the directory in which the node's agent lists its OSDs, "+
			"and --address to this container's IP address (--address is %q)", o.address)
	}
	if err := daemon.AdmitRelease(cmd.Context(), command.System{}, config.Paths{Dir: o.dir}, r); err != nil {
		return err
	}
	return o.runOSD(cmd.Context(), log, r, daemon.Wishes{Dir: o.osdRequestDir})
}

// runOSD runs an OSD whose data directory exists, for as long as it is requested.
func (o cephOptions) runOSD(ctx context.Context, log *slog.Logger, r config.Ref, requests daemon.Wishes) error {
	replication, err := localAddress(o.clusterNetwork, o.address)
	if err != nil {
		return fmt.Errorf("cluster network: %w", err)
	}
	program := daemon.OSD(config.Paths{Dir: o.dir}, r, o.address, replication)
	program.Args = append(program.Args, daemon.MemoryArguments(r.Kind, os.Getenv(daemon.MemoryLimitVariable))...)
	program.Args = append(program.Args, daemon.StoreArguments(config.Paths{Dir: o.dir}, r)...)
	debug.SetGCPercent(osdParentGCPercent)
	if err := process.TrimSelf(); err != nil {
		log.Debug("could not release unused memory", logging.KeyError, err)
	}
	return requests.Keep(ctx, r, program, func(reason string) {
		log.Info("the OSD is not running", "why", reason)
	})
}

// localAddress returns this machine's address in the CIDRs, or fallback if there are no CIDRs.
func localAddress(cidrs []string, fallback string) (string, error) {
	ranges, err := daemon.ParseRanges(cidrs)
	if err != nil {
		return "", err
	}
	return ranges.Local(fallback)
}

func (o cephOptions) container(ref config.Ref) (daemon.Container, error) {
	data, err := userfile.ReadText(o.cluster)
	if err != nil {
		return daemon.Container{}, fmt.Errorf("read the cluster's connection details: %w", err)
	}
	cluster, err := daemon.ParseCluster(data)
	if err != nil {
		return daemon.Container{}, fmt.Errorf("%s: %w", o.cluster, err)
	}
	return daemon.Container{
		Ref: ref, Address: o.address, Node: o.node, Dir: o.dir, Keyring: o.keyring, Cluster: cluster, Gateway: o.gateway,
		Runner: command.System{},
	}, nil
}

// parseDaemonName parses a daemon's name, such as "mon.a".
func parseDaemonName(name string) (config.Ref, error) {
	kind, id, _ := strings.Cut(name, ".")
	r := config.Ref{Kind: config.Kind(kind), ID: id}
	switch r.Kind {
	case config.Mon, config.Mgr, config.MDS, config.OSD, config.RGW:
		if id != "" && !strings.ContainsAny(id, "/ ") {
			return r, nil
		}
	}
	return r, fault.New(fault.Invalid, "%q is not a Ceph daemon: want mon.ID, mgr.ID, mds.ID, osd.ID or rgw.ID", name)
}

func cephProbeCommand(o *cephOptions) *cobra.Command {
	var live bool
	cmd := &cobra.Command{
		Use: "probe DAEMON", Short: "Check that a Ceph daemon works, for Kubernetes probes",
		Long: "A monitor passes if it is in quorum. Other daemons pass if they respond on their admin socket.\n\n" +
			"Without --live, the command also writes the current monitor addresses to the daemon's configuration, so that `ceph` works in " +
			"that container.",
		Example: "  holdfastd ceph probe mon.a\n  holdfastd ceph probe --live mon.a",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := parseDaemonName(args[0])
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), cephProbeTimeout)
			defer cancel()
			paths := config.Paths{Dir: o.dir}
			if live {
				return daemon.Live(ctx, paths, r)
			}
			if c, err := o.container(r); err == nil && r.Kind != config.OSD { // an OSD shares its configuration with the node's agent
				if err := daemon.Refresh(paths, c.Cluster); err != nil {
					return err
				}
			}
			return daemon.Ready(ctx, paths, r)
		},
	}
	cmd.Flags().BoolVar(&live, "live", false, "only check that the daemon responds")
	return cmd
}
