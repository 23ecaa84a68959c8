package cli

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// Every command is confirmed in the same way: with --yes if it destroys nothing, and with --token if it does. The dry run prints the token.
const (
	yesUsage   = "apply the change without asking; otherwise the command shows it, and asks on a terminal"
	tokenUsage = "approval token printed by --dry-run"
)

// addDryRunFlag adds --dry-run, which overrides --yes and --token.
func addDryRunFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("dry-run", false, "only show what would be done")
}

func isDryRun(cmd *cobra.Command) bool {
	dryRun, _ := cmd.Flags().GetBool("dry-run") // the command may lack the flag
	return dryRun
}

// dryRunResult is the output of a dry run with -o json or -o yaml, for commands that have no plan or object to show.
type dryRunResult struct {
	DryRun  bool     `json:"dry_run"`
	Changes []string `json:"changes"`
	Token   string   `json:"token,omitempty"`
}

// emitDryRun prints the changes that a command would make, and the token if it needs one.
func emitDryRun(cmd *cobra.Command, token string, changes ...string) error {
	return emit(cmd, dryRunResult{DryRun: true, Changes: append([]string{}, changes...), Token: token}, nil, func(io.Writer) {
		for _, change := range changes {
			fmt.Fprintln(cmd.ErrOrStderr(), change, "(dry run: nothing was changed)")
		}
	})
}

// emitToken is emitDryRun for a command that has already printed its preview as text.
func emitToken(cmd *cobra.Command, token string, changes ...string) error {
	return emit(cmd, dryRunResult{DryRun: true, Changes: append([]string{}, changes...), Token: token}, nil, func(io.Writer) {})
}

// repeatWithYes returns the next step after a preview.
func repeatWithYes(cmd *cobra.Command) string {
	if isDryRun(cmd) {
		return "repeat the command with --yes and without --dry-run"
	}
	return "repeat the command with --yes"
}

// destroyConsent holds the confirmation flags of a destructive command. The token is the ID of the object, so it never applies to a new
// object with the same name.
type destroyConsent struct {
	token string
	yes   bool
}

// addFlags adds --token and --yes.
func (d *destroyConsent) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&d.token, "token", "", tokenUsage)
	cmd.Flags().BoolVarP(&d.yes, "yes", "y", false, "confirm without a prompt or a token")
}

// given reports whether either flag is set.
func (d *destroyConsent) given() bool { return d.token != "" || d.yes }

// destroyTarget is the object that a command destroys.
type destroyTarget struct {
	what       string // a description: volume "data" and its data
	promptText string // the text to type at the terminal prompt
	token      string
}

// confirm returns nil if the user has confirmed the destruction, with the token, with --yes or at the prompt. It returns fault.Denied for a
// wrong token.
func (d *destroyConsent) confirm(cmd *cobra.Command, it destroyTarget) error {
	switch {
	case d.token != "" && d.token == it.token, d.token == "" && d.yes:
		return nil
	case d.token != "":
		return fault.New(fault.Denied, "the token %q does not match: to destroy %s, use --token %s", d.token, it.what, shell.Quote(it.token))
	}
	if terminalOf(cmd) == nil {
		return fault.New(fault.Precondition, "this would destroy %s: to confirm, repeat the command with --token %s",
			it.what, shell.Quote(it.token))
	}
	if !askToDestroy(cmd, it.what, it.promptText) {
		return fault.New(fault.Invalid, "you did not type %s: nothing was destroyed", it.promptText)
	}
	return nil
}

// overwriteConsent holds the confirmation flags for replacing an existing file.
type overwriteConsent struct {
	token     string
	overwrite *bool // for scheduled backups, which cannot know a token
}

func (r *overwriteConsent) addFlags(cmd *cobra.Command, overwrite *bool) {
	r.overwrite = overwrite
	cmd.Flags().StringVar(&r.token, "token", "", "confirmation token for replacing an existing file, printed by --dry-run")
	cmd.Flags().BoolVar(overwrite, "overwrite", false, "replace an existing file without a token; for scripts")
}

// confirm refuses to replace an existing file without its token.
func (r *overwriteConsent) confirm(cmd *cobra.Command, path string) error {
	info, err := os.Stat(path)
	if err != nil || *r.overwrite {
		return nil //nolint:nilerr // writing the file will report the error
	}
	it := fileTarget(path, info)
	token := it.token
	switch {
	case r.token != "":
	case isDryRun(cmd):
		it.printNextStep(cmd)
		r.token = token
	case isInteractive(cmd) && askToDestroy(cmd, it.what, it.promptText):
		r.token = token
	}
	switch r.token {
	case token:
		*r.overwrite = true
		return nil
	case "":
		return fault.New(fault.Exists, "%s already exists: use another name, or --token %s to replace it", path, shell.Quote(token))
	default:
		return fault.New(fault.Denied, "token %q does not match the existing file: to replace %s, use --token %s",
			r.token, path, shell.Quote(token))
	}
}

func fileTarget(path string, info os.FileInfo) destroyTarget {
	return destroyTarget{
		what: "the existing file " + path, promptText: info.Name(),
		token: tokenOf([]string{info.Name(), info.ModTime().String(), strconv.FormatInt(info.Size(), 10)}),
	}
}

// printNextStep prints how to confirm, after a dry run.
func (d destroyTarget) printNextStep(cmd *cobra.Command) {
	fmt.Fprintf(cmd.ErrOrStderr(), "next: to destroy %s, repeat the command with --token %s and without --dry-run\n",
		d.what, shell.Quote(d.token))
}

// tokenOf returns one token for a set of IDs, regardless of their order.
func tokenOf(ids []string) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(ids)), "\n")))
	return fmt.Sprintf("%x", sum[:6])
}
