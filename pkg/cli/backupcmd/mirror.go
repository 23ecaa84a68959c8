package backupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// MirrorCommand returns `holdfast mirror`.
func MirrorCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "mirror", Short: "Keep standby copies of volumes in a second cluster, and fail over to them",
		Long: "Run `holdfast mirror invite` in the cluster that can be reached, and `holdfast mirror connect` in the other. " +
			"`holdfast volume protect NAME --mirror PEER` then sends a volume's changes on the schedule of its snapshots.",
	}
	cmd.AddCommand(mirrorInvite(), mirrorConnect(), mirrorStatus(), mirrorRun(), mirrorUnlock(), mirrorPromote(), mirrorRelease(),
		mirrorDemote(), mirrorSet(), mirrorRemove())
	return cmd
}

func mirrorStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Aliases: []string{"list"}, Short: "Show the peers, and the age of each standby copy", Args: cobra.NoArgs,
		Example: "  holdfast mirror status",
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := connect.CallSupervisor(cmd, mirrorapi.Status, jsonrpc.None{})
			if err != nil {
				return err
			}
			if err := console.Emit(cmd, all, mirrorTable(all.Mirrors), nil); err != nil {
				return err
			}
			printMirrorNotes(cmd, all.Mirrors)
			for _, p := range all.Peers {
				fmt.Fprintln(cmd.ErrOrStderr(), describePeer(p))
			}
			if len(all.Peers) == 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "this cluster has no peers: see `%s mirror --help`\n", console.Self(cmd))
			}
			return nil
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func mirrorState(m statusapi.Mirror) string {
	switch {
	case m.Diverged:
		return "diverged"
	case m.Stalled && m.Error == "":
		return "transfer without progress"
	case m.Error != "":
		return "failed"
	case m.Note != "":
		return "stopped"
	case m.Percent != nil:
		return "transfer at " + strconv.Itoa(*m.Percent) + "%"
	case m.Released:
		return "released"
	case m.Late:
		return "late"
	case m.Locked:
		return "locked"
	case m.Complete.IsZero():
		return "waiting"
	}
	return "ok"
}

func mirrorTable(list []statusapi.Mirror) *console.Table {
	t := &console.Table{Header: []string{"VOLUME", "ROLE", "PEER", "SCHEDULE", "COMPLETE COPY", "STATE", "SNAPSHOT"}}
	for _, m := range list {
		t.Rows = append(t.Rows, []string{m.Volume, m.Role, m.Peer, m.Period, agoOrNever(m.Complete), mirrorState(m), console.OrDash(m.Snapshot)})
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
		note(m.Diverged, "it "+m.Divergence()+"; see `holdfast explain HF-MIRROR-DIVERGED`")
		note(m.Released, "its mounts, share and schedules wait for `holdfast mirror promote`, here or at "+m.Peer)
		note(m.HandingOver, "it is being handed over to "+m.Peer+", and cannot be used: `holdfast mirror promote` here cancels that")
		note(m.Locked, fmt.Sprintf("it needs the other cluster's passphrase: see `%s mirror unlock --help`", console.Self(cmd)))
		note(m.Omitted > 0, fmt.Sprintf("the copy lacks its device files (%d), which Ceph's library cannot create", m.Omitted))
		note(m.Unsent != "", "the snapshot "+m.Unsent+" has its content from before it became the copy; delete that when you no longer need it")
	}
}

func emitMirror(cmd *cobra.Command, m statusapi.Mirror) error {
	defer printMirrorNotes(cmd, []statusapi.Mirror{m})
	return console.Emit(cmd, m, mirrorTable([]statusapi.Mirror{m}), nil)
}

// PrintMirrors adds the mirrors with the oldest copies to `holdfast status`.
func PrintMirrors(w io.Writer, s *statusapi.Status) {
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

// ProtectWithMirror carries out the flag --mirror of `volume protect`, and shows the volume's mirror.
func ProtectWithMirror(cmd *cobra.Command, request mirrorapi.VolumeRequest) error {
	rows, err := connect.CallSupervisor(cmd, mirrorapi.Protect, request)
	if err != nil {
		return err
	}
	for _, m := range rows {
		fmt.Fprintf(cmd.ErrOrStderr(), "mirror: %s, with peer %s; see `%s mirror status`\n", m.Role, m.Peer, console.Self(cmd))
	}
	if request.Peer == mirrorapi.NoPeer {
		fmt.Fprintln(cmd.ErrOrStderr(), "mirror: none; a copy in the other cluster stays until it is deleted there. For four weeks, a "+
			"snapshot stays here too, so that the mirror can continue with only the changes")
	}
	return nil
}

func mirrorRun() *cobra.Command {
	var compare bool
	cmd := &cobra.Command{
		Use: "run VOLUME", Short: "Send a volume's changes now", Args: cobra.ExactArgs(1),
		ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		Example:           "  holdfast mirror run data",
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := connect.StreamSupervisor(cmd, mirrorapi.Run, mirrorapi.VolumeRequest{Volume: args[0], Compare: compare})
			if err != nil {
				return err
			}
			return emitMirror(cmd, m)
		},
	}
	cmd.Flags().BoolVar(&compare, "compare", false, "also compare all of an RBD volume with its copy, and repair what differs")
	console.AddOutputFlag(cmd)
	return cmd
}

func mirrorUnlock() *cobra.Command {
	var keys, passphraseFile string
	cmd := &cobra.Command{
		Use: "unlock VOLUME|--all", Short: "Make the copies of encrypted volumes usable in this cluster",
		Long: "An encrypted volume is mirrored as ciphertext. This command tests the other cluster's passphrase, and stores the volume's key " +
			"under this cluster's. Without a flag, it asks for the passphrase. It is not needed if the other cluster has --send-keys.",
		Example: "  holdfast mirror unlock --all\n  holdfast mirror unlock data --keys /root/standby.keys",
		RunE: func(cmd *cobra.Command, args []string) error {
			names, err := selectMirrors(cmd, args, func(m statusapi.Mirror) bool { return m.Locked })
			if err != nil {
				return err
			}
			passphrases, err := readPeerPassphrases(cmd, keys, passphraseFile)
			if err != nil {
				return err
			}
			var unlocked []mirrorapi.Outcome
			for _, name := range names {
				m, failed := connect.CallSupervisor(cmd, mirrorapi.Unlock, mirrorapi.UnlockRequest{Volume: name, Passphrases: passphrases})
				err = errors.Join(err, failed)
				if failed == nil {
					unlocked = append(unlocked, mirrorapi.Outcome{Mirror: m})
				}
			}
			return errors.Join(err, emitOutcomes(cmd, unlocked, len(args) > 0))
		},
	}
	addMirrorSelection(cmd)
	cmd.Flags().StringVar(&keys, "keys", "", "`FILE` that 'holdfast keys export' has written in the other cluster")
	cmd.Flags().StringVar(&passphraseFile, "passphrase-file", "-", "`FILE` with the other cluster's passphrase; - is standard input")
	cmd.MarkFlagsMutuallyExclusive("keys", "passphrase-file")
	console.AddOutputFlag(cmd)
	return cmd
}

func readPeerPassphrases(cmd *cobra.Command, keys, passphraseFile string) ([][]byte, error) {
	if keys == "" {
		passphrase, err := console.ReadSecret(cmd, "passphrase", passphraseFile)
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

func addConfirmationFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("yes", false, "do not ask for a confirmation")
	cmd.Flags().Bool("dry-run", false, "only show what would be done")
	console.AddOutputFlag(cmd)
}

// confirmPreview reports whether a command may continue after it has shown its change.
func confirmPreview(cmd *cobra.Command) (bool, error) {
	if console.IsDryRun(cmd) {
		fmt.Fprintln(cmd.ErrOrStderr(), "dry run: nothing was changed")
		return false, nil
	}
	if yes, _ := cmd.Flags().GetBool("yes"); yes || console.AgreesToPreview(cmd) {
		return true, nil
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "nothing was done; next:", console.RepeatWithYes(cmd))
	return false, console.Unconfirmed(cmd)
}
