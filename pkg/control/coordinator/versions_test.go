package coordinator

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

type releasedRosters struct {
	coordinatorv1.UnimplementedRostersServer
}

func (releasedRosters) GetLogVersion(context.Context, *coordinatorv1.GetLogVersionRequest) (*coordinatorv1.LogVersion, error) {
	return &coordinatorv1.LogVersion{Newest: uint32(clusterversion.Oldest)}, nil
}

// startLeader returns once the member leads.
func startLeader(t *testing.T, ca pki.Pair) (liveMember, *coordinatorapi.Client) {
	t.Helper()
	c1 := startMember(t, ca, "c1")
	client := clientOf(t, pkitest.Store(t, ca, pki.Identity{Role: pki.Admin, Name: "a"}), c1)
	leads := func() (bool, error) { _, ok := c1.node.Leads(); return ok, nil }
	requireError(t, wait.Until(t.Context(), 10*time.Millisecond, leads), nil, "")
	return c1, client
}

// requireVersion tries a rise as FollowVersions does, and compares the status.
func (m liveMember) requireVersion(t *testing.T, client *coordinatorapi.Client, want string) {
	t.Helper()
	_, err := m.server.raiseVersion(t.Context(), clusterversion.Unknown)
	requireError(t, err, nil, "")
	if got, err := client.ClusterVersion(t.Context()); fmt.Sprint(got.Version, got.Behind) != want {
		t.Fatalf("got %s, %v; want %s", got, err, want)
	}
}

func TestClusterVersionWaitsForAllCoordinators(t *testing.T) {
	ctx, ca := t.Context(), pkitest.CA(t)
	c1, client := startLeader(t, ca)
	c2, c3, released := startMember(t, ca, "c2"), startMember(t, ca, "c3"), startMember(t, ca, "released")
	requireError(t, addThrough(ctx, client, startMember(t, ca, "ancient")), fault.Precondition, "too old")
	requireError(t, errors.Join(addThrough(ctx, client, c2), addThrough(ctx, client, c3), addThrough(ctx, client, released)), nil, "")
	c3.api.Stop()
	c1.requireVersion(t, client, "5 [{coordinator c3 0} {coordinator released 5}]")

	_, err := c1.node.Apply(ctx, fsm.NewCommand("a", "", time.Now(), &fsm.SetThrottle{}))
	requireError(t, err, nil, "")
	var earlier []byte
	c1.node.View(func(s *fsm.State) { earlier, err = s.Encode() })
	newer := fsm.New()
	newer.Version = int(clusterversion.Current)
	backup, unencoded := newer.Encode()
	requireError(t, errors.Join(err, unencoded), nil, "")
	requireError(t, c1.server.restore(ctx, backup), fault.Precondition, "coordinator released")

	requireError(t, c1.node.Remove(ctx, "released"), nil, "")
	c1.requireVersion(t, client, "5 [{coordinator c3 0}]")
	requireError(t, c1.node.Remove(ctx, "c3"), nil, "")
	c1.requireVersion(t, client, "6 []")
	requireError(t, addThrough(ctx, client, released), fault.Precondition, "upgrade it")
	requireError(t, c1.server.restore(ctx, earlier), nil, "")
	if got := c1.server.clusterVersion(); got != clusterversion.Current {
		t.Errorf("after the restore of an older backup, the version is %d", got)
	}
}

func TestClusterVersionWaitsForAgentsAndThenRefusesOldOnes(t *testing.T) {
	ctx, ca := t.Context(), pkitest.CA(t)
	c1, client := startLeader(t, ca)
	report := &coordinatorv1.ReportNodeRequest{Boot: "b", Inventory: []byte(`{}`)}
	certs := pkitest.Store(t, ca, pki.Identity{Role: pki.Agent, Name: "n1"})
	conn, err := grpc.NewClient(c1.Address, grpc.WithTransportCredentials(credentials.NewTLS(certs.Client(pki.GRPC, pki.Coordinator, ""))))
	requireError(t, err, nil, "")
	defer conn.Close()
	released := coordinatorv1.NewCoordinatorClient(conn)
	_, err = released.ReportNode(ctx, report)
	requireError(t, err, nil, "")
	deleted := fsm.NewCommand("n2", "", time.Now(), &fsm.ReportNode{Node: "n2", Boot: "b", Inventory: []byte(`{}`)})
	_, err = c1.node.Apply(ctx, deleted)
	requireError(t, err, nil, "")
	c1.requireVersion(t, client, "5 [{agent n1 5} {agent n2 0}]")

	upgraded, err := clientOf(t, certs, c1).At(c1.Address)
	requireError(t, err, nil, "")
	_, err = upgraded.ReportNode(ctx, report)
	requireError(t, err, nil, "")
	c1.requireVersion(t, client, "5 [{agent n2 0}]")
	later := New(c1.node, c1.node, c1.server.certs, nil, nil, c1.server.logger)
	later.now = func() time.Time { return time.Now().Add(agentLostAfter) }
	liveMember{server: later}.requireVersion(t, client, "6 []")

	_, err = released.ReportNode(ctx, report)
	requireError(t, fault.FromStatus(err), fault.Precondition, "agent n1 runs a Holdfast for cluster version 5")
	_, err = upgraded.ReportNode(ctx, report)
	requireError(t, err, nil, "")
}

func TestClusterVersionWaitsForTheMachinesOfARoster(t *testing.T) {
	c1, client := startLeader(t, pkitest.CA(t))
	requireError(t, client.SetRoster(t.Context(), 0, coordinatorapi.Roster{Revision: 1, Data: []byte(`{}`)}, ""), nil, "")
	c1.requireVersion(t, client, "5 []")
	if got, err := client.RaiseVersion(t.Context()); got.Version != clusterversion.Current {
		t.Errorf("got %s, %v", got, err)
	}
}
