package page

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/support"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/datadir"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/listen"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/uibackend"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/uitasks"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/rpc/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// startBackend serves overviews and actions on the page's socket until stopBackend is called. The caller holds p.mu.
func (p *Page) startBackend(ctx context.Context) error {
	if p.serving != nil {
		return nil
	}
	socket := p.workFile(overview.SocketFile)
	listener, err := listen.Private(ctx, socket)
	if err != nil {
		return fmt.Errorf("open the web page's socket: %w", err)
	}
	if err := os.Chown(socket, nobody, nobody); err != nil {
		return errors.Join(fmt.Errorf("give the web page access to its socket: %w", err), listener.Close())
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	backend := uibackend.New(ctx, p.backendConfig())
	var server sync.WaitGroup
	server.Go(func() {
		if err := unixhttp.Serve(ctx, listener, overview.Handler(backend)); err != nil {
			p.Log.Error("the web page's backend stopped", obs.KeyError, err)
		}
	})
	p.serving = func() {
		stop()
		server.Wait()
		backend.Close()
	}
	return nil
}

func (p *Page) stopBackend() {
	if p.serving != nil {
		p.serving()
		p.serving = nil
	}
}

func (p *Page) backendConfig() uibackend.Config {
	history := p.file("history.json")
	return uibackend.Config{
		Identity: overview.Overview{Name: p.NodeName, FSID: p.FSID, Command: strings.TrimSpace(datadir.Command(p.Dir))},
		Cluster:  p.cluster.Describe, Nodes: p.nodes, Storage: p.listStorage, Coordinators: p.dialCoordinators, Act: p.act, Log: p.Log,
		Events: p.Events, Prepare: p.tasks().Prepare, Reader: p.tasks(), Logs: support.Logs{Dir: p.Dir}, Accounts: p.accounts,
		Measure: func(ctx context.Context) (overview.Point, error) {
			c, err := p.Connect(ctx)
			if err != nil {
				return overview.Point{}, err
			}
			return uibackend.Measure(ctx, c)
		},
		OrderLocal: func(ctx context.Context, local agentapi.PlanReport, verb overview.Verb, token string) error {
			_, err := agentapi.NewClient(p.Dir).Do(ctx, local.ID, agentapi.Verb(verb), token)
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

func (p *Page) tasks() uitasks.Machine {
	return uitasks.Machine{
		Dir: p.Dir, Name: p.NodeName, Executable: p.Executable, IsMember: p.IsMember, Backups: p.Backups, Coordinators: p.dialCoordinators,
	}
}

func (p *Page) agent() overview.Client {
	return overview.Client{HTTP: unixhttp.NewClient(agentapi.Socket(p.Dir)), URL: "http://agent", Peer: "the agent"}
}

// nodes returns the agent's report for the web page. It returns no node if the user chose to run no agent.
func (p *Page) nodes(ctx context.Context) ([]agentapi.Node, error) {
	node, err := overview.Call[agentapi.Node](ctx, p.agent(), agentapi.PathNode, struct{}{})
	if errors.Is(err, fault.Unavailable) && p.NoAgent {
		return nil, nil
	}
	return []agentapi.Node{node}, err
}

// dialCoordinators connects with a certificate in the user's name, which exists only in memory.
func (p *Page) dialCoordinators(_ context.Context, user string) (*coordinatorapi.Client, error) {
	ca, err := certs.ReadCA(p.CADir)
	if err != nil {
		return nil, err
	}
	pair, err := ca.Issue(certs.Identity{Role: certs.Admin, Name: uibackend.CertificateName(user)}, time.Now(), certs.Life)
	if err != nil {
		return nil, err
	}
	store, err := certs.Hold(ca.Cert, pair)
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, p.cluster.CoordinatorAddresses()), nil
}

func (p *Page) act(ctx context.Context, a overview.Action) (overview.Result, error) {
	switch a.Verb {
	case overview.Locate, overview.PlanStack, overview.PlanAdd, overview.PlanReplace, overview.PlanOSD, overview.PlanNewDisk,
		overview.PlanFormat:
		return p.agent().Act(ctx, a)
	case overview.CreateVolume, overview.GrowVolume, overview.SnapshotVolume:
		return overview.Result{}, p.changeVolume(ctx, a)
	case overview.TestTarget:
		return overview.Result{}, p.cluster.TestTarget(ctx, a.Name)
	case overview.EndSessions:
		return overview.Result{}, p.newSessionKey()
	}
	return overview.Result{}, fault.New(fault.Unsupported, "the action %q is not supported", a.Verb)
}
