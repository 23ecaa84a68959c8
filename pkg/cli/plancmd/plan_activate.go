package plancmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

const writeHoleRisk = "If the disk went missing with the power cut and still works, reconnect it and repeat the command: then nothing\n" +
	"is lost. A disk that left the array earlier is outdated, and does not help.\n" +
	"Without the disk, md computes its data from parity that may be incomplete. That can damage the files that were being written,\n" +
	"and older files that are stored in the same stripes. No program can tell which files these are.\n"

func planActivate() *cobra.Command {
	var consent console.DestroyConsent
	cmd := &cobra.Command{
		Use: "activate NAME", Short: "Start a storage stack after a boot: arrays, volume and mount",
		Long: "The agent does this automatically, with one exception: a RAID5 or RAID6 that lacks a disk after a power cut may have damaged " +
			"data, and starts only after your confirmation. Its file system is then checked before it is mounted.",
		Example: "  holdfast plan activate media",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := machineOf(cmd)
			if err != nil {
				return err
			}
			last, exists, err := m.Ledger.Last(args[0])
			if err != nil {
				return err
			}
			if !exists {
				return fault.New(fault.NotFound,
					"no plan in %s has created a storage stack named %s: check the name and --data-dir", m.Ledger.Dir, args[0])
			}
			return activate(cmd, m, last, consent)
		},
	}
	cmd.Flags().StringVar(&consent.Token, "token", "", console.TokenUsage)
	console.AddDryRunFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func activate(cmd *cobra.Command, m *runner.Machine, last plan.Plan, consent console.DestroyConsent) error {
	s, err := stack.During(last)
	if err != nil {
		return err
	}
	stripes := console.DestroyTarget{
		What:       "the missing disk's data in the stripes that stack " + s.Name + " was writing",
		PromptText: s.Name, Token: console.TokenOf([]string{s.UUID, string(last.ID)}),
	}
	if console.IsDryRun(cmd) {
		return previewActivation(cmd, m, s, stripes)
	}
	if err = m.BringUp(cmd.Context(), last); !errors.Is(err, md.ErrDirtyDegraded) {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "An array of stack %s cannot start: %v.\n%s", s.Name, md.ErrDirtyDegraded, writeHoleRisk)
	if err := consent.Confirm(cmd, stripes); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "starting stack %s and checking its volume\n", s.Name)
	m.AcceptWriteHole = true
	if err := m.BringUp(cmd.Context(), last); err != nil {
		return err
	}
	next := "compare your files with a backup"
	if s.Volume.OSD != nil {
		next = "let Ceph verify the OSD's data with `holdfast ceph osd deep-scrub ID`"
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "next: replace the missing disk, and %s. A UPS prevents this kind of damage.\n", next)
	return nil
}

func previewActivation(cmd *cobra.Command, m *runner.Machine, s stack.Stack, stripes console.DestroyTarget) error {
	dirty, err := m.DirtyDegraded(cmd.Context(), s)
	if err != nil {
		return err
	}
	changes := []string{"start stack " + s.Name}
	if len(dirty) == 0 {
		return console.EmitDryRun(cmd, "", changes...)
	}
	for _, name := range dirty {
		changes = append(changes, fmt.Sprintf("start array %s, although %v", name, md.ErrDirtyDegraded))
	}
	defer stripes.PrintNextStep(cmd)
	defer fmt.Fprint(cmd.ErrOrStderr(), writeHoleRisk)
	return console.EmitDryRun(cmd, stripes.Token, changes...)
}
