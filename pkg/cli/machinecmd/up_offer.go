package machinecmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// offerDisks prompts a user on a terminal for the disks of a new cluster and for their encryption, unless flags specify them. It stores
// the choices in the flags.
func offerDisks(cmd *cobra.Command, dir string) error {
	if _, err := config.ReadIdentity(dir); !errors.Is(err, fault.NotFound) || !console.IsInteractive(cmd) {
		return nil //nolint:nilerr // the start reports an unreadable directory
	}
	if !slices.ContainsFunc([]string{"disk", "osds", "osd-size"}, cmd.Flags().Changed) {
		if err := chooseDisks(cmd); err != nil {
			return err
		}
	}
	hasAgent, _ := cmd.Flags().GetBool("agent")
	if !cmd.Flags().Changed("disk") || cmd.Flags().Changed("encrypt") || !hasAgent {
		return nil
	}
	encrypt, err := askForEncryption(cmd)
	if err != nil || !encrypt {
		return err
	}
	return cmd.Flags().Set("encrypt", "true")
}

// askForEncryption has no default, because neither choice can be changed later.
func askForEncryption(cmd *cobra.Command) (bool, error) {
	fmt.Fprintln(cmd.ErrOrStderr(), "Encryption protects the data on a disk that is sold, returned or stolen without the machine, "+
		"and cannot be added later. The keys are on this machine's system disk: "+
		"without `holdfast keys export`, all data is lost with that disk.")
	switch strings.ToLower(console.Prompt(cmd, "Encrypt the disks? [y/n] ")) {
	case "y", "yes":
		return true, nil
	case "n", "no":
		return false, nil
	}
	return false, cmp.Or(cmd.Context().Err(),
		fault.New(fault.Precondition, "no cluster was created: type y or n, or add --encrypt or --encrypt=false"))
}

func chooseDisks(cmd *cobra.Command) error {
	inventory, err := disk.NewScanner(disk.Config{}).Scan(cmd.Context())
	if err != nil {
		return fmt.Errorf("look for blank disks (--disk or --osds skips that): %w", err)
	}
	chosen, err := askForDisks(cmd, slices.DeleteFunc(inventory.Disks, func(d storage.Disk) bool { return !d.Free() || len(d.ByID) == 0 }))
	for _, d := range chosen {
		err = errors.Join(err, cmd.Flags().Set("disk", string(d.ID)))
	}
	return err
}

// askForDisks returns the blank disks that the user has chosen, or none for a trial. No answer is the default for either.
func askForDisks(cmd *cobra.Command, blank []storage.Disk) (chosen []storage.Disk, _ error) {
	const trial = "A trial cluster keeps its data in files on this machine's system disk, and is lost with that disk."
	w := cmd.ErrOrStderr()
	refused := fault.New(fault.Precondition, "no cluster was created: repeat the command, or name blank disks with --disk. "+
		"`%s disks list` shows why a disk is not free", console.Self(cmd))
	if len(blank) == 0 {
		fmt.Fprintln(w, "No blank disk is connected.", trial)
		if !console.AskYes(cmd, "Create a trial cluster?") {
			return nil, refused
		}
		return nil, nil
	}
	table := console.Table{Header: []string{"NUMBER", "SIZE", "MODEL", "ID"}}
	for i, d := range blank {
		table.Rows = append(table.Rows, []string{strconv.Itoa(i + 1), d.Size.Decimal(), console.OrDash(d.Model), string(d.ID)})
	}
	fmt.Fprintln(w, "These disks are blank. Holdfast uses each chosen disk whole, and keeps a copy of the data on up to three of them.")
	if err := table.Print(w, ""); err != nil {
		return nil, err
	}
	fmt.Fprintln(w, trial)
	answer := strings.ToLower(console.Prompt(cmd, `Type the numbers of the disks to use, "all" or "trial": `))
	switch answer {
	case "trial":
		return nil, nil
	case "all":
		return blank, nil
	}
	for word := range strings.FieldsSeq(strings.ReplaceAll(answer, ",", " ")) {
		n, err := strconv.Atoi(word)
		if err != nil || n < 1 || n > len(blank) || slices.ContainsFunc(chosen, func(d storage.Disk) bool { return d.ID == blank[n-1].ID }) {
			return nil, fmt.Errorf("%q is not the number of another disk; %w", word, refused)
		}
		chosen = append(chosen, blank[n-1])
	}
	if len(chosen) == 0 {
		return nil, refused
	}
	return chosen, nil
}
