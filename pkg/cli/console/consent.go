package console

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
	YesUsage   = "apply the change without asking; otherwise the command shows it, and asks on a terminal"
	TokenUsage = "approval token printed by --dry-run"
)

// AddDryRunFlag adds --dry-run, which overrides --yes and --token.
func AddDryRunFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("dry-run", false, "only show what would be done")
}

// IsDryRun reports whether --dry-run is set.
func IsDryRun(cmd *cobra.Command) bool {
	dryRun, _ := cmd.Flags().GetBool("dry-run") // the command may lack the flag
	return dryRun
}

// DryRunResult is the output of a dry run with -o json or -o yaml, for commands that have no plan or object to show.
type DryRunResult struct {
	DryRun  bool     `json:"dry_run"`
	Changes []string `json:"changes"`
	Token   string   `json:"token,omitempty"`
}

// EmitDryRun prints the changes that a command would make, and the token if it needs one.
func EmitDryRun(cmd *cobra.Command, token string, changes ...string) error {
	return Emit(cmd, DryRunResult{DryRun: true, Changes: append([]string{}, changes...), Token: token}, nil, func(io.Writer) {
		for _, change := range changes {
			fmt.Fprintln(cmd.ErrOrStderr(), change, "(dry run: nothing was changed)")
		}
	})
}

// EmitToken is EmitDryRun for a command that has already printed its preview as text.
func EmitToken(cmd *cobra.Command, token string, changes ...string) error {
	return Emit(cmd, DryRunResult{DryRun: true, Changes: append([]string{}, changes...), Token: token}, nil, func(io.Writer) {})
}

// RepeatWithYes returns the next step after a preview.
func RepeatWithYes(cmd *cobra.Command) string {
	if IsDryRun(cmd) {
		return "repeat the command with --yes and without --dry-run"
	}
	return "repeat the command with --yes"
}

// DestroyConsent holds the confirmation flags of a destructive command. The token is the ID of the object, so it never applies to a new
// object with the same name.
type DestroyConsent struct {
	Token string
	Yes   bool
}

// AddFlags adds --token and --yes.
func (d *DestroyConsent) AddFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&d.Token, "token", "", TokenUsage)
	cmd.Flags().BoolVarP(&d.Yes, "yes", "y", false, "confirm without a prompt or a token")
}

// Given reports whether either flag is set.
func (d *DestroyConsent) Given() bool { return d.Token != "" || d.Yes }

// DestroyTarget is the object that a command destroys.
type DestroyTarget struct {
	What       string // a description: volume "data" and its data
	PromptText string // the text to type at the terminal prompt
	Token      string
}

// Confirm returns nil if the user has confirmed the destruction, with the token, with --yes or at the prompt. It returns fault.Denied for a
// wrong token.
func (d *DestroyConsent) Confirm(cmd *cobra.Command, it DestroyTarget) error {
	switch {
	case d.Token != "" && d.Token == it.Token, d.Token == "" && d.Yes:
		return nil
	case d.Token != "":
		return fault.New(fault.Denied, "the token %q does not match: to destroy %s, use --token %s", d.Token, it.What, shell.Quote(it.Token))
	}
	if TerminalOf(cmd) == nil {
		return fault.New(fault.Precondition, "this would destroy %s: to confirm, repeat the command with --token %s",
			it.What, shell.Quote(it.Token))
	}
	if !AskToDestroy(cmd, it.What, it.PromptText) {
		return fault.New(fault.Invalid, "you did not type %s: nothing was destroyed", it.PromptText)
	}
	return nil
}

// OverwriteConsent holds the confirmation flags for replacing an existing file.
type OverwriteConsent struct {
	Token     string
	Overwrite *bool // for scheduled backups, which cannot know a token
}

// AddFlags adds the flags that permit overwriting a file.
func (r *OverwriteConsent) AddFlags(cmd *cobra.Command, overwrite *bool) {
	r.Overwrite = overwrite
	cmd.Flags().StringVar(&r.Token, "token", "", "confirmation token for replacing an existing file, printed by --dry-run")
	cmd.Flags().BoolVar(overwrite, "overwrite", false, "replace an existing file without a token; for scripts")
}

// Confirm refuses to replace an existing file without its token.
func (r *OverwriteConsent) Confirm(cmd *cobra.Command, path string) error {
	info, err := os.Stat(path)
	if err != nil || *r.Overwrite {
		return nil //nolint:nilerr // writing the file will report the error
	}
	it := FileTarget(path, info)
	token := it.Token
	switch {
	case r.Token != "":
	case IsDryRun(cmd):
		it.PrintNextStep(cmd)
		r.Token = token
	case IsInteractive(cmd) && AskToDestroy(cmd, it.What, it.PromptText):
		r.Token = token
	}
	switch r.Token {
	case token:
		*r.Overwrite = true
		return nil
	case "":
		return fault.New(fault.Exists, "%s already exists: use another name, or --token %s to replace it", path, shell.Quote(token))
	default:
		return fault.New(fault.Denied, "token %q does not match the existing file: to replace %s, use --token %s",
			r.Token, path, shell.Quote(token))
	}
}

// FileTarget describes a file that would be overwritten.
func FileTarget(path string, info os.FileInfo) DestroyTarget {
	return DestroyTarget{
		What: "the existing file " + path, PromptText: info.Name(),
		Token: TokenOf([]string{info.Name(), info.ModTime().String(), strconv.FormatInt(info.Size(), 10)}),
	}
}

// PrintNextStep prints how to confirm, after a dry run.
func (d DestroyTarget) PrintNextStep(cmd *cobra.Command) {
	fmt.Fprintf(cmd.ErrOrStderr(), "next: to destroy %s, repeat the command with --token %s and without --dry-run\n",
		d.What, shell.Quote(d.Token))
}

// TokenOf returns one token for a set of IDs, regardless of their order.
func TokenOf(ids []string) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(ids)), "\n")))
	return fmt.Sprintf("%x", sum[:6])
}
