package standalone

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/overview"
	"github.com/holdfast-storage/holdfast/pkg/internal/uibackend"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/rpc/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// startUIBackend serves overviews and actions on the page's socket until stopUIBackend is called. The caller holds s.ui.mu.
func (s *Supervisor) startUIBackend(ctx context.Context) error {
	if s.ui.serving != nil {
		return nil
	}
	socket := s.uiPageFile(overview.SocketFile)
	if err := os.Remove(socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the web page's old socket: %w", err)
	}
	listener, err := (&net.ListenConfig{Control: setPrivateMode}).Listen(ctx, "unix", socket)
	if err != nil {
		return fmt.Errorf("open the web page's socket: %w", err)
	}
	if err := os.Chown(socket, uiUser, uiUser); err != nil {
		return errors.Join(fmt.Errorf("give the web page access to its socket: %w", err), listener.Close())
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	backend := uibackend.New(ctx, s.uiBackendConfig())
	var server sync.WaitGroup
	server.Go(func() {
		if err := unixhttp.Serve(ctx, listener, overview.Handler(backend)); err != nil {
			s.tools.Log.Error("the web page's backend stopped", obs.KeyError, err)
		}
	})
	s.ui.serving = func() {
		stop()
		server.Wait()
		backend.Close()
	}
	return nil
}

func (s *Supervisor) stopUIBackend() {
	if s.ui.serving != nil {
		s.ui.serving()
		s.ui.serving = nil
	}
}

func (s *Supervisor) uiBackendConfig() uibackend.Config {
	history := s.uiFile("history.json")
	return uibackend.Config{
		Identity: overview.Overview{Name: s.state.NodeName, FSID: s.state.FSID, Command: strings.TrimSpace(facts{dir: s.dir}.command())},
		Cluster:  s.uiCluster, Nodes: s.uiNodes, Storage: s.uiStorage, Coordinators: s.uiCoordinators, Act: s.uiAct, Log: s.tools.Log,
		Events: s.gap.events(),
		OrderLocal: func(ctx context.Context, p overview.Plan, verb overview.Verb, token string) error {
			_, err := agentapi.NewClient(s.dir).Do(ctx, p.ID, agentapi.Verb(verb), token)
			return err
		},
		Load: func(context.Context) ([]byte, error) {
			data, err := os.ReadFile(history)
			if errors.Is(err, fs.ErrNotExist) {
				return nil, nil
			}
			return data, err
		},
		Save: func(_ context.Context, data []byte) error { return durable.WriteFile(history, data, 0o600) },
	}
}

func (s *Supervisor) uiCluster(ctx context.Context) (uibackend.Cluster, error) {
	starting := s.isInTransition() // the status may take until after the start
	c := uibackend.Cluster{Status: *s.Status(ctx), Targets: uibackend.Targets(s.notifyTargets(ctx))}
	c.InTransition = starting || s.isInTransition()
	seen, _, _ := s.watch.snapshot()
	c.Snapshot = seen.Snapshot
	for _, d := range c.Status.Daemons {
		c.Daemons = append(c.Daemons, overview.Daemon{Name: d.Name, Running: d.State == localapi.DaemonRunning, Restarts: d.Restarts})
	}
	return c, nil
}

func (s *Supervisor) uiAgent() overview.Client {
	return overview.Client{HTTP: unixhttp.NewClient(agentapi.Socket(s.dir)), URL: "http://agent", Peer: "the agent"}
}

// uiNodes returns the agent's report for the web page. It returns no node if the user chose to run no agent.
func (s *Supervisor) uiNodes(ctx context.Context) ([]overview.Node, error) {
	node, err := overview.Call[overview.Node](ctx, s.uiAgent(), overview.PathNode, struct{}{})
	if errors.Is(err, fault.Unavailable) && s.state.NoAgent {
		return nil, nil
	}
	return []overview.Node{node}, err
}

// uiCoordinators connects with a certificate in the user's name, which exists only in memory.
func (s *Supervisor) uiCoordinators(_ context.Context, user string) (*coordinatorapi.Client, error) {
	ca, err := certs.ReadCA(s.coordinatorDir(caDir))
	if err != nil {
		return nil, err
	}
	pair, err := ca.Issue(certs.Identity{Role: certs.Admin, Name: uibackend.CertificateName(user)}, time.Now())
	if err != nil {
		return nil, err
	}
	store, err := certs.Hold(ca.Cert, pair)
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, s.coordinatorAddresses()), nil
}

func (s *Supervisor) uiAct(ctx context.Context, a overview.Action) (overview.Result, error) {
	switch a.Verb {
	case overview.Locate, overview.PlanStack, overview.PlanAdd, overview.PlanReplace, overview.PlanOSD:
		return s.uiAgent().Act(ctx, a)
	case overview.CreateVolume, overview.GrowVolume, overview.SnapshotVolume:
		return overview.Result{}, s.changeVolume(ctx, a)
	case overview.TestTarget:
		return overview.Result{}, s.testNotifyTarget(ctx, a.Name)
	case overview.EndSessions:
		return overview.Result{}, s.newSessionKey()
	}
	return overview.Result{}, fault.New(fault.Unsupported, "the action %q is not supported", a.Verb)
}
