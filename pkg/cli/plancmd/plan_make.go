package plancmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// savePlan writes a plan to --out or proposes it to the agent, and prints it.
func savePlan(cmd *cobra.Command, p plan.Plan, out string) error {
	data, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return fmt.Errorf("encode plan: %w", err)
	}
	quotedNext := shell.Join("plan", "run", out)
	if out != "" {
		err = os.WriteFile(out, append(data, '\n'), 0o600)
	} else {
		quotedNext, err = proposeToAgent(cmd, p)
	}
	if err != nil {
		return fmt.Errorf("store the plan: %w", err)
	}
	err = console.Emit(cmd, p, nil, func(w io.Writer) { printPlan(w, p) })
	warnOfSMR(cmd, p)
	if err == nil && quotedNext != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "\nnext: %s %s\n", console.Self(cmd), quotedNext)
	}
	return err
}

// proposeToAgent proposes a plan to the agent, if one is running, and returns the next command.
func proposeToAgent(cmd *cobra.Command, p plan.Plan) (next string, err error) {
	k, err := planManagerOf(cmd)
	if err != nil || !k.agent {
		return "", err
	}
	if _, err := k.Propose(cmd.Context(), p); err != nil {
		return "", err
	}
	return shell.Join("plan", "approve", string(p.ID)), nil
}

// resolveDisks resolves disk names on this machine with the given lookup function.
func resolveDisks(
	cmd *cobra.Command, disks *runner.Disks, look func(context.Context, string) (storage.Disk, error), names []string,
) ([]layout.Disk, error) {
	var list []layout.Disk
	for _, name := range names {
		d, err := look(cmd.Context(), name)
		if errors.Is(err, fault.NotFound) {
			return nil, fault.New(fault.NotFound, "disk %s was not found on this machine; available disks: %s", name, availableDisksText(cmd, disks))
		}
		if err != nil {
			return nil, err
		}
		list = append(list, layout.Disk{ID: string(d.ID), Size: d.Size})
	}
	return list, nil
}

// availableDisksText lists this machine's disks, for error messages.
func availableDisksText(cmd *cobra.Command, disks *runner.Disks) string {
	list, err := disks.List(cmd.Context())
	var names []string
	for _, d := range list {
		if d.ID != "" {
			names = append(names, fmt.Sprintf("%s (/dev/%s, %s)", d.ID, d.Name, d.Size.Decimal()))
		}
	}
	if err != nil || len(names) == 0 {
		return "none with a serial number or WWN"
	}
	return strings.Join(names, ", ")
}

func planNew() *cobra.Command {
	var disks []string
	var reserve, rate, out string
	var p layout.Policy
	var v stack.Volume
	var o stack.OSD
	var withOSD bool
	cmd := &cobra.Command{
		Use: "new NAME --disk SERIAL,...", Short: "Plan a storage stack (partitions, md, LVM, file system) on free disks",
		Args: cobra.ExactArgs(1),
		Long: "The stack's volume contains a file system or, with --osd, an OSD of the cluster in --data-dir. The agent starts the OSD after a " +
			"boot, and the OSD grows with the stack.\n" +
			"\nThe command only creates the plan. `holdfast plan approve` or `holdfast plan run` executes it.",
		Example: "  holdfast plan new media --disk WD-1234,WD-5678 --mount /srv/media --out media.json\n" +
			"  holdfast plan new bulk --disk WD-1234,WD-5678 --osd",
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := machineOf(cmd)
			if err != nil {
				return err
			}
			if _, present, err := m.Ledger.Stack(args[0]); err != nil || present {
				return errors.Join(err, rejectExistingStack(present, args[0]))
			}
			if err := m.Ledger.CheckMount(v.MountPoint, args[0]); err != nil {
				return err
			}
			if p.Reserve, err = console.ParseBytes(reserve); err != nil {
				return fmt.Errorf("--reserve: %w", err)
			}
			perSecond, err := console.ParseRate(rate)
			if err != nil {
				return fmt.Errorf("--rate: %w", err)
			}
			known := runner.NewDisks(connect.DiskConfig(cmd))
			list, err := resolveDisks(cmd, known, known.Untaken, disks)
			if err != nil {
				return err
			}
			_, created, err := stack.New(args[0], runner.FreshUUID(), list, p, v, perSecond)
			if err != nil {
				return err
			}
			return savePlan(cmd, created, out)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&disks, "disk", nil,
		"disks, separated by commas: serial numbers, WWNs, IDs of \"holdfast disks list\" or names in /dev/disk/by-id")
	f.IntVar(&p.Tolerance, "tolerance", 1, "number of disk failures to tolerate: 1 or 2")
	f.BoolVar(&p.ThreeWayMirror, "three-way-mirror", false,
		"with --tolerance 2, use a three-way mirror where only three disks have space left (RAID6 needs four)")
	f.IntVar(&p.Bays, "bays", 0, "number of drive bays in the machine (0: unlimited)")
	f.StringVar(&reserve, "reserve", layout.DefaultReserve.String(),
		"space to leave unused on each disk, for the partition table, metadata and small differences in size")
	f.StringVar(&v.FileSystem, "fs", "ext4", "file system: ext4 or xfs; none creates only the logical volume")
	f.StringVar(&v.MountPoint, "mount", "", "directory where the file system is mounted")
	f.BoolVar(&withOSD, "osd", false, "create an OSD instead of a file system")
	f.StringVar(&o.Class, "class", "", "with --osd: device class of the OSD (default: chosen by Ceph)")
	f.Bool("encrypt", false, "stacks cannot be encrypted; on a machine with encrypted OSDs, --osd needs --encrypt=false")
	cmd.MarkFlagsMutuallyExclusive("osd", "fs")
	cmd.MarkFlagsMutuallyExclusive("osd", "mount")
	addPlanFlags(cmd, &rate, &out)
	_ = cmd.MarkFlagRequired("disk")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch encrypt, _ := cmd.Flags().GetBool("encrypt"); {
		case encrypt:
			return fault.New(fault.Unsupported, "stacks cannot be encrypted: `%s osd prepare --encrypt` encrypts a single disk", console.Self(cmd))
		case withOSD:
			v.FileSystem, v.OSD = "", &o
			return checkStackOSD(cmd)
		case o.Class != "":
			return errors.New("--class needs --osd")
		case v.FileSystem == "none":
			v.FileSystem = ""
		}
		if v.FileSystem != "" && v.MountPoint == "" {
			return errors.New(
				"--mount is required, because a file system can only grow while it is mounted; for a volume without a file system, use --fs none")
		}
		return nil
	}
	return cmd
}

// checkStackOSD refuses an OSD that has no cluster to join, or that would get unencrypted copies of the data on encrypted OSDs.
func checkStackOSD(cmd *cobra.Command) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	fsid := connect.FSIDIn(dir)
	if fsid == "" {
		return fault.New(fault.NotFound, "there is no cluster in %s for the OSD: `holdfast up` creates one", dir)
	}
	if DeclinesEncryption(cmd) {
		return nil
	}
	inventory, err := disk.NewScanner(connect.DiskConfig(cmd)).Scan(cmd.Context())
	for _, d := range inventory.Disks {
		if label := disk.OSDLabel(d); label != nil && label.Encrypted && label.FSID == fsid {
			return fault.New(fault.Precondition, "the OSD on disk %s is encrypted, and a stack would store copies of its data unencrypted: "+
				"use `%s osd prepare` for each disk, or add --encrypt=false", d.ID, console.Self(cmd))
		}
	}
	return err
}

func rejectExistingStack(present bool, name string) error {
	if !present {
		return nil
	}
	return fault.New(fault.Exists, "storage stack %s already exists: use `holdfast plan grow %s` to grow it", name, shell.Quote(name))
}

func addPlanFlags(cmd *cobra.Command, rate, out *string) {
	cmd.Flags().StringVar(rate, "rate", "150MB/s", "expected RAID resync speed, for the time estimate")
	cmd.Flags().StringVar(out, "out", "", "write the plan to this file, for \"holdfast plan run\"")
	console.AddOutputFlag(cmd)
}

func planGrow() *cobra.Command {
	var step, rate, out string
	cmd := &cobra.Command{
		Use: "grow NAME --step STEP", Short: "Plan to add disks to a stack, replace a disk, or use the new space of an enlarged disk",
		Args: cobra.ExactArgs(1),
		Long: "STEP is one of:\n\n  add:SERIAL,...      add disks; several disks in one step need one reshape per slice\n" +
			"  replace:OLD=SERIAL  replace a disk by one that is large enough for its slices;\n" +
			"                      for a dead disk, the end of its ID is enough\n" +
			"  grow:SERIAL         use the new space of a virtual disk that has grown\n\n" +
			"The command only creates the plan. `holdfast plan approve` or `holdfast plan run` executes it.",
		Example: "  holdfast plan grow media --step add:WD-1111,WD-2222 --out grow.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := machineOf(cmd)
			if err != nil {
				return err
			}
			s, exists, err := m.Ledger.Stack(args[0])
			if err != nil {
				return err
			}
			if !exists {
				return fault.New(fault.NotFound,
					"no plan in %s has created a storage stack named %s: check the name and --data-dir", m.Ledger.Dir, args[0])
			}
			perSecond, err := console.ParseRate(rate)
			if err != nil {
				return fmt.Errorf("--rate: %w", err)
			}
			change, err := parseStackChange(cmd, s, step)
			if err != nil {
				return fmt.Errorf("--step %q: %w", step, err)
			}
			change.Degraded = m.Degraded(s)
			_, created, err := s.Grow(change, perSecond)
			if err != nil {
				return err
			}
			if err := m.Fits(cmd.Context(), created); err != nil {
				return fmt.Errorf("--step %q: %w", step, err)
			}
			return savePlan(cmd, created, out)
		},
	}
	cmd.Flags().StringVar(&step, "step", "", "change to the stack: add:SERIAL,..., replace:OLD=SERIAL or grow:SERIAL")
	_ = cmd.MarkFlagRequired("step")
	addPlanFlags(cmd, &rate, &out)
	return cmd
}

// newDiskLookup returns a function that looks up the disks to add to a stack. The function also accepts disks that are already in the
// stack. The layout rejects those later, with an error that does not suggest wiping them.
func newDiskLookup(disks *runner.Disks, s stack.Stack) func(context.Context, string) (storage.Disk, error) {
	return func(ctx context.Context, name string) (storage.Disk, error) {
		d, err := disks.Named(ctx, name)
		if err != nil || slices.ContainsFunc(s.Layout.Disks, func(own layout.Disk) bool { return own.ID == string(d.ID) }) {
			return d, err
		}
		return disks.Untaken(ctx, name)
	}
}

// parseStackChange parses a step for a stack of real disks.
func parseStackChange(cmd *cobra.Command, s stack.Stack, text string) (layout.Change, error) {
	c := layout.Change{Connected: true} // the new disk is attached, because only attached disks can be looked up
	kind, list, ok := strings.Cut(text, ":")
	if !ok || list == "" {
		return c, errors.New("want add:SERIAL,..., replace:SERIAL=SERIAL or grow:SERIAL")
	}
	known := runner.NewDisks(connect.DiskConfig(cmd))
	look := newDiskLookup(known, s)
	if kind == layout.StepGrow {
		look = known.Named
	}
	for item := range strings.SplitSeq(list, ",") {
		old, fresh, pair := strings.Cut(item, "=")
		if pair != (kind == layout.StepReplace) {
			return c, fmt.Errorf("invalid step %q: SERIAL=SERIAL is required for replace; add and grow take a single SERIAL for each disk", item)
		}
		if !pair {
			fresh = item
		}
		disks, err := resolveDisks(cmd, known, look, []string{fresh})
		if err != nil {
			return c, err
		}
		switch kind {
		case layout.StepAdd:
			c.Add = append(c.Add, disks[0])
		case layout.StepReplace:
			if old, err = findReplacedDisk(cmd.Context(), known, s, old); err != nil {
				return c, err
			}
			c.Replace = append(c.Replace, layout.Replacement{Old: old, New: disks[0]})
		case layout.StepGrow:
			c.Grown = append(c.Grown, disks[0])
		default:
			return c, fmt.Errorf("the step type %q is not one of add, replace, grow", kind)
		}
	}
	return c, nil
}

// DeclinesEncryption reports whether the user has passed --encrypt=false.
func DeclinesEncryption(cmd *cobra.Command) bool {
	encrypt, _ := cmd.Flags().GetBool("encrypt") // the command may lack the flag
	return cmd.Flags().Changed("encrypt") && !encrypt
}
