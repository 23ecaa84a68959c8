package clustercmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/web"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// UICommand returns `holdfast ui`.
func UICommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ui", Short: "Print a login link to the web page",
		Long: "The link works once, within five minutes. The first use of this command starts the web page, which then runs with the cluster " +
			"until `holdfast ui stop`. The flags --listen, --url and --trust-proxy are remembered.\n\n" +
			"By default only this machine can reach the web page. On any other address the page uses TLS: see `holdfast ui certificate`.\n\n" +
			"If no cluster is running, the command itself serves the capacity calculator and the help until you interrupt it.\n\n" +
			"On Kubernetes the web page needs spec.dashboard.enabled. The command forwards a loopback port to the page until you interrupt it. " +
			"If spec.ui.url is set, it prints a link to that URL instead, unless you use --listen.",
		Example: "  holdfast ui\n  holdfast ui --listen 0.0.0.0:8470\n  holdfast ui --role viewer --days 365 --name hall",
		RunE:    runUI,
	}
	f := cmd.Flags()
	f.String("role", string(web.Admin), "role of the user: admin, or viewer for a login that cannot change anything")
	f.String("name", "", "the user's name in the web page's events (default: your user name)")
	f.Int("days", 0, "how many days the login lasts (default: 12 hours)")
	f.String("listen", "", "IP:PORT of the web page (default 127.0.0.1:8470, or the next free port)")
	f.String("url", "", "URL under which browsers reach the web page, such as https://example.org/storage/ behind a reverse proxy")
	f.StringSlice("trust-proxy", nil, "addresses or ranges of reverse proxies whose X-Forwarded-For header is trusted")
	console.AddOutputFlag(cmd)
	cmd.AddCommand(console.WithKubernetes(uiStopCommand(), stopKubernetesUI), console.WithKubernetes(uiLogoutCommand(), logoutKubernetesUI),
		uiCertificateCommand(), uiAccountCommand())
	return console.WithKubernetes(cmd, runKubernetesUI)
}

// uiUser returns the user that the flags describe.
func uiUser(cmd *cobra.Command) (web.User, error) {
	role, _ := cmd.Flags().GetString("role")
	name, _ := cmd.Flags().GetString("name")
	u := web.User{Name: cmp.Or(name, os.Getenv("SUDO_USER"), os.Getenv("USER"), role), Role: web.Role(role), Life: web.SessionLife}
	if days, _ := cmd.Flags().GetInt("days"); cmd.Flags().Changed("days") {
		const day = 24 * time.Hour
		if days < 1 || days > int(web.MaxLife/day) {
			return u, fault.New(fault.Invalid, "--days %d: want 1 to %d", days, web.MaxLife/day)
		}
		u.Life = time.Duration(days) * day
	}
	return u, u.Check()
}

// changeUI sends a change of the web page's settings to the supervisor.
func changeUI(cmd *cobra.Command, change model.SettingsChange) (model.Address, error) {
	return callUI[model.Address](cmd, model.PathSettings, change)
}

func callUI[Response any](cmd *cobra.Command, path string, request any) (response Response, _ error) {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return response, err
	}
	response, err = supervisorapi.RPC(dir).Call[Response](cmd.Context(), http.MethodPost, path, request)
	switch {
	case errors.Is(err, os.ErrPermission):
		return response, fault.New(fault.Denied, "only root can manage the web page of the cluster in %s: use sudo", dir)
	case errors.Is(err, jsonrpc.ErrNotRunning):
		return response, fault.New(fault.NotFound, "no cluster is running in %s: `%s up` starts it", dir, console.Self(cmd))
	}
	return response, err
}

func runUI(cmd *cobra.Command, _ []string) error {
	user, err := uiUser(cmd)
	if err != nil {
		return err
	}
	var change model.SettingsChange
	if listen, _ := cmd.Flags().GetString("listen"); cmd.Flags().Changed("listen") {
		change.Listen = &listen
	}
	if url, _ := cmd.Flags().GetString("url"); cmd.Flags().Changed("url") {
		change.URL = &url
	}
	if proxies, _ := cmd.Flags().GetStringSlice("trust-proxy"); cmd.Flags().Changed("trust-proxy") {
		change.Proxies = &proxies
	}
	address, err := changeUI(cmd, change)
	if errors.Is(err, fault.NotFound) && change.URL == nil && change.Proxies == nil {
		return serveWithoutCluster(cmd, user, err)
	}
	if err != nil {
		return err
	}
	key, err := os.ReadFile(address.KeyFile)
	if err != nil {
		return fmt.Errorf("read the web page's session key: %w", err)
	}
	return printLogin(cmd, address, key, user)
}

// uiLogin is the output of `holdfast ui`.
type uiLogin struct {
	Link    string    `json:"link"`
	Expires time.Time `json:"expires"` // when the link expires
	URL     string    `json:"url"`
	// Fingerprint is the SHA-256 of the certificate. It is set only if browsers do not trust the certificate by default.
	Fingerprint string `json:"certificate_sha256,omitempty"`
}

// printLogin prints the link to stdout, and hints to stderr.
func printLogin(cmd *cobra.Command, address model.Address, key []byte, user web.User) error {
	now := time.Now()
	link, err := web.LoginLink(address.URL, bytes.TrimSpace(key), user, now)
	if err != nil {
		return err
	}
	login := uiLogin{Link: link, Expires: now.Add(web.LinkLife).Truncate(time.Second), URL: address.URL, Fingerprint: address.Fingerprint}
	return console.Emit(cmd, login, nil, func(out io.Writer) {
		hints := cmd.ErrOrStderr()
		fmt.Fprintf(hints, "Open this link within five minutes. It logs you in once, as %s (%s).\n\n", user.Name, user.Role)
		fmt.Fprintln(out, link)
		printAccessHints(hints, address)
	})
}

func printAccessHints(hints io.Writer, address model.Address) {
	if _, port, _ := net.SplitHostPort(address.Listen); address.URL == "http://"+address.Listen+"/" {
		host, _ := os.Hostname()
		fmt.Fprintf(hints, "\nFrom another machine, forward the port first: ssh -L %s %s\n",
			shell.Quote(port+":"+address.Listen), shell.Quote(cmp.Or(host, "HOST")))
	}
	if address.Fingerprint != "" {
		fmt.Fprintf(hints, "\nThe cluster's own CA issued the certificate, so your browser will warn. Continue if it shows this SHA-256 "+
			"fingerprint:\n%s\n", address.Fingerprint)
	}
}

func uiStopCommand() *cobra.Command {
	return &cobra.Command{
		Use: "stop", Short: "Stop the web page until the next `holdfast ui`", Args: cobra.NoArgs, Example: "  holdfast ui stop",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := changeUI(cmd, model.SettingsChange{Stop: true})
			if err == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "the web page is stopped")
			}
			return err
		},
	}
}

func uiLogoutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "logout --all", Short: "Log out all users of the web page, and revoke unused links", Args: cobra.NoArgs,
		Example: "  holdfast ui logout --all",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := changeUI(cmd, model.SettingsChange{EndSessions: true})
			if err == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "all users are logged out")
			}
			return err
		},
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if all, _ := cmd.Flags().GetBool("all"); !all {
				return fault.New(fault.Invalid, "a single login cannot be revoked: use --all to log out all users")
			}
			return nil
		},
	}
	cmd.Flags().Bool("all", false, "log out all users; required")
	return cmd
}
