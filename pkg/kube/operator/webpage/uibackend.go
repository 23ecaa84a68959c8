package webpage

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	uiHistoryKey     = "history.json"
	uiReportsTimeout = 8 * time.Second
)

// uiSources provides the parts of the web page's backend that are specific to Kubernetes.
type uiSources struct {
	*Controller

	current func() *uiCluster
	nodes   map[string]heardNode // only one read of the nodes runs at a time
}

// heardNode holds a node's last report. It is stored here because a newly elected coordinator leader does not have it.
type heardNode struct {
	agentapi.Node

	at time.Time
}

func (c *Controller) uiBackendConfig(current func() *uiCluster) backend.Config {
	s, objects := &uiSources{Controller: c, current: current}, current().objects
	command := "kubectl holdfast -n " + shell.Quote(objects.Namespace) // without -n, the plan commands work on the local machine
	return backend.Config{
		Identity: model.Overview{Name: objects.Name, Namespace: objects.Namespace, FSID: objects.FSID, Command: command},
		Cluster:  s.readCluster, Nodes: s.readNodes, Storage: s.readStorage, Coordinators: s.dial, Act: s.act, Log: c.Log,
		Logs: podLogs{c}, Measure: s.measure,
		Load: func(ctx context.Context) ([]byte, error) {
			var history corev1.ConfigMap
			err := c.Get(ctx, client.ObjectKeyFromObject(objects.UIHistory(nil)), &history)
			return []byte(history.Data[uiHistoryKey]), client.IgnoreNotFound(err)
		},
		Save: func(ctx context.Context, data []byte) error {
			return c.Workloads.ApplyObject(ctx, objects.UIHistory(map[string]string{uiHistoryKey: string(data)}))
		},
	}
}

// readCluster evaluates the observation that the CephCluster's status comes from. It does not wait for a reconcile to write that status.
func (s *uiSources) readCluster(ctx context.Context) (c backend.Cluster, err error) {
	cluster := s.current().object
	seen, _ := s.Observer.Last(client.ObjectKeyFromObject(cluster))
	if !seen.Attempted() {
		return c, fault.New(fault.Unavailable, "the operator has not reached the monitors yet")
	}
	report := s.Data.Health(ctx, cluster, seen)
	c.Targets = backend.Targets(s.Notifier.Targets(ctx, cluster))
	c.Status, c.Snapshot = statusapi.Status{Health: report.Health, Verdict: report.Verdict, Checks: report.Checks}, seen.Snapshot
	c.Status.Protected, c.BackupsError = s.Data.Protected(ctx)
	c.Status.Mirrors = s.Data.Mirrors()
	for _, source := range approval.PoolPlans(ctx, s.Client, cluster.Namespace) {
		for _, p := range source.Plans {
			c.Plans = append(c.Plans, agentapi.PlanReport{ID: plan.ID(p.ID), Subject: p.Subject, What: p.What, Phase: p.Phase, Approval: p.Approval})
		}
	}
	var list appsv1.DeploymentList
	if err := s.List(ctx, &list, client.InNamespace(cluster.Namespace), client.MatchingLabels{pods.LabelCluster: cluster.Name}); err != nil {
		return c, fmt.Errorf("list the daemons: %w", err)
	}
	for i := range list.Items {
		if d := &list.Items[i]; d.Labels[pods.LabelDaemon] != "" {
			running := d.Status.AvailableReplicas > 0 && !workloads.IsDown(seen, d)
			c.Daemons = append(c.Daemons, model.Daemon{Name: d.Labels[pods.LabelDaemon], Running: running})
		}
	}
	slices.SortFunc(c.Daemons, func(a, b model.Daemon) int { return cmp.Compare(a.Name, b.Name) })
	return c, nil
}

func (s *uiSources) connectCeph(ctx context.Context, cluster *uiCluster) (ceph.Cluster, error) {
	to, as, err := cluster.id.Admin(cluster.monitors.Endpoints())
	if err != nil {
		return nil, err
	}
	c, err := s.Dialer.Dial(ctx, to, as)
	if err != nil {
		return nil, fmt.Errorf("no monitor responds: %w", err)
	}
	return c, nil
}

func (s *uiSources) measure(ctx context.Context) (backend.Reading, error) {
	c, err := s.connectCeph(ctx, s.current())
	if err != nil {
		return backend.Reading{}, err
	}
	return backend.Measure(ctx, c)
}

// dial connects to the coordinators with a certificate in the user's name.
func (s *uiSources) dial(_ context.Context, user string) (*coordinatorapi.Client, error) {
	cluster := s.current()
	store, err := cluster.id.Certificate(pki.Identity{Role: pki.Admin, Name: backend.CertificateName(user)})
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, pods.CoordinatorAddresses(cluster.monitors.Monitors)), nil
}

// readNodes returns every node that has an agent, whether or not the agent reports, or an OSD on a claim.
func (s *uiSources) readNodes(ctx context.Context) ([]agentapi.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, uiReportsTimeout)
	defer cancel()
	cluster := s.current().object
	var agents appsv1.DaemonSetList
	if err := s.List(ctx, &agents, client.InNamespace(cluster.Namespace), client.MatchingLabels{pods.LabelCluster: cluster.Name}); err != nil {
		return nil, fmt.Errorf("list the agents: %w", err)
	}
	var names []string
	for i := range agents.Items {
		if node := pods.NodeOfPod(&agents.Items[i].Spec.Template); node != "" {
			names = append(names, node)
		}
	}
	api, err := s.dial(ctx, "")
	if err != nil {
		return nil, err
	}
	defer api.Close()
	response, err := coordinatorapi.Call(ctx, api,
		func(ctx context.Context, leader coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.ListReportsResponse, error) {
			return leader.Reports.ListReports(ctx, &v1.ListReportsRequest{}, o...)
		})
	if err != nil {
		return nil, err
	}
	claims, err := devicesets.List(ctx, s.Client, s.current().objects)
	seen, _ := s.Observer.Last(client.ObjectKeyFromObject(cluster))
	return withClaims(s.mergeReports(names, response.GetReports(), time.Now()), claims, seen), err
}

// mergeReports marks a node as silent unless it has a current report. If this operator has never seen a report from the node, the node
// counts as silent since the operator first found its report missing.
func (s *uiSources) mergeReports(names []string, reports []*v1.NodeReport, now time.Time) (list []agentapi.Node) {
	byNode, heard := map[string]*v1.NodeReport{}, map[string]heardNode{}
	for _, r := range reports {
		byNode[r.GetNode()] = r
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		n, report := s.nodes[name], byNode[name]
		var node agentapi.Node
		readable := json.Unmarshal(report.GetReport(), &node) == nil
		if readable && (!report.GetSilent() || n.SilentSince.IsZero()) {
			n = heardNode{node, now.Add(-report.GetAge().AsDuration())}
		}
		n.Name, n.Plans = name, nil
		if n.SilentSince.IsZero() && (!readable || report.GetSilent()) { // an agent may only report on its own node
			n.SilentSince = cmp.Or(n.at, now)
		}
		heard[name], list = n, append(list, n.Node)
	}
	s.nodes = heard
	return list
}

func (s *uiSources) act(ctx context.Context, a model.Action) (model.Result, error) {
	objects := s.current().objects
	refuse := func(format string, arguments ...any) (model.Result, error) {
		return model.Result{}, fault.New(fault.Unsupported, format, arguments...)
	}
	switch a.Verb {
	case model.Locate:
		return s.locate(ctx, a)
	case model.TestTarget:
		return model.Result{}, s.Notifier.TestTarget(ctx, s.current().object, a.Name)
	case model.EndSessions:
		return model.Result{}, s.endSessions(ctx, objects)
	case model.CreateVolume:
		return refuse("Kubernetes manages this cluster's volumes: use a PersistentVolumeClaim to create one")
	case model.GrowVolume:
		return refuse("Kubernetes manages this cluster's volumes: use a PersistentVolumeClaim, and raise its spec.resources.requests.storage")
	case model.SnapshotVolume:
		return refuse("Kubernetes manages this cluster's volumes: use a PersistentVolumeClaim as the source of a VolumeSnapshot")
	case model.PlanOSD, model.PlanStack, model.PlanAdd, model.PlanReplace:
		return refuse("spec.storage selects this cluster's disks: change it with `kubectl -n %s edit cephclusters.holdfast.io %s`",
			shell.Quote(objects.Namespace), shell.Quote(objects.Name))
	}
	return refuse("the action %q is not supported", a.Verb)
}

// locate asks a node to flash a disk's light. It waits for the node's next report, because the response to that report carries the request.
func (s *uiSources) locate(ctx context.Context, a model.Action) (model.Result, error) {
	if len(a.Disks) != 1 {
		return model.Result{}, fault.New(fault.Invalid, "select one disk")
	}
	ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
	defer cancel()
	api, err := s.dial(ctx, a.User)
	if err != nil {
		return model.Result{}, err
	}
	defer api.Close()
	response, err := coordinatorapi.Once(ctx, api,
		func(ctx context.Context, leader coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.LocateDiskResponse, error) {
			return leader.Reports.LocateDisk(ctx, &v1.LocateDiskRequest{Node: a.Node, Disk: string(a.Disks[0])}, o...)
		})
	return model.Result{Located: response.GetMethod()}, err
}
