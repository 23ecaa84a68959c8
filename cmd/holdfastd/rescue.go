package main

import (
	"context"
	"errors"
	"net"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// rescueCommand returns the command `holdfastd ceph rescue`.
func rescueCommand(o *cephOptions) *cobra.Command {
	var listen, certificates, fsid string
	var disks disk.Config
	var noDisks bool
	cmd := &cobra.Command{
		Use: "rescue", Short: "Report this node's monitor databases and Ceph keys to the operator while it restores the monitors",
		Long: "The operator runs this on each node while it restores a cluster's monitors. The process reports which monitor stores are intact " +
			"and how recent they are, and sends the cluster's keys that are stored on the node. If no store is left intact, " +
			"the process rebuilds one from the " +
			"node's OSDs. Clients need a certificate of the same CA.",
		Example: "  holdfastd ceph rescue --fsid FSID --dir /var/lib/holdfast/FSID --listen 10.244.1.7:7480",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			store, err := pki.Open(certificates)
			if err != nil {
				return err
			}
			port, err := store.Listen(cmd.Context(), listen, map[pki.Protocol][]pki.Role{rescue.Protocol: {rescue.Role}})
			if err != nil {
				return err
			}
			defer func() { _ = port.Close() }()
			disks.FSID = fsid
			if disks.Volumes, err = runner.VolumesOf(ledger.Of(o.dir)); err != nil {
				return err
			}
			node := &rescue.Node{
				FSID: fsid, Paths: config.Paths{Dir: o.dir}, Runner: command.System{}, Certs: store, Wishes: daemon.Wishes{Dir: o.osdRequestDir},
				OSDs: rescue.OSDs(disk.NewScanner(disks), fsid),
			}
			if noDisks {
				return o.claim.rescue(cmd.Context(), node, port.For(rescue.Protocol))
			}
			return jsonrpc.Serve(cmd.Context(), port.For(rescue.Protocol), node.Handler())
		},
	}
	cmd.Flags().StringVar(&listen, "listen", "", "HOST:PORT to listen on")
	cmd.Flags().StringVar(&certificates, "certs", "/etc/holdfast/certs", "directory with ca.crt, tls.crt and tls.key")
	cmd.Flags().StringVar(&fsid, "fsid", "", "ID of the cluster")
	cmd.Flags().StringVar(&o.osdRequestDir, "osd-wishes", "", "directory in which the node's agent lists the OSDs to run")
	cmd.Flags().StringVar(&disks.Root, "root", "/", "in a container, the directory under which the host's /sys, /dev and /run are mounted")
	cmd.Flags().StringSliceVar(&disks.Asked, "device", nil, "loop devices to treat as disks, for tests")
	cmd.Flags().BoolVar(&noDisks, "no-disks", false, "search only --dir and --claim-device, and not the node's disks")
	o.claim.addDeviceFlags(cmd)
	_ = cmd.Flags().MarkHidden("device")
	_ = cmd.MarkFlagRequired("listen")
	_ = cmd.MarkFlagRequired("fsid")
	return cmd
}

// rescue serves the rescue of a claim instead of a node's disks.
func (c *claimOptions) rescue(ctx context.Context, node *rescue.Node, listener net.Listener) error {
	a, err := c.attached(node.FSID, node.Paths.Dir)
	if err == nil && a.Device != "" && a.UUID == "" {
		node.Label, err = rescue.ClaimLabel(a.Device)
	}
	if err != nil {
		return err
	}
	node.OSDs = rescue.OnClaim(a)
	return errors.Join(jsonrpc.Serve(ctx, listener, node.Handler()), a.Close(context.WithoutCancel(ctx)))
}
