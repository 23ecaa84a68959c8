package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func volumeChangePassphrase() *cobra.Command {
	var file string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "change-passphrase", Short: "Change the passphrase of encrypted volumes, and check that each can be unlocked",
		Long: "The command asks for the new passphrase, or reads it from --passphrase-file or standard input. A final line break is " +
			"part of the passphrase; a byte order mark is not. " +
			"The command stores the passphrase in DIR/keys/encryption.passphrase, wraps the key of every volume and snapshot " +
			"with it, and checks that each opens without the old passphrase. Volumes stay mounted, and their data does not change.\n\n" +
			"The previous passphrase moves to DIR/keys/encryption.passphrase.old, so all volumes still open if the command is " +
			"interrupted. In that case, repeat the command. Volumes that use another KMS are not affected.",
		Example: "  holdfast volume change-passphrase\n  holdfast volume change-passphrase --passphrase-file /root/new-passphrase",
		Args:    cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := connect.DataDir(cmd)
			if err != nil {
				return err
			}
			return connect.WithClient(cmd, func(_ context.Context, c *csiclient.Client, _ storage.Driver) error {
				return changePassphrase(cmd, &wrappedVolumes{client: c, dir: dir, progress: cmd.ErrOrStderr()}, file, dryRun)
			})
		},
	}
	cmd.Flags().StringVar(&file, "passphrase-file", "", "read the new passphrase from this `FILE`; - is standard input")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only check that all volumes can be unlocked with the stored passphrases")
	console.AddOutputFlag(cmd)
	return cmd
}

// passphraseOutcome lists the volumes and snapshots whose keys were unwrapped.
type passphraseOutcome struct {
	DryRun bool            `json:"dry_run,omitempty"`
	Opened []rewrapOutcome `json:"opened"`
}

func changePassphrase(cmd *cobra.Command, volumes *wrappedVolumes, file string, dryRun bool) error {
	stored, err := volumes.stored()
	if err != nil {
		return err
	}
	var next storage.Secret
	if !dryRun || file != "" {
		if next, err = readNewPassphrase(cmd, file); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), searchTimeout)
	defer cancel()
	var ids []string
	if dryRun {
		ids, err = volumes.checkAll(ctx, stored)
	} else {
		ids, err = passphrase.Change(ctx, volumes.dir, next, volumes)
	}
	if err != nil {
		return err
	}
	out := passphraseOutcome{DryRun: dryRun, Opened: []rewrapOutcome{}}
	table := &console.Table{Header: []string{"NAME", "KIND", "OUTCOME"}}
	for _, id := range ids {
		r := volumes.records[id]
		out.Opened = append(out.Opened, rewrapOutcome{Name: r.Name, Kind: r.Kind, KMS: r.Encryption})
		table.Rows = append(table.Rows, []string{r.Name, r.Kind, "opens"})
	}
	if dryRun {
		fmt.Fprintln(cmd.ErrOrStderr(), "dry run: nothing was changed")
		return console.Emit(cmd, out, table, nil)
	}
	fmt.Fprint(cmd.ErrOrStderr(), passphraseChangeText(volumes.dir, len(ids)))
	return console.Emit(cmd, out, table, nil)
}

// passphraseChangeText describes the result of a passphrase change and the next steps. Kubernetes may hold the old passphrase even if it
// has no volumes yet.
func passphraseChangeText(dir string, keys int) string {
	if id, _ := config.ReadIdentity(dir); id.Client != "" {
		return fmt.Sprintf("The new passphrase is active and unlocks %s.\nnext: save it with `holdfast keys export FILE`\n"+
			"next: on other machines of this client, import the client's file again with --keys FILE; until then they cannot mount these volumes\n",
			plural.Count(keys, "key"))
	}
	return fmt.Sprintf("The new passphrase is active and unlocks %s.\nnext: save it with `holdfast keys export FILE`\n"+
		"next: kubectl apply -f %s # if Kubernetes uses this cluster; until you do, Kubernetes has only the old passphrase\n",
		plural.Count(keys, "key"), shell.Quote(filepath.Join(dir, "csi", "kubernetes.yaml")))
}

// prepareRewrap lets this machine open the keys that are about to be wrapped with a passphrase. It returns the next step for the user, or
// "" if that passphrase is active.
func prepareRewrap(ctx context.Context, volumes passphrase.Volumes, dir string, effective, used map[string]string) (string, error) {
	if used[kms.Passphrase] == effective[kms.Passphrase] {
		return "", nil
	}
	if _, err := passphrase.Read(dir); errors.Is(err, fault.NotFound) { // the cluster was not created by `holdfast up`
		return fmt.Sprintf("warning: the new passphrase is not active on this machine, so the volumes whose keys now use it will fail at "+
			"their next mount.\nnext: in %s, set %s to the new passphrase and %s to the old one\n",
			shell.Quote(filepath.Join(dir, "csi", "secrets.yaml")), kms.Passphrase, kms.OldPassphrase), nil
	}
	if err := passphrase.Admit(ctx, dir, storage.NewSecret(used[kms.Passphrase]), volumes); err != nil {
		return "", fmt.Errorf("nothing was wrapped with the new passphrase, because the volumes would not open after a reboot: %w", err)
	}
	return fmt.Sprintf("The cluster has stored the new passphrase as its second one, so these volumes keep opening. Other volumes keep the "+
		"first.\nnext: holdfast volume change-passphrase --data-dir %s # makes the new passphrase that of all volumes\n", shell.Quote(dir)), nil
}

// readNewPassphrase reads a file or standard input, or prompts on a terminal.
func readNewPassphrase(cmd *cobra.Command, file string) (storage.Secret, error) {
	in := cmd.InOrStdin()
	if file != "" && file != "-" {
		opened, err := os.Open(file)
		if err != nil {
			return storage.Secret{}, fmt.Errorf("--passphrase-file: %w", err)
		}
		defer opened.Close()
		in = opened
	}
	type result struct {
		data []byte
		err  error
	}
	read := func() ([]byte, error) { return userfile.ReadAll(in, console.MaxSecret) }
	if terminal, ok := in.(*os.File); ok && term.IsTerminal(int(terminal.Fd())) {
		if state, err := term.GetState(int(terminal.Fd())); err == nil {
			defer func() { _ = term.Restore(int(terminal.Fd()), state) }() // a signal during the prompt would leave echo off
		}
		read = func() ([]byte, error) { return promptTwice(cmd.ErrOrStderr(), int(terminal.Fd())) }
	}
	done := make(chan result, 1)
	go func() { // a blocked read cannot be cancelled; it stops with the process
		data, err := read()
		done <- result{data, err}
	}()
	var got result
	select {
	case got = <-done:
	case <-cmd.Context().Done():
		got.err = cmd.Context().Err()
	}
	if got.err != nil {
		return storage.Secret{}, fmt.Errorf("read the new passphrase: %w", got.err)
	}
	text := string(userfile.Text(got.data))
	if strings.HasSuffix(text, "\n") {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: the trailing newline is part of the new passphrase; use printf instead of echo to avoid one")
	}
	next := storage.NewSecret(text)
	return next, passphrase.Validate(next)
}

func promptTwice(out io.Writer, terminal int) ([]byte, error) {
	var typed [2][]byte
	for i, prompt := range []string{"New passphrase: ", "Repeat it: "} {
		fmt.Fprint(out, prompt)
		line, err := term.ReadPassword(terminal)
		fmt.Fprintln(out)
		if err != nil {
			return nil, err
		}
		typed[i] = line
	}
	if string(typed[0]) != string(typed[1]) {
		return nil, fault.New(fault.Invalid, "the passphrases do not match; nothing was changed")
	}
	return typed[0], nil
}
