package plancmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// planConsent holds the confirmation flags for a plan. For a plan that destroys nothing, --yes is enough, and the token is the plan's ID.
type planConsent struct {
	token string
	yes   bool
}

func (c *planConsent) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.token, "token", "",
		"approval token, which --dry-run prints: the serial numbers of the disks that the plan may erase")
	cmd.Flags().BoolVar(&c.yes, "yes", false, "approve the plan without a token; only for plans that destroy no data")
	console.AddDryRunFlag(cmd)
}

// planConsentOf reads the confirmation flags, which the command may not define.
func planConsentOf(cmd *cobra.Command) (c planConsent) {
	c.token, _ = cmd.Flags().GetString("token")
	c.yes, _ = cmd.Flags().GetBool("yes")
	return c
}

// forPlan is like tokenFor, but also accepts a token that refers to the disks by other names. It translates those names to the disk IDs
// that the plan uses. A dry run is never confirmed.
func (c planConsent) forPlan(cmd *cobra.Command, id, token string) (string, error) {
	if console.IsDryRun(cmd) {
		return "", nil
	}
	output, err := c.tokenFor(id, token)
	if err != nil || output == "" {
		return output, err
	}
	var disks []storage.Disk
	stake, parts := strings.Split(token, ","), strings.Split(output, ",")
	for i, part := range parts {
		if slices.Contains(stake, part) || part == id {
			continue
		}
		if disks == nil {
			if disks, err = runner.NewDisks(connect.DiskConfig(cmd)).List(cmd.Context()); err != nil {
				return "", err
			}
		}
		d, err := disk.Named(disks, part)
		if errors.Is(err, fault.Precondition) {
			return "", fmt.Errorf("--token: %w", err)
		}
		if err == nil && slices.Contains(stake, string(d.ID)) {
			parts[i] = string(d.ID)
		}
	}
	return strings.Join(parts, ","), nil
}

// tokenFor returns the token to approve a plan with, or "" if the user has not confirmed.
func (c planConsent) tokenFor(id, token string) (string, error) {
	switch {
	case c.token != "" || !c.yes:
		return c.token, nil
	case token != id:
		return "", fault.New(fault.Denied, "--yes is not enough, because plan %s may destroy data on disks: use --token %s",
			id, shell.Quote(token))
	default:
		return id, nil
	}
}

// askForPlan returns the token if the user confirms a plan that the command has shown, and otherwise "".
func askForPlan(cmd *cobra.Command, id, token string) string {
	if token == id && console.AgreesToPreview(cmd) || token != id && console.IsInteractive(cmd) && console.AskToType(cmd, token) {
		return token
	}
	return ""
}

// ConfirmIfChanged asks again if the stored plan differs from the preview that the user has confirmed, because a disk can die while the
// prompt waits. The amounts of data, which follow a semicolon in a step's description, may differ.
func ConfirmIfChanged(cmd *cobra.Command, preview, stored plan.Plan) error {
	outline := func(p plan.Plan) []string {
		lines := []string{fmt.Sprint(p.Disks, len(p.Notes))}
		for _, s := range p.Steps {
			what, _, _ := strings.Cut(s.What, ";")
			lines = append(lines, string(s.Kind), what)
		}
		return lines
	}
	if slices.Equal(outline(preview), outline(stored)) {
		return nil
	}
	fmt.Fprint(cmd.OutOrStdout(), "\nThe plan has changed:\n", stored.Text())
	if console.AgreesToPreview(cmd) {
		return nil
	}
	return fault.New(fault.Precondition, "the changed plan was not approved: `%s plan cancel %s` withdraws it",
		console.Self(cmd), shell.Quote(string(stored.ID)))
}

// announceVerb keeps the preview of an abandonment from looking like that of an approval.
func announceVerb(cmd *cobra.Command, verb agentapi.Verb, id string) {
	if verb == agentapi.Abandon {
		fmt.Fprintf(cmd.ErrOrStderr(), "~ abandon plan %s: its remaining steps never run, and its finished steps are not undone\n", id)
	}
}

// quotedConsent returns the flag that approves a plan, quoted for a shell.
func quotedConsent(id, token string) string {
	if token == id {
		return "--yes"
	}
	return "--token " + shell.Quote(token)
}
