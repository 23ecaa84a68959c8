package connect

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// AddCoordinatorFlags adds the flags for connecting to the coordinators.
func AddCoordinatorFlags(cmd *cobra.Command) {
	flags := cmd.PersistentFlags()
	flags.String("certs", "", `directory with your client certificate from "holdfast coordinator init" (default: $`+CertsVariable+", "+
		`then the directory that "holdfast up" created in --data-dir, then `+defaultCertsDir+")")
	flags.StringSlice("endpoints", nil,
		"HOST:PORT of the coordinators, or srv:NAME to look them up in the SRV records of NAME (default: "+
			"read from the \"endpoints\" file in --certs)")
	flags.Duration("timeout", 30*time.Second, "timeout for finding the leader among the coordinators")
}

// The default locations of the user's certificate.
const (
	CertsVariable   = "HOLDFAST_CERTS"
	defaultCertsDir = "/etc/holdfast/admin"
)

// CertsOf finds the directory of the user's certificate. It also reports whether the user explicitly asked for the coordinators, and
// whether the directory exists.
func CertsOf(cmd *cobra.Command) (dir string, requested, exists bool) {
	if dir, _ = cmd.Flags().GetString("certs"); dir != "" {
		return dir, true, true
	}
	if dir = os.Getenv(CertsVariable); dir != "" {
		return dir, true, true
	}
	requested = cmd.Flags().Changed("endpoints")
	data, _ := cmd.Flags().GetString("data-dir")
	for _, dir = range []string{filepath.Join(supervisorapi.CoordinatorDir(data), supervisorapi.AdminDir), defaultCertsDir} {
		if _, err := os.Stat(dir); err == nil {
			return dir, requested, true
		}
	}
	return defaultCertsDir, requested, false
}

// Coordinators connects to the coordinators that the command's flags name.
func Coordinators(cmd *cobra.Command) (*coordinatorapi.Client, error) {
	dir, _, _ := CertsOf(cmd)
	store, err := pki.Open(dir)
	if errors.Is(err, fault.NotFound) {
		return nil, fault.New(fault.NotFound, "%w; set --certs to the directory that `holdfast coordinator init` created", err)
	}
	if err != nil {
		return nil, err
	}
	expiryWarningOnce.Do(func() {
		fmt.Fprint(cmd.ErrOrStderr(), certExpiryWarning(dir, store.Identity(), store.Expires(), time.Now()))
	})
	addresses, _ := cmd.Flags().GetStringSlice("endpoints")
	if len(addresses) == 0 {
		if addresses, err = coordinatorapi.Endpoints(dir); err != nil {
			return nil, fmt.Errorf("--endpoints is not set, and the coordinators' addresses cannot be found: %w", err)
		}
	}
	return coordinatorapi.New(store, addresses), nil
}

// expiryWarningOnce prints the expiry warning only once, because some commands connect twice.
var expiryWarningOnce sync.Once

// certExpiryWarning returns a warning if the certificate in dir expires soon, or "".
func certExpiryWarning(dir string, id pki.Identity, ends, now time.Time) string {
	if ends.Sub(now) >= pki.Soon {
		return ""
	}
	verb := "expires"
	if !ends.After(now) {
		verb = "has expired"
	}
	return fmt.Sprintf("your certificate %s (%s); renew it with `holdfast coordinator certificate %s --ca DIR --role %s --name %s`\n",
		verb, ends.Local().Format(time.DateTime), shell.Quote(dir), shell.Quote(string(id.Role)), shell.Quote(id.Name))
}

// WithCoordinators calls the given function with a client and a deadline.
func WithCoordinators(cmd *cobra.Command, do func(context.Context, *coordinatorapi.Client) error) error {
	client, err := Coordinators(cmd)
	if err != nil {
		return err
	}
	defer client.Close()
	timeout, _ := cmd.Flags().GetDuration("timeout")
	ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
	defer cancel()
	return do(ctx, client)
}

// CompleteNames returns a shell completion for names that the coordinators list.
func CompleteNames[V any](list func(context.Context, *coordinatorapi.Client) ([]V, error), name func(V) string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
		_ = WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
			all, err := list(ctx, c)
			for _, v := range all {
				if n := name(v); strings.HasPrefix(n, prefix) {
					names = append(names, n)
				}
			}
			return err
		})
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
