package volumecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func volumeUnpublish() *cobra.Command {
	var consent console.DestroyConsent
	var dryRun bool
	cmd := &cobra.Command{
		Use: "unpublish VOLUME NODE", Short: "Detach a volume from a node that no longer exists",
		Example: "  holdfast volume unpublish default/data n4\n  holdfast volume unpublish default/data n4 --token 3f9c0a71be22",
		Long: "Kubernetes normally detaches a volume from a node automatically. It needs the VolumeAttachment for this. " +
			"If the VolumeAttachment was lost, for example because the Kubernetes cluster was recreated, no other node could use the volume until " +
			"you run this command.\n\n" +
			"VOLUME is a name, a claim (NAMESPACE/NAME), a PersistentVolume or an ID, as `holdfast volume list` shows them. " +
			"If the node still uses the volume, the node loses access to it, and data that the node has not written yet is lost.",
		Args: cobra.ExactArgs(2), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return withAdmin(cmd, func(ctx context.Context, c *volumeapi.Client, driver storage.Driver) error {
				inventory, err := c.Records(ctx)
				if err != nil {
					return err
				}
				r, node, err := findPublication(inventory.Records, driver, args[0], args[1])
				if err != nil {
					return cmp.Or(volumeapi.Incomplete(inventory.Problems), err)
				}
				if err := volumeOperations(cmd, nil).RequireUnshared(r.Name, node.ID); err != nil { // this command cannot fence a share's servers
					return err
				}
				out := cmd.ErrOrStderr()
				fmt.Fprintf(out, "~ volume %s: detach from node %s (attached since %s)\n",
					r.Name, node.ID, node.Since.Format("2006-01-02 15:04"))
				lost := console.DestroyTarget{
					What: fmt.Sprintf("the data that node %s has not yet written to volume %s", node.ID, r.Name), PromptText: r.Name,
					Token: unpublishToken(r.ID, node),
				}
				if dryRun || !consent.Given() && !console.IsInteractive(cmd) {
					fmt.Fprintln(out, "nothing was done; make sure that nothing on the node uses the volume")
					lost.PrintNextStep(cmd)
					return cmp.Or(console.EmitToken(cmd, lost.Token, "detach volume "+r.Name+" from node "+node.ID), console.Unconfirmed(cmd))
				}
				if !consent.Given() {
					fmt.Fprintln(out, "! make sure that nothing on the node uses the volume")
				}
				if err := consent.Confirm(cmd, lost); err != nil {
					return err
				}
				ctx, cancel := context.WithTimeout(cmd.Context(), searchTimeout) // the prompt may have used up the time
				defer cancel()
				return c.Unpublish(ctx, volumeapi.UnpublishRequest{ID: r.ID, Driver: r.Driver, Node: storage.NodeID(node.ID)})
			})
		},
	}
	consent.AddFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be done, and print the confirmation token")
	addAdminFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

// unpublishToken returns the token for detaching a volume from the nodes. It does not apply to a later attachment on the same node.
func unpublishToken(volume string, nodes ...volumeapi.Node) string {
	parts := []string{volume}
	for _, n := range nodes {
		parts = append(parts, n.ID, n.Since.String())
	}
	return console.TokenOf(parts)
}

// findPublication finds a volume by name, ID or claim, and returns its publication to the given node. The node may be given without the
// prefix of its ID. An empty driver matches both drivers.
func findPublication(records []volumeapi.Record, driver storage.Driver, volume, node string) (volumeapi.Record, volumeapi.Node, error) {
	var found []volumeapi.Record
	for _, r := range records {
		named := r.Name == volume || r.ID == volume || r.Claim.Called(volume)
		if r.Kind == "volume" && named && (driver == "" || r.Driver == driver) {
			found = append(found, r)
		}
	}
	switch len(found) {
	case 0:
		return volumeapi.Record{}, volumeapi.Node{}, fault.New(fault.NotFound,
			"volume %s was not found by the CSI controller: see `holdfast volume list`", volume)
	case 1:
	default:
		return volumeapi.Record{}, volumeapi.Node{}, fault.New(fault.Invalid, "%d volumes are named %s: specify one by its ID",
			len(found), volume)
	}
	r := found[0]
	i := slices.IndexFunc(r.Nodes, func(n volumeapi.Node) bool { return n.ID == node || strings.HasSuffix(n.ID, ":"+node) })
	if i < 0 {
		return r, volumeapi.Node{}, fault.New(fault.NotFound, "volume %s is not published to %s; it is published to: %s",
			r.Name, node, console.OrDash(strings.Join(nodeIDs(r.Nodes), ", ")))
	}
	return r, r.Nodes[i], nil
}
