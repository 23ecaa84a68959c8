package diskcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/nas"
)

func disksMount() *cobra.Command {
	var dir string
	var dryRun, wait bool
	cmd := &cobra.Command{
		Use: "mount [NAS]", Short: "Mount the disks of a Synology, QNAP or mdadm NAS read-only, to copy their data",
		Args: cobra.MaximumNArgs(1),
		Long: "The command mounts each volume in its own directory below --at. It reads the disks through read-only devices and replays no " +
			"journal, so nothing on them changes. A disk may be missing if the arrays tolerate that. If a volume cannot be mounted, the command " +
			"mounts the others, explains why, and fails.\n\n" +
			"NAS is the ID or the host name that `holdfast disks list` shows. It is only needed if disks of more than one NAS are attached. " +
			"The mounts last until `holdfast disks umount` or a reboot.",
		Example: "  holdfast disks mount --wait\n  holdfast disks mount --dry-run\n  holdfast disks mount DiskStation --at /mnt/old",
		RunE: func(cmd *cobra.Command, args []string) error {
			m := plancmd.NASMachine(disk.Config{})
			if wait {
				if err := awaitNAS(cmd, m); err != nil {
					return err
				}
			}
			sets, unread, err := plancmd.FindNAS(cmd, m)
			if err != nil {
				return err
			}
			for _, cause := range unread {
				fmt.Fprintf(cmd.ErrOrStderr(), "! %v\n", cause)
			}
			s, err := pickNAS(sets, args)
			if err != nil {
				return err
			}
			return mountNAS(cmd, m, s, dir, dryRun)
		},
	}
	cmd.Flags().StringVar(&dir, "at", "/mnt/nas", "directory below which the volumes are mounted")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show the arrays and volumes")
	cmd.Flags().BoolVar(&wait, "wait", false, "keep the system from starting arrays, and ask for the disks; use it before you attach them")
	cmd.Flags().Bool("yes", false, "do not ask before mounting an array that lacks a disk and was not stopped cleanly")
	cmd.MarkFlagsMutuallyExclusive("wait", "dry-run")
	console.AddOutputFlag(cmd)
	return cmd
}

// awaitNAS leaves the assembly suspended whatever happens, because the disks may be attached.
func awaitNAS(cmd *cobra.Command, m nas.Machine) error {
	if !console.IsInteractive(cmd) {
		return fault.New(fault.Invalid, "--wait asks for the disks, so it needs a terminal")
	}
	if err := m.SuspendAssembly(cmd.Context()); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "The system starts no more arrays until `%s disks umount` or a reboot.\n", console.Self(cmd))
	console.Prompt(cmd, "Attach all disks of the NAS, wait until they have spun up, and press Enter: ")
	return cmp.Or(cmd.Context().Err(), m.AwaitDisks(cmd.Context()))
}

func mountNAS(cmd *cobra.Command, m nas.Machine, s *nas.Set, dir string, dryRun bool) error {
	dir, err := pathid.Abs(dir)
	if err == nil && !dryRun {
		err = confirmDirtyArrays(cmd, m, s)
	}
	if err == nil && !dryRun {
		err = m.Mount(cmd.Context(), s, dir)
	}
	if err != nil {
		return err
	}
	if err := console.Emit(cmd, s, nil, func(out io.Writer) { plancmd.PrintNAS(out, s) }); err != nil {
		return err
	}
	if dryRun {
		fmt.Fprintln(cmd.ErrOrStderr(), "\nThis is a dry run, nothing was mounted.")
		return m.Check(s)
	}
	if slices.Contains(m.Started(), s.ID) {
		fmt.Fprintf(cmd.ErrOrStderr(), "\nafter copying the data: %s disks umount %s\n", console.Self(cmd), shell.Quote(s.ID))
	}
	switch {
	case len(s.Mounts) == 0:
		return fault.New(fault.Precondition, "no volume of the %s was mounted: see the output above for the reason", s)
	case len(s.Mounts) < len(s.Volumes) || slices.ContainsFunc(s.Arrays, func(a *nas.Array) bool { return a.Problem != "" }):
		return fault.New(fault.Precondition, "the %s was only partly mounted: see the output above for the reason", s)
	}
	return nil
}

// confirmDirtyArrays asks before the files of an array with a write hole are mounted, because a copy of them can be wrong without an error.
func confirmDirtyArrays(cmd *cobra.Command, m nas.Machine, s *nas.Set) error {
	i := slices.IndexFunc(s.Arrays, func(a *nas.Array) bool { return a.Warning != "" })
	if yes, _ := cmd.Flags().GetBool("yes"); yes || i < 0 {
		return nil
	}
	if err := m.Check(s); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "array %s: %s. They read without an error.\n"+
		"If the missing disk still works, attach it first. Otherwise %s, and compare the copied files with a backup.\n",
		s.Arrays[i].Name, s.Arrays[i].Warning, console.RepeatWithYes(cmd))
	if console.AgreesToPreview(cmd) {
		return nil
	}
	return console.Unconfirmed(cmd)
}

// pickNAS returns the set of NAS disks that args names, or the only set if args is empty.
func pickNAS(sets []*nas.Set, args []string) (*nas.Set, error) {
	var found []*nas.Set
	var names []string
	for _, s := range sets {
		names = append(names, s.String())
		if len(args) == 0 || args[0] == s.ID || strings.EqualFold(args[0], s.Host) {
			found = append(found, s)
		}
	}
	switch {
	case len(sets) == 0:
		return nil, fault.New(fault.NotFound, "no disks of another NAS were found: attach them, and run the command as root")
	case len(found) == 0:
		return nil, fault.New(fault.NotFound, "there is no NAS %s; found: %s", args[0], strings.Join(names, ", "))
	case len(found) > 1:
		return nil, fault.New(fault.Invalid, "disks of more than one NAS are attached: specify one by its ID: %s", strings.Join(names, ", "))
	}
	return found[0], nil
}

// unmountedNAS is the result of `holdfast disks umount` for one set.
type unmountedNAS struct {
	ID     string   `json:"id"`
	Mounts []string `json:"mounts,omitempty"`
}

func disksUnmount() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "umount [ID]", Short: "Unmount the disks of another NAS", Args: cobra.MaximumNArgs(1),
		Long: "The command undoes `holdfast disks mount`: it unmounts the volumes and removes their read-only devices. " +
			"Without the ID of a NAS, it does so for every NAS.",
		Example: "  holdfast disks umount\n  holdfast disks umount 3f2a9c01",
		RunE: func(cmd *cobra.Command, args []string) error {
			m := plancmd.NASMachine(disk.Config{})
			ids := m.Started()
			if len(args) > 0 && !slices.Contains(ids, args[0]) {
				return fault.New(fault.NotFound, "no NAS with the ID %s is mounted; mounted: %s", args[0], cmp.Or(strings.Join(ids, ", "), "none"))
			} else if len(args) > 0 {
				ids = args
			}
			done, table := []unmountedNAS{}, &console.Table{Header: []string{"ID", "MOUNTS"}}
			for _, id := range ids {
				mounts := m.Mounts(id)
				done, table.Rows = append(done, unmountedNAS{id, mounts}), append(table.Rows, []string{id, console.OrDash(strings.Join(mounts, ","))})
				if dryRun {
					continue
				}
				if err := m.Unmount(cmd.Context(), id); err != nil {
					return err
				}
			}
			if !dryRun && len(m.Started()) == 0 {
				if err := m.ResumeAssembly(cmd.Context()); err != nil {
					return err
				}
			}
			return console.Emit(cmd, done, table, nil)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be unmounted")
	console.AddOutputFlag(cmd)
	return cmd
}
