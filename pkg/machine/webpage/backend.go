package webpage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/support"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage/tasks"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// startBackend serves overviews and actions on the page's socket until stopBackend is called. The caller holds p.mu.
func (p *Page) startBackend(ctx context.Context) error {
	if p.serving != nil {
		return nil
	}
	socket := p.workFile(model.SocketFile)
	listener, err := listen.Private(ctx, socket)
	if err != nil {
		return fmt.Errorf("open the web page's socket: %w", err)
	}
	if err := os.Chown(socket, nobody, nobody); err != nil {
		return errors.Join(fmt.Errorf("give the web page access to its socket: %w", err), listener.Close())
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	backend := backend.New(ctx, p.backendConfig())
	p.backend.Store(backend)
	var server sync.WaitGroup
	server.Go(func() {
		if err := jsonrpc.Serve(ctx, listener, model.Handler(backend)); err != nil {
			p.Log.Error("the web page's backend stopped", logging.KeyError, err)
		}
	})
	p.serving = func() {
		stop()
		server.Wait()
		backend.Close()
		p.backend.Store(nil)
	}
	return nil
}

func (p *Page) stopBackend() {
	if p.serving != nil {
		p.serving()
		p.serving = nil
	}
}

// record adds an event, also while the page is off. The caller is the backend, or holds p.mu.
func (p *Page) record(ctx context.Context, user, text string) {
	b := p.backend.Load()
	if b == nil {
		config := p.backendConfig()
		config.Measure = nil
		b = backend.New(ctx, config)
		defer b.Close()
	}
	b.Record(ctx, user, text)
}

func (p *Page) backendConfig() backend.Config {
	history := p.file("history.json")
	return backend.Config{
		Identity: model.Overview{Name: p.NodeName, FSID: p.FSID, Command: strings.TrimSpace(datadir.Command(p.Dir))},
		Cluster:  p.cluster.Describe, Nodes: p.nodes, Storage: p.listStorage, Coordinators: p.dialCoordinators, Act: p.act, Log: p.Log,
		Events: p.Events, Prepare: p.tasks().Prepare, Reader: p.tasks(), Logs: support.Logs{Dir: p.Dir}, Accounts: p.accounts,
		Measure: func(ctx context.Context) (backend.Reading, error) {
			c, err := p.Connect(ctx)
			if err != nil {
				return backend.Reading{}, err
			}
			return backend.Measure(ctx, c)
		},
		OrderLocal: func(ctx context.Context, local agentapi.PlanReport, verb model.Verb, token string) error {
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

func (p *Page) tasks() tasks.Machine {
	return tasks.Machine{
		Dir: p.Dir, Name: p.NodeName, Executable: p.Executable, IsMember: p.IsMember, Backups: p.Backups, Coordinators: p.dialCoordinators,
	}
}

func (p *Page) agent() model.Client {
	return model.Client{Client: jsonrpc.Client{
		HTTP: jsonrpc.NewUnixClient(agentapi.Socket(p.Dir)), Peer: "the agent", MayRetry: true,
	}}
}

// nodes returns the agent's report for the web page. It returns no node if the user chose to run no agent.
func (p *Page) nodes(ctx context.Context) ([]agentapi.Node, error) {
	node, err := p.agent().Call[agentapi.Node](ctx, http.MethodPost, agentapi.PathNode, struct{}{})
	if errors.Is(err, fault.Unavailable) && p.NoAgent {
		return nil, nil
	}
	return []agentapi.Node{node}, err
}

// dialCoordinators connects with a certificate in the user's name, which exists only in memory.
func (p *Page) dialCoordinators(_ context.Context, user string) (*coordinatorapi.Client, error) {
	ca, err := pki.ReadCA(p.CADir)
	if err != nil {
		return nil, err
	}
	pair, err := ca.Issue(pki.Identity{Role: pki.Admin, Name: backend.CertificateName(user)}, time.Now(), pki.Life)
	if err != nil {
		return nil, err
	}
	store, err := pki.Hold(ca.Cert, pair)
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, p.cluster.CoordinatorAddresses()), nil
}

func (p *Page) act(ctx context.Context, a model.Action) (model.Result, error) {
	switch a.Verb {
	case model.Locate, model.PlanStack, model.PlanAdd, model.PlanReplace, model.PlanOSD, model.PlanNewDisk,
		model.PlanFormat:
		return p.agent().Act(ctx, a)
	case model.CreateVolume, model.GrowVolume, model.SnapshotVolume:
		return p.changeVolume(ctx, a)
	case model.TestTarget:
		return model.Result{}, p.cluster.TestTarget(ctx, a.Name)
	case model.EndSessions:
		return model.Result{}, p.newSessionKey()
	}
	return model.Result{}, fault.New(fault.Unsupported, "the action %q is not supported", a.Verb)
}
