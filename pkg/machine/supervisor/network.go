package supervisor

import (
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

//holdfast:checks one-machine members

// plainNetworkChecks reports a cluster that listens on the network without encryption. It is only a note, because the user may have
// chosen that.
func plainNetworkChecks(in *installation.Installation) []health.Check {
	if in.IsClient() || installation.IsLoopback(in.State.Address) || in.ClusterConfig().Encrypted {
		return nil
	}
	f := verdict.Facts{Dir: in.Dir}
	action := fmt.Sprintf("run `%s`", f.Command("network", "encrypt"))
	if !in.IsMember() {
		action = fmt.Sprintf("run `%s`, then `%s`", f.Command("invite", "--ttl", "1s"), f.Command("network", "encrypt", "--allow-pause"))
	}
	return []health.Check{{
		Code: string(codes.NetworkUnencrypted), Severity: health.Info, Action: action,
		Message: "anybody on the network can read and change Ceph's traffic; to encrypt it, " + action,
	}}
}
