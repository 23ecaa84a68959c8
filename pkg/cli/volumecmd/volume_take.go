package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// takeOptions are the flags of `holdfast volume mount` for a volume that another machine has attached.
type takeOptions struct {
	take, dryRun bool
	consent      console.DestroyConsent
}

func (t *takeOptions) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&t.take, "take", false, "if another machine has the volume attached, block that machine's access and mount it here")
	cmd.Flags().BoolVar(&t.dryRun, "dry-run", false, "with --take: only show which machine would lose the volume, and print the token")
	t.consent.AddFlags(cmd)
}

func (t *takeOptions) check() error {
	if !t.take && (t.dryRun || t.consent.Given()) {
		return fault.New(fault.Invalid, "--dry-run and --token need --take")
	}
	return nil
}

// previewTake shows what --take would do.
func previewTake(ctx context.Context, cmd *cobra.Command, c *csiclient.Client, v csiclient.Volume, readOnly bool) error {
	holders, err := findHolders(ctx, c, v)
	if err != nil {
		return err
	}
	writes := func(n volumeapi.Node) bool { return !strings.HasPrefix(n.Mode, "MULTI_NODE_") }
	if len(holders) == 0 || (v.Driver == storage.CephFS || readOnly) && !slices.ContainsFunc(holders, writes) {
		fmt.Fprintf(cmd.ErrOrStderr(), "no other machine would lose volume %s (dry run: nothing was mounted)\n", v.Name)
		return nil
	}
	announceTake(cmd, v, holders).PrintNextStep(cmd)
	return nil
}

// mount tries a plain mount first, so that no machine loses the volume for a mount with a wrong path or wrong options.
func (t *takeOptions) mount(
	ctx context.Context, cmd *cobra.Command, c *csiclient.Client, v csiclient.Volume, o csiclient.MountOptions,
) error {
	err := c.Mount(ctx, v, o)
	if !errors.Is(err, csiclient.ErrAttachedElsewhere) {
		return err
	}
	if !t.take {
		return fmt.Errorf("%w: run `holdfast volume umount %s` there first. If that machine is down, repeat this command with --take",
			err, shell.Join(volumeWords(ctx, c, v)...))
	}
	if len(v.Mounts) > 0 {
		return fmt.Errorf("%w, and its old mount at %s is still here: run `%s volume umount %s` first",
			err, console.JoinOrDash(v.Mounts), console.Self(cmd), shell.Join(volumeWords(ctx, c, v)...))
	}
	holders, err := findHolders(ctx, c, v)
	if err != nil {
		return err
	}
	if len(holders) > 0 {
		if err := t.consent.Confirm(cmd, announceTake(cmd, v, holders)); err != nil {
			return err
		}
	}
	taking, cancel := context.WithTimeout(cmd.Context(), connect.VolumeTimeout) // a new timeout, because the prompt may have taken long
	defer cancel()
	if err := detachHolders(taking, c, v, holders); err != nil {
		return err
	}
	if err := c.Mount(taking, v, o); err != nil {
		return fmt.Errorf("volume %s is detached from %s, but is not mounted here: %w", v.Name, holderNames(holders), err)
	}
	return nil
}

// findHolders returns the volume's current publications to other nodes.
func findHolders(ctx context.Context, c *csiclient.Client, v csiclient.Volume) ([]volumeapi.Node, error) {
	found, err := c.Admin().Lookup(ctx, volumeapi.Query{Kind: "volume", Name: v.ID, Driver: v.Driver, Adopted: true})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	r := found[0]
	v.Nodes = nodeIDs(r.Nodes)
	others, err := c.OtherNodes(ctx, v)
	return slices.DeleteFunc(r.Nodes, func(n volumeapi.Node) bool { return !slices.Contains(others, n.ID) }), err
}

// detachHolders fences and unpublishes the nodes. It refuses if the volume has an attachment that the user has not seen.
func detachHolders(ctx context.Context, c *csiclient.Client, v csiclient.Volume, confirmed []volumeapi.Node) error {
	current, err := findHolders(ctx, c, v)
	if err != nil {
		return err
	}
	if len(current) > 0 && unpublishToken(v.ID, current...) != unpublishToken(v.ID, confirmed...) {
		return fault.New(fault.Aborted, "volume %s was attached on %s in the meantime: repeat the command", v.Name, holderNames(current))
	}
	for _, n := range current {
		if err := c.Admin().Unpublish(ctx, volumeapi.UnpublishRequest{ID: v.ID, Driver: v.Driver, Node: storage.NodeID(n.ID)}); err != nil {
			return err
		}
	}
	return nil
}

// announceTake prints who loses the volume, and returns the loss that the user must confirm.
func announceTake(cmd *cobra.Command, v csiclient.Volume, holders []volumeapi.Node) console.DestroyTarget {
	var machines *statusapi.Machines
	if connect.MemberName(cmd) != "" {
		machines, _ = connect.CallSupervisor(cmd, machineapi.List, jsonrpc.None{}) // without the list, the warning says that the state is unknown
	}
	for _, n := range holders {
		name := csiclient.MachineNames(n.ID)[0]
		fmt.Fprintf(cmd.ErrOrStderr(), "~ volume %s: take from %s (attached since %s)\n! %s\n",
			v.Name, name, n.Since.Format("2006-01-02 15:04 MST"), takeWarning(name, machines.Find(name)))
	}
	return console.DestroyTarget{
		What: fmt.Sprintf("the data that %s has not yet written to volume %s", holderNames(holders), v.Name), PromptText: v.Name,
		Token: unpublishToken(v.ID, holders...),
	}
}

// takeWarning describes the risk for a holder. m is nil if the holder is not a member, or if its state is unknown.
func takeWarning(name string, m *statusapi.Machine) string {
	switch {
	case m == nil:
		return "it is unknown whether " + name + " is running. If it is, its programs that use the volume will get I/O errors"
	case m.Ceph == "":
		return name + " does not respond. If it is still running, its programs that use the volume will get I/O errors"
	}
	return "WARNING: " + name + " is still running. Its programs that use the volume will get I/O errors and lose unwritten data. " +
		"Run `holdfast volume umount` on " + name + " instead, which loses nothing"
}

func nodeIDs(nodes []volumeapi.Node) (ids []string) {
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

func holderNames(holders []volumeapi.Node) string {
	return strings.Join(csiclient.MachineNames(nodeIDs(holders)...), ", ")
}

// memberVolumeTable is like volumeTable. On a member, it has a column for the other machines that have a volume attached.
func memberVolumeTable(list []csiclient.Volume, member string) *console.Table {
	t := volumeTable(list)
	if member == "" {
		return t
	}
	others := map[string][]string{}
	for _, v := range list {
		others[v.ID] = v.OtherMachines(member)
	}
	id, column := slices.Index(t.Header, "ID"), slices.Index(t.Header, "MOUNTED AT")+1
	for i, row := range t.Rows {
		t.Rows[i] = slices.Insert(row, column, console.JoinOrDash(others[row[id]]))
	}
	t.Header = slices.Insert(t.Header, column, "OTHER MACHINES")
	return t
}
