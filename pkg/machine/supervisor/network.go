package supervisor

import (
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// plainNetworkChecks reports a cluster that listens on the network without encryption. It is only a note, because the user may have
// chosen that.
func (in *installation) plainNetworkChecks() []health.Check {
	if in.isClient() || isLoopback(in.state.Address) || in.clusterConfig().Encrypted {
		return nil
	}
	f := facts{dir: in.dir}
	action := fmt.Sprintf("run `%s`", f.command("network", "encrypt"))
	if !in.isMember() {
		action = fmt.Sprintf("run `%s`, then `%s`", f.command("invite", "--ttl", "1s"), f.command("network", "encrypt", "--allow-pause"))
	}
	return []health.Check{{
		Code: string(codes.NetworkUnencrypted), Severity: health.Info, Action: action,
		Message: "anybody on the network can read and change Ceph's traffic; to encrypt it, " + action,
	}}
}
