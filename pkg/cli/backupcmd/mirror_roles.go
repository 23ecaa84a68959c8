package backupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// roleChange is a command that shows its effects on some mirrors, and then carries them out after one confirmation.
type roleChange struct {
	call    jsonrpc.Stream[mirrorapi.VolumeRequest, mirrorapi.Outcome]
	request mirrorapi.VolumeRequest
	// selects tells which mirrors --all means.
	selects  func(statusapi.Mirror) bool
	describe func(statusapi.Mirror) string
}

func mirrorPromote() *cobra.Command {
	c := roleChange{call: mirrorapi.Promote}
	c.selects = func(m statusapi.Mirror) bool {
		return m.Role == statusapi.MirrorCopy && (m.Note == "" || c.request.Force && m.Successor == "") || m.Released || m.HandingOver ||
			m.Replaced == statusapi.ReplacedHere
	}
	c.describe = func(m statusapi.Mirror) string { return describePromotion(m, c.request.Force) }
	cmd := &cobra.Command{
		Use: "promote VOLUME|--all", Short: "Use standby copies in this cluster, with their mounts, shares and schedules",
		Long: "The other cluster must have released or unmounted the volume. It sends its last changes, and then has the copy. Nothing is " +
			"lost.\n\nWith --force, the other cluster is not contacted, and the volume has the content of its newest complete copy. When " +
			"that cluster returns, it stops using its volume, and keeps its later writes in a snapshot.\n\nThe command first shows the " +
			"settings that have arrived with the copy, and those that conflict with this cluster's.",
		Example: "  holdfast mirror promote data\n  holdfast mirror promote --all --force --to usb", RunE: c.run,
	}
	cmd.Flags().BoolVar(&c.request.Force, "force", false, "do not contact the other cluster, because it is lost")
	cmd.Flags().StringVar(&c.request.Target, "to", "", "backup `TARGET` in this cluster for the rules that arrive")
	cmd.Flags().BoolVar(&c.request.NFS, "nfs", false, "also create the NFS exports, for the networks that the other cluster has allowed")
	cmd.Flags().BoolVar(&c.request.NoSettings, "no-settings", false, "discard the mounts, shares and schedules")
	addMirrorSelection(cmd)
	addConfirmationFlags(cmd)
	return cmd
}

func describePromotion(m statusapi.Mirror, isForced bool) string {
	switch {
	case m.HandingOver:
		return fmt.Sprintf("cancel the hand-over of %s to %s, and use it here again, with all its content", m.Volume, m.Peer)
	case m.Role == statusapi.MirrorPrimary && m.Diverged && isForced:
		return fmt.Sprintf("keep %s in this cluster, and make the volume at %s its copy once that is unmounted", m.Volume, m.Peer)
	case m.Role == statusapi.MirrorPrimary:
		return fmt.Sprintf("use %s, which is already the primary", m.Volume)
	case !isForced:
		return fmt.Sprintf("get the last changes of %s from %s, where it can then no longer be mounted", m.Volume, m.Peer)
	case m.Complete.IsZero():
		return fmt.Sprintf("use %s with its own last content, because it has no complete copy from %s", m.Volume, m.Peer)
	}
	text := fmt.Sprintf("use the copy of %s from %s (%s ago), without anything that %s has written since", m.Volume,
		console.LocalTime(m.Complete),
		time.Since(m.Complete).Round(time.Second), m.Peer)
	if m.Note != "" {
		text += "; " + m.Note
	}
	return text
}

func mirrorRelease() *cobra.Command {
	c := roleChange{
		call: mirrorapi.Release, selects: func(m statusapi.Mirror) bool { return m.Role == statusapi.MirrorPrimary },
		describe: func(m statusapi.Mirror) string {
			return fmt.Sprintf("release %s, so that %s can promote its copy", m.Volume, m.Peer)
		},
	}
	cmd := &cobra.Command{
		Use: "release VOLUME|--all", Short: "Unmount and unshare volumes, so that the other cluster can promote their copies",
		Long: "Stop the programs that use the volumes first. The command sends the changes, with the mounts and the share that each volume " +
			"had. `holdfast mirror promote` starts them again, in the other cluster or in this one.",
		Example: "  holdfast mirror release --all", RunE: c.run,
	}
	addMirrorSelection(cmd)
	addConfirmationFlags(cmd)
	return cmd
}

func mirrorDemote() *cobra.Command {
	c := roleChange{
		call: mirrorapi.Demote, selects: func(m statusapi.Mirror) bool { return m.Replaced == statusapi.ReplacedHere },
		describe: func(m statusapi.Mirror) string {
			return fmt.Sprintf("take a snapshot of %s, and replace its content by that of the volume at %s", m.Volume, m.Peer)
		},
	}
	cmd := &cobra.Command{
		Use: "demote VOLUME|--all", Short: "Give up this cluster's volume if both clusters have a primary",
		Long: "The volume becomes the standby copy of the other cluster's, and keeps its present content in a snapshot. --all means the " +
			"volumes that a forced promotion has replaced.",
		Example: "  holdfast mirror demote data", RunE: c.run,
	}
	addMirrorSelection(cmd)
	addConfirmationFlags(cmd)
	return cmd
}

func addMirrorSelection(cmd *cobra.Command) {
	cmd.Args, cmd.ValidArgsFunction = cobra.MaximumNArgs(1), console.CompleteFirst(connect.CompleteVolumes)
	cmd.Flags().Bool("all", false, "every volume of the peer to which the command applies")
	cmd.Flags().String("peer", "", "`PEER` for --all, if there are several")
}

// selectMirrors returns the names of the volumes that a command names.
func selectMirrors(cmd *cobra.Command, args []string, selects func(statusapi.Mirror) bool) (names []string, err error) {
	all, _ := cmd.Flags().GetBool("all")
	peer, _ := cmd.Flags().GetString("peer")
	if all == (len(args) > 0) || !all && peer != "" {
		return nil, fault.New(fault.Invalid, "name a volume, or add --all; --peer needs --all")
	}
	if !all {
		return args, nil
	}
	overview, err := connect.CallSupervisor(cmd, mirrorapi.Status, jsonrpc.None{})
	chosen := slices.DeleteFunc(overview.Mirrors, func(m statusapi.Mirror) bool { return !selects(m) || peer != "" && m.Peer != peer })
	for _, m := range chosen {
		if m.Peer != chosen[0].Peer {
			return nil, fault.New(fault.Invalid, "the volumes belong to several peers: add --peer %s or --peer %s", shell.Quote(chosen[0].Peer),
				shell.Quote(m.Peer))
		}
		names = append(names, m.Volume)
	}
	if err == nil && len(names) == 0 {
		err = fault.New(fault.NotFound, "the command applies to no volume: see `%s mirror status`", console.Self(cmd))
	}
	return names, err
}

// run continues after a volume has failed, because the others are needed too.
func (c *roleChange) run(cmd *cobra.Command, args []string) error {
	names, err := selectMirrors(cmd, args, c.selects)
	if err != nil {
		return err
	}
	var previews []mirrorapi.Outcome
	var failures []error
	call := func(request mirrorapi.VolumeRequest) (o mirrorapi.Outcome, ok bool) {
		o, err := connect.StreamSupervisor(cmd, c.call, request)
		if err != nil && len(args) == 0 {
			err = fmt.Errorf("%s: %w", request.Volume, err)
		}
		failures = append(failures, err)
		return o, err == nil
	}
	for _, name := range names {
		request := c.request
		request.Volume, request.DryRun = name, true
		if o, ok := call(request); ok {
			fmt.Fprintln(cmd.ErrOrStderr(), "~", c.describe(o.Mirror))
			printEffects(cmd, o.Changes, o.Conflicts)
			previews = append(previews, o)
		} else if len(args) == 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "! left out:", failures[len(failures)-1])
		}
	}
	if len(previews) == 0 {
		return errors.Join(failures...)
	}
	printEffects(cmd, nil, orderByMountPoint(previews))
	agreed, err := confirmPreview(cmd)
	if err != nil {
		return err
	}
	results := previews
	if agreed {
		results = nil
		for _, preview := range previews {
			request := c.request
			request.Volume, request.Approval = preview.Volume, preview.Approval
			if o, ok := call(request); ok {
				wasShown := func(conflict string) bool { return slices.Contains(preview.Conflicts, conflict) }
				printEffects(cmd, nil, slices.DeleteFunc(slices.Clone(o.Conflicts), wasShown))
				results = append(results, o)
			}
		}
	}
	return errors.Join(append(failures, emitOutcomes(cmd, results, len(args) > 0))...)
}

// orderByMountPoint puts a volume before those that are mounted inside of it, and the copies that are no longer updated last. It returns
// the mount points that several volumes want.
func orderByMountPoint(previews []mirrorapi.Outcome) (conflicts []string) {
	slices.SortStableFunc(previews, func(a, b mirrorapi.Outcome) int {
		return cmp.Or(cmp.Compare(a.Note, b.Note), slices.Compare(a.Paths, b.Paths))
	})
	owners := map[string]string{}
	for _, o := range previews {
		for _, path := range o.Paths {
			if owners[path] = cmp.Or(owners[path], o.Volume); owners[path] != o.Volume {
				conflicts = append(conflicts, fmt.Sprintf("%s is not mounted at %s, because %s is", o.Volume, path, owners[path]))
			}
		}
	}
	return conflicts
}

func printEffects(cmd *cobra.Command, changes, conflicts []string) {
	for _, line := range changes {
		fmt.Fprintln(cmd.ErrOrStderr(), "  +", line)
	}
	for _, line := range conflicts {
		fmt.Fprintln(cmd.ErrOrStderr(), "  !", line)
	}
}

// emitOutcomes prints an object for a named volume, and a list for --all.
func emitOutcomes(cmd *cobra.Command, results []mirrorapi.Outcome, isNamed bool) error {
	var rows []statusapi.Mirror
	for _, o := range results {
		rows = append(rows, o.Mirror)
	}
	defer printMirrorNotes(cmd, rows)
	switch {
	case len(results) == 0:
		return nil
	case isNamed:
		return console.Emit(cmd, results[0], mirrorTable(rows), nil)
	}
	return console.Emit(cmd, results, mirrorTable(rows), nil)
}
