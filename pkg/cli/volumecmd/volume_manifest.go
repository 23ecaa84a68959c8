package volumecmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/cephcsi"
)

func volumeManifest() *cobra.Command {
	var namespace, class string
	cmd := &cobra.Command{
		Use: "manifest", Short: "Print PersistentVolume manifests to use existing volumes in a rebuilt Kubernetes cluster",
		Long: "Holdfast records the PersistentVolumeClaim of each volume. The command prints a PersistentVolume for each volume that was " +
			"created for Kubernetes. It has the old name and the reclaim policy Retain, and waits for a claim of the old name and namespace. So " +
			"apply the PersistentVolumes first, and then your claims.\n\n" +
			"A claim must name the same StorageClass as its PersistentVolume. Unless you set --class, each volume gets the StorageClass that " +
			"deploy/csi defines for its type.",
		Example: "  kubectl -n holdfast-system exec deploy/holdfast-csi-rbd -c csi -- holdfast volume manifest --admin-socket /csi/admin.sock " +
			"> volumes.yaml",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, func(ctx context.Context, c *volumeapi.Client, driver storage.Driver) error {
				found, err := c.Records(ctx)
				if err != nil {
					return err
				}
				list, passed := volumesOf(found.Records, driver, secretsNamespace(cmd, namespace, podNamespaceFile), class)
				for _, reason := range passed {
					fmt.Fprintf(cmd.ErrOrStderr(), "! %s\n", reason)
				}
				for _, pv := range list {
					text, err := yaml.Marshal(pv)
					if err != nil {
						return fmt.Errorf("encode PersistentVolume: %w", err)
					}
					fmt.Fprintf(cmd.OutOrStdout(), "---\n%s", text)
				}
				return volumeapi.Incomplete(found.Problems) // after the others, which may be needed to recover from a disaster
			})
		},
	}
	cmd.Flags().StringVar(&namespace, "namespace", "holdfast-system",
		"namespace of the Secrets of Holdfast's drivers; in a pod, the default is the pod's namespace")
	cmd.Flags().StringVar(&class, "class", "", "StorageClass of the volumes (default: holdfast-rbd or holdfast-cephfs)")
	addAdminFlag(cmd)
	return cmd
}

// podNamespaceFile contains the namespace of a pod that has a service account token, as the CSI controllers do.
const podNamespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// secretsNamespace returns the value of --namespace if the user has set it. Otherwise it prefers the namespace in podFile.
func secretsNamespace(cmd *cobra.Command, flag, podFile string) string {
	own, err := os.ReadFile(podFile)
	if err != nil || cmd.Flags().Changed("namespace") {
		return flag
	}
	return cmp.Or(strings.TrimSpace(string(own)), flag)
}

// volumesOf returns PersistentVolumes for the volumes that were created for claims. It also returns an explanation for each volume that it
// skipped.
func volumesOf(records []volumeapi.Record, only storage.Driver, namespace, class string) (list []*cephcsi.PersistentVolume,
	passed []string) {
	for _, r := range records {
		switch {
		case r.Kind != "volume" || only != "" && r.Driver != only:
		case r.State != "ready":
			passed = append(passed, fmt.Sprintf("%s is %s", r.Name, r.State))
		case r.Claim == nil || r.Claim.Name == "" || r.Claim.Namespace == "":
			passed = append(passed, r.Name+" was not created for a PersistentVolumeClaim")
		default:
			list = append(list, volumeOf(r, namespace, class))
		}
	}
	slices.SortFunc(list, func(a, b *cephcsi.PersistentVolume) int { return cmp.Compare(a.Metadata.Name, b.Metadata.Name) })
	return list, passed
}

func volumeOf(r volumeapi.Record, namespace, class string) *cephcsi.PersistentVolume {
	pv := &cephcsi.PersistentVolume{}
	pv.Metadata.Name = cmp.Or(r.Claim.Volume, r.Name)
	pv.Spec.Capacity = map[string]string{"storage": strconv.FormatInt(int64(r.Bytes), 10)}
	pv.Spec.StorageClassName = cmp.Or(class, "holdfast-"+kindOf(r.Driver))
	pv.Spec.AccessModes, pv.Spec.VolumeMode = []string{"ReadWriteOnce", "ReadOnlyMany"}, "Filesystem"
	if r.Driver == storage.CephFS || r.Block {
		pv.Spec.AccessModes = append(pv.Spec.AccessModes, "ReadWriteMany")
	}
	if r.Block {
		pv.Spec.VolumeMode = "Block"
	}
	pv.Spec.ClaimRef = &cephcsi.ClaimRef{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: r.Claim.Namespace, Name: r.Claim.Name}
	pv.Spec.CSI = &cephcsi.Source{VolumeHandle: r.ID, VolumeAttributes: r.Context}
	return pv.AdoptedCopy(r.Driver, namespace)
}
