package sharecmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/debianservers"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

const disableServersFlag = "disable-default-servers"

// AddDisableServersFlag adds the flag that OfferToDisableServers reads.
func AddDisableServersFlag(cmd *cobra.Command) {
	cmd.Flags().Bool(disableServersFlag, false,
		"without asking, disable Debian's own Samba, wsdd or NFS-Ganesha if they have their default configuration")
}

// OfferToDisableServers handles the servers that Debian has started on this machine, and that would take the shares' ports, also after the
// next boot. It reports whether they were only shown, by a dry run.
func OfferToDisableServers(cmd *cobra.Command, protocols []share.Protocol) (wouldDisable bool, _ error) {
	machine := debianservers.Machine{Root: "/", Runner: command.System{}}
	units := machine.Unused(cmd.Context(), protocols...)
	if len(units) == 0 {
		return false, nil
	}
	o, err := connect.CallSupervisor(cmd, shareapi.List, jsonrpc.None{})
	if err != nil {
		return false, err
	}
	names, stderr := strings.Join(units, ", "), cmd.ErrOrStderr()
	switch isRequested, _ := cmd.Flags().GetBool(disableServersFlag); {
	case isRequested && console.IsDryRun(cmd):
		fmt.Fprintf(stderr, "- Debian's own servers: %s (dry run: nothing was changed)\n", names)
		return true, nil
	case isRequested:
	case o.Address.IsValid() && len(o.Shares) > 0: // they coexist, or the shares' status reports the conflict
		return false, nil
	case console.IsInteractive(cmd) && console.AskYes(cmd, "Debian has started "+
		names+" with the default configuration, on the shares' ports. Disable them?"):
	default:
		fmt.Fprintf(stderr, "note: Debian has started %s with the default configuration, on the shares' ports: add --%s\n",
			names, disableServersFlag)
		return false, nil
	}
	if err := machine.Disable(cmd.Context(), units); err != nil {
		return false, err
	}
	fmt.Fprintln(stderr, "- Debian's own servers:", names)
	return false, nil
}
