package coordinator

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
)

// liveMember is a coordinator with a real log on a loopback port.
type liveMember struct {
	raftnode.Member

	node   *raftnode.Node
	server *Server
	api    *grpc.Server
	key    string
}

// startMember starts a coordinator with an empty directory. c1 bootstraps a cluster, and the others wait to be added. The member "ancient"
// lacks the Rosters service, and "released" reports clusterversion.Oldest.
func startMember(t *testing.T, ca pki.Pair, name string) liveMember {
	t.Helper()
	store := pkitest.Store(t, ca, pki.Identity{Role: pki.Coordinator, Name: name})
	port, err := store.Listen(t.Context(), "127.0.0.1:0", map[pki.Protocol][]pki.Role{
		pki.GRPC: {pki.Coordinator, pki.Admin, pki.Agent}, pki.Raft: {pki.Coordinator},
	})
	if err != nil {
		t.Fatal(err)
	}
	m := liveMember{Member: raftnode.Member{Name: name, Address: port.For(pki.GRPC).Addr().String()}, key: store.KeyHash()}
	config := raftnode.Config{Name: name, Dir: t.TempDir(), Address: m.Address, Listener: port.For(pki.Raft), Certs: store, Stall: time.Hour}
	if name == "c1" {
		config.Members = []raftnode.Member{m.Member}
	}
	if m.node, err = raftnode.Start(config); err != nil {
		t.Fatal(err)
	}
	m.server = New(m.node, m.node, store, nil, nil, slog.New(slog.DiscardHandler))
	m.api = grpc.NewServer(grpc.Creds(identityCredentials{}))
	switch name {
	case "ancient":
	case "released":
		coordinatorv1.RegisterRostersServer(m.api, releasedRosters{})
	default:
		m.api = m.server.GRPC()
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = m.api.Serve(port.For(pki.GRPC)) })
	t.Cleanup(func() {
		m.api.Stop()
		serving.Wait()
		_, _ = m.node.Close(), port.Close()
	})
	return m
}

func clientOf(t *testing.T, store *pki.Store, m liveMember) *coordinatorapi.Client {
	t.Helper()
	client := coordinatorapi.New(store, []string{m.Address})
	t.Cleanup(client.Close)
	return client
}

func addThrough(ctx context.Context, client *coordinatorapi.Client, m liveMember) error {
	_, err := coordinatorapi.Call(ctx, client,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
			return api.AddMember(ctx, &coordinatorv1.AddMemberRequest{Member: &coordinatorv1.Member{Name: m.Name, Address: m.Address}}, o...)
		})
	return err
}

func requireError(t *testing.T, err, class error, text string) {
	t.Helper()
	if !errors.Is(err, class) || err != nil && !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want %v with %q", err, class, text)
	}
}

func TestTheRosterIsSwappedAndRevokesKeys(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ca := pkitest.CA(t)
	c1 := startMember(t, ca, "c1")
	leaving := pkitest.Store(t, ca, pki.Identity{Role: pki.Admin, Name: "b"})
	client, other := clientOf(t, pkitest.Store(t, ca, pki.Identity{Role: pki.Admin, Name: "a"}), c1), clientOf(t, leaving, c1)
	if r, err := other.Roster(ctx); err != nil || r.Revision != 0 {
		t.Fatalf("the first read: %v, %v", r, err)
	}
	_, err := clientOf(t, pkitest.Store(t, ca, pki.Identity{Role: pki.Agent, Name: "n1"}), c1).Roster(ctx)
	requireError(t, err, fault.Denied, "may not call")
	_, err = c1.node.Apply(ctx, fsm.NewCommand("n1", "", time.Now(), &fsm.ReportNode{Node: "n1", Boot: "b", Inventory: []byte(`{}`)}))
	requireError(t, err, nil, "")

	r := coordinatorapi.Roster{Revision: 5, Data: []byte(`{"a": "<"}`), Revoked: []string{leaving.KeyHash()}, Gone: []string{"n1", "n9"}}
	for range 2 {
		requireError(t, client.SetRoster(ctx, 0, r, "removed n1"), nil, "")
	}
	c1.node.View(func(s *fsm.State) {
		if n := len(s.History); len(s.Nodes) != 0 || s.History[n-1].What != "removed n1" || n > 1 && s.History[n-2].On == "roster" {
			t.Errorf("nodes %v, history %v", s.Nodes, s.History)
		}
	})
	_, _, err = other.LocalRoster(ctx, c1.Address)
	requireError(t, err, fault.Denied, "revoked")
	requireError(t, client.SetRoster(ctx, 0, coordinatorapi.Roster{Revision: 5, Data: []byte(`1`)}, ""), fault.Aborted, "revision 5")
	requireError(t, client.SetRoster(ctx, 5, r, ""), fault.Invalid, "must be greater")
	requireError(t, client.SetRoster(ctx, 5, coordinatorapi.Roster{Revision: 6, Data: []byte(`{`)}, ""), fault.Invalid, "JSON")
	large := coordinatorapi.Roster{Revision: 6, Data: []byte(`"` + strings.Repeat("x", 1<<20) + `"`)}
	requireError(t, client.SetRoster(ctx, 5, large, ""), fault.Range, "limit")

	backup, err := fsm.New().Encode()
	requireError(t, errors.Join(err, c1.server.restore(ctx, backup)), nil, "")
	index := c1.node.CommitIndex()
	got, leads, err := client.LocalRoster(ctx, c1.Address)
	if err != nil || !leads || got.Revision != 5 || len(got.Revoked) != 1 || c1.node.CommitIndex() != index {
		t.Errorf("after a restore: %v, leads %v, %v; index %d, before the read %d", got, leads, err, c1.node.CommitIndex(), index)
	}
}

func TestRaftAndMetricsRefuseARevokedCoordinator(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ca := pkitest.CA(t)
	c1, removed := startMember(t, ca, "c1"), pkitest.Store(t, ca, pki.Identity{Role: pki.Coordinator, Name: "c2"})
	client := clientOf(t, pkitest.Store(t, ca, pki.Identity{Role: pki.Admin, Name: "a"}), c1)
	server := httptest.NewUnstartedServer(c1.server.MetricsHandler())
	server.Listener = metrics.Guard(server.Listener, pkitest.Store(t, ca, pki.Identity{Role: pki.Coordinator, Name: "c1"}))
	server.Start()
	defer server.Close()
	reader := &http.Client{Transport: &http.Transport{TLSClientConfig: removed.Client(pki.HTTP, pki.Coordinator, "")}}
	defer reader.CloseIdleConnections()
	dial := func() (net.Conn, error) {
		return (&tls.Dialer{Config: removed.Client(pki.Raft, pki.Coordinator, "")}).DialContext(ctx, "tcp", c1.Address)
	}
	transport := raft.NewNetworkTransport(dialOnly{dial: dial, closed: make(chan struct{})}, 1, time.Minute, io.Discard)
	defer transport.Close()
	check := func(isServed bool) {
		t.Helper()
		request := raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("c2")}}
		if err := transport.RequestPreVote("c1", "c1", &request, &raft.RequestPreVoteResponse{}); (err == nil) != isServed {
			t.Errorf("raft: %v", err)
		}
		response, err := reader.Get("https://" + server.Listener.Addr().String() + "/healthz")
		requireError(t, err, nil, "")
		_, _ = io.Copy(io.Discard, response.Body) // keeps the connection
		response.Body.Close()
		if (response.StatusCode == http.StatusOK) != isServed {
			t.Errorf("metrics: %s", response.Status)
		}
	}
	check(true)
	r := coordinatorapi.Roster{Revision: 1, Data: []byte(`{}`), Revoked: []string{removed.KeyHash()}}
	requireError(t, client.SetRoster(ctx, 0, r, ""), nil, "")
	check(false) // on the open connections
	reader.CloseIdleConnections()
	check(false)
}

// revokeOneOfTwo starts a leader and a follower, revokes the one with this index, and checks that they still commit.
func revokeOneOfTwo(ctx context.Context, t *testing.T, revoked int) (client *coordinatorapi.Client, both [2]liveMember) {
	t.Helper()
	ca := pkitest.CA(t)
	both[0], both[1] = startMember(t, ca, "c1"), startMember(t, ca, "c2")
	client = clientOf(t, pkitest.Store(t, ca, pki.Identity{Role: pki.Admin, Name: "a"}), both[0])
	requireError(t, addThrough(ctx, client, both[1]), nil, "")
	r := coordinatorapi.Roster{Revision: 1, Data: []byte(`{}`), Revoked: []string{both[revoked].key}}
	requireError(t, client.SetRoster(ctx, 0, r, ""), nil, "")
	r.Revision++
	requireError(t, client.SetRoster(ctx, 1, r, ""), nil, "")
	return client, both
}

func TestARevokedCoordinatorStillVotesForItsOwnRemoval(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client, both := revokeOneOfTwo(ctx, t, 1)
	c2 := both[1]
	_, err := coordinatorapi.Call(ctx, client,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
			return api.RemoveMember(ctx, &coordinatorv1.RemoveMemberRequest{Name: c2.Name}, o...)
		})
	requireError(t, err, nil, "")
}

func TestARevokedLeaderCanRemoveItself(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, both := revokeOneOfTwo(ctx, t, 0)
	c1, c2 := both[0], both[1]
	// The result may be unknown to c1, because c2 disconnects it as soon as it has stored the new configuration.
	t.Log("the removal returned:", c1.node.Remove(ctx, c1.Name))
	requireError(t, wait.Until(ctx, 20*time.Millisecond, func() (bool, error) {
		members, err := c2.node.Members()
		return len(members) == 1 && c2.node.Leader().Name == c2.Name, err
	}), nil, "")
}

// dialOnly is a raft.StreamLayer that accepts no connections.
type dialOnly struct {
	dial   func() (net.Conn, error)
	closed chan struct{}
}

func (d dialOnly) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) { return d.dial() }
func (d dialOnly) Accept() (net.Conn, error)                                { <-d.closed; return nil, net.ErrClosed }
func (d dialOnly) Close() error                                             { close(d.closed); return nil }
func (dialOnly) Addr() net.Addr                                             { return &net.TCPAddr{} }
