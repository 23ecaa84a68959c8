package plancmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/nas"
)

// NASMachine returns the machine on which the disks of a NAS are searched.
func NASMachine(cfg disk.Config) nas.Machine {
	return nas.Machine{Root: cmp.Or(cfg.Root, "/"), Scanner: disk.NewScanner(cfg), Run: command.System{}}
}

// FindNAS returns the sets of NAS disks on the machine, and an error for each disk that it could not read.
func FindNAS(cmd *cobra.Command, m nas.Machine) (sets []*nas.Set, unread []error, err error) {
	disks, err := m.Scanner.Identify(cmd.Context())
	if err != nil {
		return nil, nil, fmt.Errorf("scan the disks: %w", err)
	}
	sets, unread = m.Find(cmd.Context(), disks)
	return sets, unread, nil
}

// PrintNAS prints the arrays and volumes of a NAS that contain user data.
func PrintNAS(out io.Writer, s *nas.Set) {
	fmt.Fprintf(out, "%s on %s\n", s, strings.Join(s.Disks, ", "))
	note := func(text string) {
		if text != "" {
			fmt.Fprintf(out, "    ! %s\n", text)
		}
	}
	for _, a := range s.Arrays {
		if a.System {
			continue
		}
		fmt.Fprintf(out, "  array %s: %s, %s, %d of %d disks\n", a.Name, a.Level, a.Size.Decimal(), a.Present, a.Slots)
		if len(a.Outdated) > 0 {
			note("outdated and not used: " + strings.Join(a.Outdated, ", "))
		}
		note(a.Warning)
		note(a.Problem)
	}
	for _, v := range s.Volumes {
		fmt.Fprintf(out, "  volume %s: %s, %s", v.Name, v.Size.Decimal(), cmp.Or(v.FileSystem, "content unknown"))
		if v.Label != "" {
			fmt.Fprintf(out, " %q", v.Label)
		}
		if v.Used > 0 {
			fmt.Fprintf(out, " with %s of data", v.Used.Decimal())
		}
		if v.Mount != "" {
			fmt.Fprintf(out, ", mounted read-only at %s", v.Mount)
		} else if v.Device != "" {
			fmt.Fprintf(out, ", read-only device %s", v.Device)
		}
		fmt.Fprintln(out)
		note(v.Problem)
	}
}

// AnnounceNAS prints the sets of NAS disks and the next step to stderr.
func AnnounceNAS(cmd *cobra.Command, sets []*nas.Set) {
	out := cmd.ErrOrStderr()
	for _, s := range sets {
		fmt.Fprintln(out)
		PrintNAS(out, s)
		if len(s.Mounts) > 0 {
			fmt.Fprintf(out, "  mounted at %s\n", strings.Join(s.Mounts, ", "))
		} else {
			fmt.Fprintf(out, "  to copy its data: %s disks mount %s\n", console.Self(cmd), shell.Quote(s.ID))
		}
	}
}
