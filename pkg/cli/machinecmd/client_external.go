package machinecmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/externalceph"
)

func clientExternalCommand() *cobra.Command {
	var volumes config.Volumes
	var namespace, clusterID string
	var printAll bool
	cmd := &cobra.Command{
		Use:   "external",
		Short: "Prepare a Ceph cluster that Holdfast does not run for the CSI driver on Kubernetes",
		Long: "Run this where the program `ceph` reaches that cluster as an administrator. The command creates two users with caps for the " +
			"given pools and file systems, the pool .holdfast, and the subvolume group csi. It prints the namespace, the ConfigMap, " +
			"the Secrets with the users' keys, and a policy that protects them, for `kubectl apply`." +
			"\n\nRepeat it to add a pool or a file system. Existing keys and caps stay. If " +
			"the users exist, the command prints only the namespace and the policy, so that it replaces no ConfigMap that volumes depend on.",
		Example: "  holdfast client external --pool rbd --filesystem cephfs | kubectl apply -f -",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			tool := commands.Tool{Runner: command.System{}}
			for _, name := range []string{"conf", "keyring", "id"} {
				if value, _ := cmd.Flags().GetString(name); value != "" {
					tool.Flags = append(tool.Flags, "--"+name+"="+value)
				}
			}
			access, err := externalceph.Setup{
				Ceph: tool, Volumes: volumes, DryRun: console.IsDryRun(cmd), Report: func(step string) { fmt.Fprintln(cmd.ErrOrStderr(), "~", step) },
			}.Run(cmd.Context())
			if err != nil {
				return err
			}
			for _, text := range access.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", text)
			}
			if console.IsDryRun(cmd) {
				fmt.Fprintln(cmd.ErrOrStderr(), "nothing was done")
				return nil
			}
			if clusterID != "" {
				access.FSID = clusterID
			}
			return printExternalObjects(cmd, namespace, access, printAll || !access.Existed)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&volumes.Pools, "pool", nil, "existing `pool` for RBD volumes, or for their data; may be repeated")
	f.StringSliceVar(&volumes.Filesystems, "filesystem", nil, "existing file `system` for CephFS volumes; may be repeated")
	f.StringVar(&clusterID, "cluster-id", "", "clusterID of the StorageClasses; keep the one that existing volumes have (default: the fsid)")
	f.StringVarP(&namespace, "namespace", "n", manifests.Namespace, "namespace of the CSI driver")
	f.BoolVar(&printAll, "print-all", false, "print the ConfigMap and the Secrets even if the users exist")
	f.String("conf", "", "Ceph's configuration `file` (default: /etc/ceph/ceph.conf)")
	f.String("keyring", "", "`file` with the administrator's key")
	f.String("id", "", "the administrator's Ceph `user`, without \"client.\" (default: admin)")
	cmd.MarkFlagsOneRequired("pool", "filesystem")
	console.AddDryRunFlag(cmd)
	return cmd
}

func printExternalObjects(cmd *cobra.Command, namespace string, access externalceph.Access, printAll bool) error {
	config, err := manifests.Map(nil, access.FSID, access.Monitors)
	if err != nil {
		return err
	}
	objects := manifests.Objects(access.FSID, config, manifests.Users{Entities: access.Users})
	if !printAll {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: the users exist, so their Secrets stay valid; for a new Kubernetes cluster, add --print-all")
		objects = slices.DeleteFunc(objects, func(o manifests.Object) bool { return o.Kind != "Namespace" })
	}
	manifest, err := manifests.Manifest(manifests.InNamespace(namespace, objects))
	if err == nil {
		_, err = cmd.OutOrStdout().Write(manifest)
	}
	return err
}
