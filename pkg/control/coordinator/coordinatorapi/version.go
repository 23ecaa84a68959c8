package coordinatorapi

import (
	"context"
	"fmt"

	"google.golang.org/grpc/metadata"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// userAgentFormat tells the coordinators with each call which cluster version the client supports.
const userAgentFormat = "holdfast/%d"

// VersionOfCaller returns the newest cluster version that the client of a call supports.
func VersionOfCaller(ctx context.Context) clusterversion.Version {
	version := clusterversion.Oldest
	for _, value := range metadata.ValueFromIncomingContext(ctx, "user-agent") {
		_, _ = fmt.Sscanf(value, userAgentFormat, &version) // the oldest version sends none
	}
	return version
}

// ClusterVersion queries the leader.
func (c *Client) ClusterVersion(ctx context.Context) (clusterversion.State, error) {
	s, err := Once(ctx, c, func(ctx context.Context, api Member, o ...CallOption) (*coordinatorv1.Status, error) {
		return api.GetStatus(ctx, &coordinatorv1.GetStatusRequest{}, o...)
	})
	return VersionIn(s), err
}

// RaiseVersion reports that all machines of the roster support this program's cluster version. The leader raises the version unless a
// coordinator or an agent holds it back. It returns fault.Unsupported if the leader runs the oldest version.
func (c *Client) RaiseVersion(ctx context.Context) (clusterversion.State, error) {
	m, err := Call(ctx, c, func(ctx context.Context, api Member, o ...CallOption) (*coordinatorv1.ClusterVersion, error) {
		return api.RaiseVersion(ctx, &coordinatorv1.RaiseVersionRequest{Machines: int64(clusterversion.Current)}, o...)
	})
	return versionOf(m), err
}

// VersionIn returns the cluster version in a coordinator's status. Only the leader names all members that hold it back.
func VersionIn(s *coordinatorv1.Status) clusterversion.State {
	if s != nil && s.GetClusterVersion() == nil {
		return clusterversion.Survey(clusterversion.Oldest,
			[]clusterversion.Member{{Name: "coordinator " + s.GetName(), Version: clusterversion.Oldest}})
	}
	return versionOf(s.GetClusterVersion())
}

func versionOf(m *coordinatorv1.ClusterVersion) clusterversion.State {
	s := clusterversion.State{Version: clusterversion.Version(m.GetVersion())}
	for _, member := range m.GetHeldBackBy() {
		s.Behind = append(s.Behind, clusterversion.Member{Name: member.GetName(), Version: clusterversion.Version(member.GetVersion())})
	}
	return s
}

// VersionMessage encodes a state.
func VersionMessage(s clusterversion.State) *coordinatorv1.ClusterVersion {
	m := &coordinatorv1.ClusterVersion{Version: int64(s.Version)}
	for _, member := range s.Behind {
		m.HeldBackBy = append(m.HeldBackBy, &coordinatorv1.MemberVersion{Name: member.Name, Version: int64(member.Version)})
	}
	return m
}
