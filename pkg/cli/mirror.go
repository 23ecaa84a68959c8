//go:build linux

package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func mirrorCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "mirror", Short: "Keep standby copies of volumes in a second cluster, and fail over to them",
		Long: "Run `holdfast mirror invite` in the cluster that can be reached, and `holdfast mirror connect` in the other. " +
			"`holdfast volume protect NAME --mirror PEER` then sends a volume's changes on the schedule of its snapshots.",
	}
	cmd.AddCommand(mirrorInvite(), mirrorConnect(), mirrorStatus(), mirrorRun(), mirrorUnlock(), mirrorPromote(), mirrorDemote(), mirrorSet(),
		mirrorRemove())
	return cmd
}

func mirrorStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Aliases: []string{"list"}, Short: "Show the peers, and the age of each standby copy", Args: cobra.NoArgs,
		Example: "  holdfast mirror status",
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := callSupervisor(cmd, mirrorapi.Status, jsonrpc.None{})
			if err != nil {
				return err
			}
			if err := emit(cmd, all, mirrorTable(all.Mirrors), nil); err != nil {
				return err
			}
			printMirrorNotes(cmd, all.Mirrors)
			for _, p := range all.Peers {
				fmt.Fprintln(cmd.ErrOrStderr(), describePeer(p))
			}
			if len(all.Peers) == 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "this cluster has no peers: see `%s mirror --help`\n", self(cmd))
			}
			return nil
		},
	}
	addOutputFlag(cmd)
	return cmd
}

func mirrorState(m statusapi.Mirror) string {
	switch {
	case m.Diverged:
		return "diverged"
	case m.Error != "":
		return "failed"
	case m.Note != "":
		return "stopped"
	case m.Percent != nil:
		return "transfer at " + strconv.Itoa(*m.Percent) + "%"
	case m.Late:
		return "late"
	case m.Locked:
		return "locked"
	case m.Complete.IsZero():
		return "waiting"
	}
	return "ok"
}

func mirrorTable(list []statusapi.Mirror) *Table {
	t := &Table{Header: []string{"VOLUME", "ROLE", "PEER", "SCHEDULE", "COMPLETE COPY", "STATE", "SNAPSHOT"}}
	for _, m := range list {
		t.Rows = append(t.Rows, []string{m.Volume, m.Role, m.Peer, m.Period, agoOrNever(m.Complete), mirrorState(m), orDash(m.Snapshot)})
	}
	return t
}

func printMirrorNotes(cmd *cobra.Command, list []statusapi.Mirror) {
	for _, m := range list {
		note := func(applies bool, text string) {
			if applies {
				fmt.Fprintf(cmd.ErrOrStderr(), "! %s: %s\n", m.Volume, text)
			}
		}
		note(cmp.Or(m.Error, m.Note) != "", cmp.Or(m.Error, m.Note))
		note(m.Diverged, "it is a primary in both clusters: see `holdfast explain HF-MIRROR-DIVERGED`")
		note(m.Locked, fmt.Sprintf("it needs the other cluster's passphrase: see `%s mirror unlock --help`", self(cmd)))
		note(m.Omitted > 0, fmt.Sprintf("the copy lacks its device files (%d), which Ceph's library cannot create", m.Omitted))
		note(m.Unsent != "", "the snapshot "+m.Unsent+" has its content from before it became the copy; delete that when you no longer need it")
	}
}

func emitMirror(cmd *cobra.Command, m statusapi.Mirror) error {
	defer printMirrorNotes(cmd, []statusapi.Mirror{m})
	return emit(cmd, m, mirrorTable([]statusapi.Mirror{m}), nil)
}

// printMirrors adds the mirrors with the oldest copies to `holdfast status`.
func printMirrors(w io.Writer, s *statusapi.Status) {
	list := slices.SortedStableFunc(slices.Values(s.Mirrors), func(a, b statusapi.Mirror) int { return a.Complete.Compare(b.Complete) })
	label := "mirrors:"
	for _, m := range list[:min(len(list), maxProtectedLines)] {
		direction := map[bool]string{true: "to", false: "from"}[m.Role == statusapi.MirrorPrimary]
		fmt.Fprintf(w, "%-9s %s %s %s: %s; complete copy %s\n", label, m.Volume, direction, m.Peer, mirrorState(m), agoOrNever(m.Complete))
		label = ""
	}
	if more := len(list) - maxProtectedLines; more > 0 {
		fmt.Fprintf(w, "          and %d with newer copies: see `holdfast mirror status`\n", more)
	}
}

// protectWithMirror carries out the flag --mirror of `volume protect`, and shows the volume's mirror.
func protectWithMirror(cmd *cobra.Command, request mirrorapi.VolumeRequest) error {
	rows, err := callSupervisor(cmd, mirrorapi.Protect, request)
	if err != nil {
		return err
	}
	for _, m := range rows {
		fmt.Fprintf(cmd.ErrOrStderr(), "mirror: %s, with peer %s; see `%s mirror status`\n", m.Role, m.Peer, self(cmd))
	}
	if request.Peer == mirrorapi.NoPeer {
		fmt.Fprintln(cmd.ErrOrStderr(), "mirror: none; a copy in the other cluster stays until it is deleted there")
	}
	return nil
}

func mirrorRun() *cobra.Command {
	cmd := &cobra.Command{
		Use: "run VOLUME", Short: "Send a volume's changes now", Args: cobra.ExactArgs(1), ValidArgsFunction: completeFirst(completeVolumes),
		Example: "  holdfast mirror run data",
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := streamSupervisor(cmd, mirrorapi.Run, mirrorapi.VolumeRequest{Volume: args[0]})
			if err != nil {
				return err
			}
			return emitMirror(cmd, m)
		},
	}
	addOutputFlag(cmd)
	return cmd
}

func mirrorUnlock() *cobra.Command {
	var keys, passphraseFile string
	cmd := &cobra.Command{
		Use: "unlock VOLUME", Short: "Make the copy of an encrypted volume usable in this cluster", Args: cobra.ExactArgs(1),
		Long: "An encrypted volume is mirrored as ciphertext. This command tests the other cluster's passphrase, and stores the volume's key " +
			"under this cluster's. It is needed once for each volume. Without a flag, it asks for the passphrase.",
		Example: "  holdfast mirror unlock data --keys /root/office.keys", ValidArgsFunction: completeFirst(completeVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			passphrases, err := readPeerPassphrases(cmd, keys, passphraseFile)
			if err != nil {
				return err
			}
			m, err := callSupervisor(cmd, mirrorapi.Unlock, mirrorapi.UnlockRequest{Volume: args[0], Passphrases: passphrases})
			if err != nil {
				return err
			}
			return emitMirror(cmd, m)
		},
	}
	cmd.Flags().StringVar(&keys, "keys", "", "`FILE` that 'holdfast keys export' has written in the other cluster")
	cmd.Flags().StringVar(&passphraseFile, "passphrase-file", "-", "`FILE` with the other cluster's passphrase; - is standard input")
	cmd.MarkFlagsMutuallyExclusive("keys", "passphrase-file")
	addOutputFlag(cmd)
	return cmd
}

func readPeerPassphrases(cmd *cobra.Command, keys, passphraseFile string) ([][]byte, error) {
	if keys == "" {
		passphrase, err := readSecret(cmd, "passphrase", passphraseFile)
		// Earlier versions made a file's byte order mark a part of the passphrase.
		return [][]byte{[]byte(passphrase.Reveal()), []byte(userfile.ByteOrderMark + passphrase.Reveal())}, err
	}
	file, err := os.Open(keys)
	if err != nil {
		return nil, fmt.Errorf("--keys: %w", err)
	}
	defer file.Close()
	export, err := keyexport.Parse(file)
	return [][]byte{export.Passphrase, export.OldPassphrase}, err
}

func mirrorPromote() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "promote VOLUME", Short: "Use a standby copy in this cluster, and mirror it back", Args: cobra.ExactArgs(1),
		Long: "The volume must be unmounted in the other cluster, which sends its last changes and then has the copy. Nothing is lost.\n\n" +
			"With --force, the other cluster is not contacted, and the volume has the content of its newest complete copy. When that cluster " +
			"returns, it keeps its later writes in a snapshot.",
		Example: "  holdfast mirror promote data\n  holdfast mirror promote data --force", ValidArgsFunction: completeFirst(completeVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := mirrorapi.VolumeRequest{Volume: args[0], Force: force}
			return changeRole(cmd, mirrorapi.Promote, request, func(m statusapi.Mirror) string {
				if m.Role == statusapi.MirrorPrimary && m.Diverged {
					return fmt.Sprintf("keep %s in this cluster, and make the volume at %s its copy once that is unmounted", m.Volume, m.Peer)
				}
				if force && m.Complete.IsZero() {
					return fmt.Sprintf("use %s with its own last content, because it has no complete copy from %s", m.Volume, m.Peer)
				}
				if force {
					printMirrorNotes(cmd, []statusapi.Mirror{{Volume: m.Volume, Note: m.Note}})
					return fmt.Sprintf("use the copy of %s from %s (%s ago), without anything that %s has written since", m.Volume,
						localTime(m.Complete), time.Since(m.Complete).Round(time.Second), m.Peer)
				}
				return fmt.Sprintf("get the last changes of %s from %s, where it can then no longer be mounted", m.Volume, m.Peer)
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "do not contact the other cluster, because it is lost")
	addConfirmationFlags(cmd)
	return cmd
}

func mirrorDemote() *cobra.Command {
	cmd := &cobra.Command{
		Use: "demote VOLUME", Short: "Give up this cluster's volume if both clusters have a primary", Args: cobra.ExactArgs(1),
		Long:    "The volume becomes the standby copy of the other cluster's, and keeps its present content in a snapshot.",
		Example: "  holdfast mirror demote data", ValidArgsFunction: completeFirst(completeVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeRole(cmd, mirrorapi.Demote, mirrorapi.VolumeRequest{Volume: args[0]}, func(m statusapi.Mirror) string {
				return fmt.Sprintf("take a snapshot of %s, and replace its content by that of the volume at %s", m.Volume, m.Peer)
			})
		},
	}
	addConfirmationFlags(cmd)
	return cmd
}

func addConfirmationFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("yes", false, "do not ask for a confirmation")
	cmd.Flags().Bool("dry-run", false, "only show what would be done")
	addOutputFlag(cmd)
}

// confirmPreview reports whether a command may continue after it has shown its change.
func confirmPreview(cmd *cobra.Command) (bool, error) {
	if isDryRun(cmd) {
		fmt.Fprintln(cmd.ErrOrStderr(), "dry run: nothing was changed")
		return false, nil
	}
	if yes, _ := cmd.Flags().GetBool("yes"); yes || agreesToPreview(cmd) {
		return true, nil
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "nothing was done; next:", repeatWithYes(cmd))
	return false, unconfirmed(cmd)
}

func changeRole(
	cmd *cobra.Command, call jsonrpc.Stream[mirrorapi.VolumeRequest, statusapi.Mirror], request mirrorapi.VolumeRequest,
	describe func(statusapi.Mirror) string,
) error {
	preview := request
	preview.DryRun = true
	m, err := streamSupervisor(cmd, call, preview)
	if err != nil {
		return err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "~", describe(m))
	agreed, err := confirmPreview(cmd)
	if agreed {
		m, err = streamSupervisor(cmd, call, request)
	}
	if err != nil {
		return err
	}
	err = emitMirror(cmd, m)
	if agreed && m.Role == statusapi.MirrorPrimary {
		fmt.Fprintf(cmd.ErrOrStderr(), "next: %s volume mount %s PATH\n      %[1]s volume protect %[2]s # this cluster's own schedules\n",
			self(cmd), shell.Quote(m.Volume))
		if m.Type == backup.TypeCephFS {
			fmt.Fprintf(cmd.ErrOrStderr(), "      %s share add %s --smb --write USER\n", self(cmd), shell.Quote(m.Volume))
		}
	}
	return err
}
