package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
)

// NotifyCommand returns `holdfast notify`.
func NotifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "notify", Short: "Get a message by mail or webhook when something needs attention",
		Long: "A notification target (mail or webhook) gets a message when a health problem appears or clears, and when a plan needs approval " +
			"or finishes. Each message includes the next step. A failed delivery is retried, and `holdfast status` shows it.",
	}
	list := &cobra.Command{
		Use: "list", Short: "List the notification targets and their delivery status", Args: cobra.NoArgs, RunE: runNotifyList,
		Example: "  holdfast notify list\n  kubectl holdfast notify list",
	}
	test := &cobra.Command{
		Use: "test [NAME]", Short: "Send a test message to one notification target, or to all of them",
		Args: cobra.MaximumNArgs(1), RunE: runNotifyTest,
		Long: "The supervisor or the operator sends the message, as it does for a real one. The exit status is 1 unless every target has " +
			"accepted it. After a successful test, the target's queued messages are sent at once.",
		Example: "  holdfast notify test admins\n  kubectl holdfast notify test admins",
	}
	remove := &cobra.Command{
		Use: "remove NAME", Short: "Remove a notification target with its secrets and its queued messages",
		Args: cobra.ExactArgs(1), RunE: runNotifyRemove,
		Example: "  holdfast notify remove admins",
	}
	remove.Flags().Bool("dry-run", false, "show the notification target, but do not remove it")
	cmd.AddCommand(console.WithKubernetes(notifyAddCommand(), explainKubernetesTargets), console.WithKubernetes(list, runKubernetesNotifyList),
		console.WithKubernetes(test, runKubernetesNotifyTest), console.WithKubernetes(remove, explainKubernetesTargets))
	for _, verb := range cmd.Commands() {
		console.AddOutputFlag(verb)
	}
	return cmd
}

// notifyDirectory returns the targets of the cluster in the data directory. It also rejects a bad output format before anything is changed.
func notifyDirectory(cmd *cobra.Command) (notify.Directory, error) {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return notify.Directory{}, err
	}
	if _, err := config.ReadIdentity(dir); err != nil {
		return notify.Directory{}, err
	}
	if format, _ := cmd.Flags().GetString("output"); format != "json" && format != "yaml" {
		if err := console.Emit(cmd, nil, nil, func(io.Writer) {}); err != nil {
			return notify.Directory{}, err
		}
	}
	return notify.Directory{DataDir: dir, Site: notify.Site{
		Name: notify.MachineName(), Command: func(words ...string) string { return console.Self(cmd) + " " + shell.Join(words...) },
	}}, nil
}

func runNotifyList(cmd *cobra.Command, _ []string) error {
	dir, err := notifyDirectory(cmd)
	if err != nil {
		return err
	}
	list, err := dir.Statuses(cmd.Context())
	if err != nil {
		return err
	}
	others := dir.OfOtherMachines()
	for _, machine := range slices.Sorted(maps.Keys(others)) {
		var names []string
		for _, t := range others[machine] {
			names = append(names, t.Name)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "note: %s has the targets %s, which you can change there\n", machine, strings.Join(names, ", "))
	}
	if len(list)+len(others) == 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "there are no targets for notifications: see `%s notify add --help`\n", console.Self(cmd))
	} else if len(others) == 0 && !notify.ReachesSomeone(list) {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: no one is notified of problems, because a heartbeat gets no messages")
	}
	return emitTargets(cmd, list)
}

func emitTargets(cmd *cobra.Command, list []notify.Status) error {
	table := &console.Table{Header: []string{"NAME", "TYPE", "TO", "DELAY", "LAST DELIVERY", "QUEUED", "ERROR"}}
	for _, s := range list {
		delivered := "never"
		if !s.Delivered.IsZero() {
			delivered = s.Delivered.Local().Format(time.DateTime)
		}
		table.Rows = append(table.Rows, []string{
			s.Name, string(s.Type), s.Destination, (time.Duration(s.DelaySeconds) * time.Second).String(), delivered,
			strconv.Itoa(s.Queued), s.Error,
		})
	}
	return console.Emit(cmd, list, table, nil)
}

func runNotifyRemove(cmd *cobra.Command, args []string) error {
	dir, err := notifyDirectory(cmd)
	if err != nil {
		return err
	}
	dryRun, _ := cmd.Flags().GetBool("dry-run")
	status, err := dir.Remove(cmd.Context(), args[0], dryRun)
	if err != nil {
		return err
	}
	return console.Emit(cmd, status, nil, func(w io.Writer) {
		verb := "removed"
		if dryRun {
			verb = "would remove"
		}
		fmt.Fprintf(w, "%s the target %s, with %s\n", verb, status.Name, plural.Count(status.Queued, "queued message"))
	})
}

func runNotifyTest(cmd *cobra.Command, args []string) error {
	dir, err := notifyDirectory(cmd)
	if err != nil {
		return err
	}
	list, err := dir.Statuses(cmd.Context())
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return fault.New(fault.Precondition, "there are no targets for notifications: see `%s notify add --help`", console.Self(cmd))
	}
	return testTargets(cmd, list, args, func(ctx context.Context, name string) error {
		note, err := dir.Test(ctx, name)
		if note != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "note: the test message was sent by this command, not by the supervisor: "+note)
		}
		return err
	})
}

// notifyTestResult is one row of `holdfast notify test`.
type notifyTestResult struct {
	Name     string `json:"name"`
	Accepted bool   `json:"accepted"`
	Error    string `json:"error,omitempty"`
}

// testTargets tests the named targets, or else all, and prints the results.
func testTargets(cmd *cobra.Command, all []notify.Status, names []string, test func(context.Context, string) error) error {
	if len(names) == 0 {
		for _, s := range all {
			names = append(names, s.Name)
		}
	}
	var results []notifyTestResult
	table, failed := &console.Table{Header: []string{"NAME", "RESULT"}}, 0
	for _, name := range names {
		result, text := notifyTestResult{Name: name, Accepted: true}, "the server accepted the message; check that it arrives"
		if slices.ContainsFunc(all, func(s notify.Status) bool { return s.Name == name && s.Type == notify.Heartbeat }) {
			text = "the monitor accepted the heartbeat; this target gets no messages"
		}
		if err := test(cmd.Context(), name); errors.Is(err, fault.Unavailable) {
			result, text, failed = notifyTestResult{Name: name, Error: err.Error()}, "failed: "+err.Error(), failed+1
		} else if err != nil {
			return err
		}
		results, table.Rows = append(results, result), append(table.Rows, []string{name, text})
	}
	if err := console.Emit(cmd, results, table, nil); err != nil || failed == 0 {
		return err
	}
	return fault.New(fault.Unavailable, "the test failed for %s: fix the cause, and test again", plural.Count(failed, "target"))
}
