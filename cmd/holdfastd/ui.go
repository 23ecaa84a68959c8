package main

import (
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
	"github.com/holdfast-storage/holdfast/pkg/web"
)

// uiGCPercent trades a little CPU time for memory. Each overview replaces the last one, so most of the heap is garbage.
const uiGCPercent = 25

func uiCommand() *cobra.Command {
	o := web.Options{Version: manual.Version(version)}
	cmd := &cobra.Command{
		Use: "ui", Short: "Serve the web page",
		Long: "The process needs neither root nor Ceph's keys: it gets its data from the supervisor or the operator. " +
			"Without --tls-cert it listens only on a loopback address. `holdfast ui` starts it, and prints a login link.",
		Example: "  holdfastd ui --dir /var/lib/holdfast/ui/page --user 65534 --backend unix://backend.sock --session-key-file session.key",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log, err := loggerOf(cmd)
			if err != nil {
				return err
			}
			debug.SetGCPercent(uiGCPercent)
			return web.Run(cmd.Context(), o, log.With(logging.KeyDaemon, "ui"))
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Listen, "listen", "127.0.0.1:8470", "address to listen on")
	f.StringVar(&o.Dir, "dir", "", "working directory; the process enters it before switching to --user")
	f.IntVar(&o.User, "user", 0, "user and group ID to switch to; required if root starts the process")
	f.StringVar(&o.Backend, "backend", "", "unix://PATH of the supervisor's socket for the web page, or https://HOST:PORT of the operator")
	f.StringVar(&o.BackendCerts, "backend-certs", "", "directory with the client certificate for the operator")
	f.StringVar(&o.SessionKeyFile, "session-key-file", "",
		"file with the key that signs login links and sessions; changing the key invalidates all of them")
	f.StringVar(&o.ClusterID, "cluster-id", "", "the cluster's fsid, which keeps the cookies of several clusters apart")
	f.StringVar(&o.TLSCert, "tls-cert", "", "PEM file with the certificate chain; it is read again when it changes")
	f.StringVar(&o.TLSKey, "tls-key", "", "PEM file with the certificate's key (default: the file of --tls-cert)")
	f.StringVar(&o.URL, "url", "", "URL under which browsers reach the web page, such as through a reverse proxy")
	f.StringSliceVar(&o.Proxies, "trust-proxy", nil, "addresses or ranges of reverse proxies whose X-Forwarded-For header is trusted")
	_ = cmd.MarkFlagRequired("backend")
	_ = cmd.MarkFlagRequired("session-key-file")
	return cmd
}
