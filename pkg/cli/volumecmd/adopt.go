package volumecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sort"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/cephcsi"
)

func volumeAdopt() *cobra.Command {
	cmd := &cobra.Command{
		Use: "adopt", Short: "Move volumes from ceph-csi to Holdfast without copying them",
		Long: "Holdfast accepts the volume handles of ceph-csi. It reads the name and location of each volume from the journal that ceph-csi " +
			"keeps in the cluster. `list` shows the volumes, and `manifest` rewrites their PersistentVolumes for Holdfast's drivers. " +
			"Neither command changes the cluster. docs/guides/moving-from-ceph-csi.md describes the whole migration and how to roll it back.",
	}
	cmd.AddCommand(adoptList(), adoptManifest())
	return cmd
}

func adoptList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the volumes that ceph-csi created", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, func(ctx context.Context, c *volumeapi.Client, driver storage.Driver) error {
				found, err := c.Adoptable(ctx)
				if err != nil {
					return err
				}
				list := []volumeapi.Adoptable{}
				for _, a := range found.Volumes {
					if driver == "" || a.Driver == driver {
						list = append(list, a)
					}
				}
				return errors.Join(console.Emit(cmd, list, adoptTable(list), nil), volumeapi.Incomplete(found.Problems))
			})
		},
	}
	console.AddOutputFlag(cmd)
	addAdminFlag(cmd)
	return cmd
}

func adoptTable(list []volumeapi.Adoptable) *console.Table {
	t := &console.Table{Header: []string{"NAME", "TYPE", "SIZE", "WHERE", "STATE", "ID", "CEPH NAME"}, Wide: 1}
	for _, a := range list {
		state := "can be adopted"
		switch {
		case a.Refused != "":
			state = "! " + a.Refused
		case a.Adopted:
			state = "adopted"
		}
		t.Rows = append(t.Rows, []string{console.OrDash(a.Name), kindOf(a.Driver), a.Bytes.String(), console.OrDash(a.Where), state, a.ID,
			console.OrDash(a.Backend)})
	}
	return t
}

func adoptManifest() *cobra.Command {
	var namespace string
	cmd := &cobra.Command{
		Use: "manifest [FILE]", Short: "Rewrite PersistentVolumes of ceph-csi for Holdfast",
		Long: "The command reads PersistentVolumes from FILE or from the standard input, as `kubectl get pv -o json` prints them, or as YAML. " +
			"It prints the volumes of ceph-csi with the same name, handle, size, claim and class, but with Holdfast's driver and secrets, " +
			"and with the reclaim policy Retain. It needs no cluster.",
		Example: "  kubectl get pv -o json > old.json\n  holdfast volume adopt manifest old.json > new.yaml",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, err := console.ReadText(cmd, cmp.Or(console.FirstArg(args), "-"), maxVolumeList)
			if err != nil {
				return err
			}
			converted, passed, err := adoptManifests(data, namespace)
			if err != nil {
				return err
			}
			for _, reason := range passed {
				fmt.Fprintf(cmd.ErrOrStderr(), "! %s\n", reason)
			}
			for _, pv := range converted {
				text, err := yaml.Marshal(pv)
				if err != nil {
					return fmt.Errorf("encode PersistentVolume: %w", err)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "---\n%s", text)
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "%d PersistentVolumes were rewritten; %d ceph-csi PersistentVolumes were left unchanged\n",
				len(converted), len(passed))
			return nil
		},
	}
	cmd.Flags().StringVar(&namespace, "namespace", "holdfast-system", "namespace of the Secrets of Holdfast's drivers")
	return cmd
}

// maxVolumeList is enough for about 50,000 PersistentVolumes.
const maxVolumeList = 128 * storage.MiB

// adoptManifests rewrites the PersistentVolumes in data, which is one object or a list. It also returns an explanation for each ceph-csi
// volume that cannot be rewritten. Volumes of other drivers are omitted.
func adoptManifests(data []byte, namespace string) (converted []*cephcsi.PersistentVolume, passed []string, err error) {
	var all struct {
		Kind  string                     `json:"kind"`
		Items []cephcsi.PersistentVolume `json:"items"`
	}
	if err := yaml.Unmarshal(data, &all); err != nil {
		return nil, nil, fault.New(fault.Invalid, "the input is neither JSON nor one YAML document of PersistentVolumes: %v", err)
	}
	if all.Kind == "PersistentVolume" {
		all.Items = make([]cephcsi.PersistentVolume, 1)
		if err := yaml.Unmarshal(data, &all.Items[0]); err != nil {
			return nil, nil, fault.New(fault.Invalid, "the input is not a PersistentVolume: %v", err)
		}
	}
	if all.Kind != "PersistentVolume" && len(all.Items) == 0 {
		return nil, nil, fault.New(fault.Invalid, "the input contains no PersistentVolume: pass the output of `kubectl get pv -o json`")
	}
	for _, pv := range all.Items {
		driver, ours := pv.Driver()
		if !ours {
			continue
		}
		if reason := pv.WhyNotAdoptable(); reason != "" {
			passed = append(passed, pv.Metadata.Name+": "+reason)
			continue
		}
		converted = append(converted, pv.AdoptedCopy(driver, namespace))
	}
	sort.Slice(converted, func(i, j int) bool { return converted[i].Metadata.Name < converted[j].Metadata.Name })
	return converted, passed, nil
}
