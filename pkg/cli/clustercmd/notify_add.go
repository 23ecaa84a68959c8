package clustercmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
)

type notifyAddFlags struct {
	notify.Settings

	passwordFile, urlFile, tokenFile, caFile string
	delay                                    time.Duration
	replace, dryRun                          bool
}

func notifyAddCommand() *cobra.Command {
	var f notifyAddFlags
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Add a mail or webhook target for notifications", Args: cobra.ExactArgs(1),
		Long: "Passwords, tokens and the URLs of webhooks are secrets, so no flag takes them directly. The command reads each from a file, " +
			"where - means standard input, and stores a copy that only root can read. On a terminal it prompts for a missing password or URL.\n\n" +
			"Mail uses TLS unless its relay is on loopback, and certificates are always verified. A new target is notified of the problems " +
			"that already exist.\n\nA heartbeat target gets no messages. Its URL is requested once per --delay, so that an outside monitor " +
			"notices when this machine or Holdfast stops.",
		Example: "  holdfast notify add admins --type mail --server smtp.example.org:587 --username nas --from nas@example.org " +
			"--to me@example.org\n  holdfast notify add phone --type ntfy\n  holdfast notify add chat --type slack --url-file /root/slack-url",
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	flags := cmd.Flags()
	flags.StringVar((*string)(&f.Type), "type", "", "type of the target: "+notify.TypeNames)
	flags.StringVar(&f.Server, "server", "", "SMTP server for a mail target, as HOST:PORT")
	flags.StringVar(&f.TLS, "tls", "", "TLS mode for a mail target: starttls, implicit, or none for a relay on loopback "+
		"(default: implicit on port 465, otherwise starttls)")
	flags.StringVar(&f.From, "from", "", "mail: the sender's address")
	flags.StringArrayVar(&f.To, "to", nil, "recipient's address for a mail target; can be repeated")
	flags.StringVar(&f.Username, "username", "", "SMTP user name for a mail target, if the server requires a login")
	flags.StringVar(&f.passwordFile, "password-file", "", "file with the SMTP password for --username (default: standard input)")
	flags.StringVar(&f.urlFile, "url-file", "", "file that contains the URL of a webhook target (default: standard input)")
	flags.StringVar(&f.tokenFile, "token-file", "", "file that contains a webhook's bearer token, or the token of a Gotify application")
	flags.BoolVar(&f.AllowHTTP, "allow-http", false, "allow an unencrypted http URL for a webhook on another machine")
	flags.StringVar(&f.caFile, "ca-file", "", "verify the server with the CA certificates in this PEM file instead of the system's")
	flags.DurationVar(&f.delay, "delay", notify.DefaultDelay,
		"delay before a notification is sent about a problem or a plan that needs approval; the interval of a heartbeat")
	flags.BoolVar(&f.replace, "replace", false, "replace all settings of an existing target, and keep its queued messages")
	flags.BoolVar(&f.dryRun, "dry-run", false, "check the settings, but do not store them")
	var types []string
	for _, t := range notify.Types() {
		types = append(types, string(t))
	}
	_ = cmd.RegisterFlagCompletionFunc("type", cobra.FixedCompletions(types, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (f *notifyAddFlags) run(cmd *cobra.Command, name string) error {
	if err := cmp.Or(notify.CheckName(name), f.check(cmd)); err != nil {
		return err
	}
	dir, err := notifyDirectory(cmd)
	if err != nil {
		return err
	}
	target, err := f.target(cmd, name)
	if err != nil {
		return err
	}
	status, err := dir.Add(cmd.Context(), target, f.replace, f.dryRun)
	if err != nil {
		return err
	}
	return console.Emit(cmd, status, nil, func(w io.Writer) {
		if f.dryRun {
			fmt.Fprintf(w, "would store the notification target %s (%s to %s)\n", name, status.Type, status.Destination)
			return
		}
		fmt.Fprintf(w, "stored the notification target %s (%s to %s)\n", name, status.Type, status.Destination)
		fmt.Fprintf(cmd.ErrOrStderr(), "next: %s\n", dir.Site.Command("notify", "test", name))
	})
}

// check rejects flags that would have no effect.
func (f *notifyAddFlags) check(cmd *cobra.Command) error {
	var foreign []string
	switch {
	case f.Type == notify.Mail:
		foreign = []string{"url-file", "token-file", "allow-http"}
	case slices.Contains(notify.Types(), f.Type):
		foreign = []string{"server", "tls", "from", "to", "username", "password-file"}
	default:
		return fault.New(fault.Invalid, "--type must be %s", notify.TypeNames)
	}
	for _, flag := range foreign {
		if cmd.Flags().Changed(flag) {
			return fault.New(fault.Invalid, "--%s does not apply to --type %s: omit it", flag, f.Type)
		}
	}
	if f.delay < time.Second {
		return fault.New(fault.Invalid, "--delay must be at least 1s")
	}
	return nil
}

// target reads the files that the flags name.
func (f *notifyAddFlags) target(cmd *cobra.Command, name string) (t notify.Target, err error) {
	t = notify.Target{Name: name, Settings: f.Settings}
	t.DelaySeconds = int(f.delay.Seconds())
	if f.caFile != "" {
		data, err := userfile.ReadText(f.caFile)
		if err != nil {
			return t, fault.New(fault.Invalid, "read --ca-file: %w", err)
		}
		if t.CA = string(data); t.CA == "" {
			return t, fault.New(fault.Invalid, "--ca-file %s is empty: it must contain certificates in PEM format", f.caFile)
		}
	}
	if f.Type == notify.Mail {
		if f.Username != "" || f.passwordFile != "" {
			t.Password, err = console.ReadSecret(cmd, "password", cmp.Or(f.passwordFile, "-"))
		}
		return t, err
	}
	if t.URL, err = console.ReadSecret(cmd, "URL", cmp.Or(f.urlFile, "-")); err != nil || f.tokenFile == "" {
		return t, err
	}
	t.Token, err = console.ReadSecret(cmd, "token", f.tokenFile)
	return t, err
}
