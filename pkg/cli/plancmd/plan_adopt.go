package plancmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// strayRow is the output row for a stack that can be adopted.
type strayRow struct {
	Name     string        `json:"name"`
	UUID     string        `json:"uuid"`
	Machine  string        `json:"machine"` // the machine that last had the stack
	Capacity storage.Bytes `json:"capacity_bytes"`
	Disks    []plan.DiskID `json:"disks"`             // the attached disks, by their IDs on this machine
	Missing  []string      `json:"missing,omitempty"` // the missing disks, by their IDs on the old machine
	Plan     plan.ID       `json:"plan,omitempty"`    // the plan that was in progress
	Problem  string        `json:"problem,omitempty"`
}

func strayRowOf(s runner.Stray) strayRow {
	r := strayRow{
		Name: s.Name(), UUID: s.UUID(), Machine: s.Machine, Capacity: s.Stack.Capacity(), Missing: s.Stack.Lacks(s.Here), Problem: s.Torn,
	}
	for _, id := range s.Here {
		r.Disks = append(r.Disks, id)
	}
	slices.Sort(r.Disks)
	if s.Plan != nil {
		r.Plan = s.Plan.ID
	}
	return r
}

// adoptOptions are the flags of `holdfast plan adopt`.
type adoptOptions struct {
	as, mount string
	yes       bool
}

func planAdopt() *cobra.Command {
	var o adoptOptions
	cmd := &cobra.Command{
		Use: "adopt [NAME|UUID]", Short: "Import a storage stack from its disks after its machine died or its plans were lost",
		Args: cobra.MaximumNArgs(1),
		Long: "Each storage stack keeps its metadata on its own disks. Without arguments, the command lists the stacks on this machine's disks " +
			"that are unknown in --data-dir. With NAME it shows what it would do. Once confirmed, it starts the stack's arrays, its volume " +
			"and its mount, and destroys nothing. Afterwards `holdfast plan activate` and `holdfast plan grow` work as on the machine that " +
			"created the stack.\n\nIf a stack of this name already exists on this machine, use --as to rename the adopted stack.",
		Example: "  holdfast plan adopt\n  holdfast plan adopt media --yes\n" +
			"  holdfast plan adopt media --as oldmedia --mount /srv/oldmedia --yes",
		RunE: o.run,
	}
	cmd.Flags().StringVar(&o.as, "as", "", "name for the stack on this machine (default: its current name)")
	cmd.Flags().StringVar(&o.mount, "mount", "", "mount point for the stack's file system (default: its previous mount point)")
	cmd.Flags().BoolVar(&o.yes, "yes", false, console.YesUsage)
	console.AddDryRunFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func (o *adoptOptions) run(cmd *cobra.Command, args []string) error {
	k, err := planManagerOf(cmd)
	if err != nil {
		return err
	}
	list, unread, err := k.machine.Strays(cmd.Context(), runner.NewDisks(connect.DiskConfig(cmd)))
	if err != nil {
		return err
	}
	for _, cause := range unread {
		fmt.Fprintf(cmd.ErrOrStderr(), "! %v\n", cause)
	}
	if len(args) == 0 && (!o.yes || len(list) == 0) {
		return errors.Join(listStrays(cmd, list), announceUnadoptable(cmd))
	}
	s, err := pickStray(list, args)
	if errors.Is(err, fault.NotFound) {
		return errors.Join(err, announceUnadoptable(cmd))
	}
	if err != nil {
		return err
	}
	p, err := o.plan(s, k.machine.Ledger)
	if err != nil {
		return err
	}
	if err := console.Emit(cmd, p, nil, func(out io.Writer) { printPlan(out, p) }); err != nil {
		return err
	}
	if console.IsDryRun(cmd) || !o.yes && !console.AgreesToPreview(cmd) {
		fmt.Fprintln(cmd.ErrOrStderr(), "\nnothing was done; next:", console.RepeatWithYes(cmd))
		return console.Unconfirmed(cmd)
	}
	return k.run(cmd, p, false, p.Token(), runner.Limits{})
}

// announceUnadoptable describes the disks of another NAS, which a user may expect to adopt.
func announceUnadoptable(cmd *cobra.Command) error {
	sets, _, err := FindNAS(cmd, NASMachine(connect.DiskConfig(cmd))) // unreadable disks were already reported by the search for stacks
	if len(sets) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "\nDisks of another NAS cannot be adopted, but their data can be copied:")
		AnnounceNAS(cmd, sets)
	}
	return err
}

func listStrays(cmd *cobra.Command, list []runner.Stray) error {
	rows := []strayRow{}
	table := &console.Table{Header: []string{"NAME", "UUID", "MACHINE", "CAPACITY", "DISKS", "MISSING", "STATE"}}
	for _, s := range list {
		r := strayRowOf(s)
		state := "can be adopted"
		switch {
		case r.Problem != "":
			state = "! " + r.Problem
		case s.Stack.UUID == "":
			state = "! its creation was not finished"
		case r.Plan != "":
			state = "can be adopted; has the unfinished plan " + string(r.Plan)
		}
		rows = append(rows, r)
		table.Rows = append(table.Rows, []string{
			r.Name, r.UUID, r.Machine, r.Capacity.String(), fmt.Sprint(len(r.Disks)), console.OrDash(strings.Join(r.Missing, ",")), state,
		})
	}
	if err := console.Emit(cmd, rows, table, nil); err != nil {
		return err
	}
	if len(list) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "This machine's disks have no storage stack (RAID with LVM) that Holdfast can adopt.")
		return nil
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "\nnothing was done; next: %s plan adopt NAME\n", console.Self(cmd))
	return nil
}

// pickStray returns the stack that args names, or the only stack if args is empty.
func pickStray(list []runner.Stray, args []string) (runner.Stray, error) {
	var found []runner.Stray
	var names []string
	for _, s := range list {
		names = append(names, fmt.Sprintf("%s (%s, from machine %s)", s.Name(), s.UUID(), s.Machine))
		if len(args) == 0 || args[0] == s.Name() || args[0] == s.UUID() {
			found = append(found, s)
		}
	}
	switch {
	case len(list) == 0:
		return runner.Stray{}, fault.New(fault.NotFound, "no storage stacks to adopt were found on this machine's disks")
	case len(found) == 0:
		return runner.Stray{}, fault.New(fault.NotFound, "there is no storage stack %s to adopt; found: %s", args[0], strings.Join(names, ", "))
	case len(found) > 1:
		return runner.Stray{}, fault.New(fault.Invalid, "several storage stacks match: specify one by its UUID: %s", strings.Join(names, ", "))
	case found[0].Torn != "":
		return runner.Stray{}, fault.New(fault.Precondition, "storage stack %s: %s", found[0].Name(), found[0].Torn)
	}
	return found[0], nil
}

// plan creates the adoption plan. It rejects a name or mount point that is in use.
func (o *adoptOptions) plan(s runner.Stray, records ledger.Ledger) (plan.Plan, error) {
	p, err := s.Adopt(stack.Adoption{Name: o.as, MountPoint: o.mount, Disks: s.Here})
	if err != nil {
		return p, err
	}
	after, err := stack.Parse(p.State)
	if err != nil {
		return p, err
	}
	stacks, err := records.LastOfAll()
	if err != nil {
		return p, err
	}
	if _, exists := stacks[after.Name]; exists {
		return p, fault.New(fault.Exists,
			"storage stack %s already exists on this machine: use --as to give the adopted stack another name", after.Name)
	}
	mount := after.Volume.MountPoint
	if mount == "" {
		return p, nil
	}
	for name, last := range stacks {
		other, err := stack.Parse(last.State)
		if err != nil {
			return p, err
		}
		if other.Volume.MountPoint == mount {
			return p, fault.New(fault.Exists, "storage stack %s is mounted at %s: choose another directory with --mount", name, mount)
		}
	}
	if _, err := filesystem.MountedFrom(lvm.Path(after.Volume.Group, after.Volume.Name), mount); err != nil {
		return p, fault.New(fault.Exists, "another file system is mounted at %s: choose another directory with --mount: %w", mount, err)
	}
	return p, records.CheckMount(mount, after.Name)
}
