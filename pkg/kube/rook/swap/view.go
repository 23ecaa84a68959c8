package swap

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// view is the state of the daemons at the start of a step. It never comes from a cache, because Rook's Deployments and Holdfast's have the
// same names.
type view struct {
	deployments []appsv1.Deployment
	pods        []corev1.Pod
	// cordoned is a node with monitors or OSDs that may be being drained. On deadNodes, no pod can stop.
	cordoned  string
	deadNodes []string

	// cephErr explains why the remaining fields are empty.
	cephErr  error
	snapshot admin.Snapshot
	managers []string // the active one first
	servers  []string
	active   []string // the metadata servers that have a rank
}

func readKubernetes(ctx context.Context, api client.Reader, namespace string) (*view, error) {
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("DeploymentList"))
	var deployments appsv1.DeploymentList
	var running corev1.PodList
	err := cmp.Or(api.List(ctx, &list, client.InNamespace(namespace)), api.List(ctx, &running, client.InNamespace(namespace)))
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(list.UnstructuredContent(), &deployments)
	}
	if err != nil {
		return nil, fmt.Errorf("list the daemons: %w", err)
	}
	return &view{deployments: deployments.Items, pods: slices.DeleteFunc(running.Items, func(p corev1.Pod) bool {
		return p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded
	})}, nil
}

func (v *view) readNodes(ctx context.Context, api client.Reader, daemons []state.Daemon) error {
	nodes, err := observe.Nodes(ctx, api)
	for _, d := range daemons {
		switch i := slices.IndexFunc(nodes, func(n decide.Node) bool { return n.Name == d.Node }); {
		case d.Node == "":
		case i < 0 || !nodes[i].Ready:
			v.deadNodes = append(v.deadNodes, d.Node)
		case nodes[i].Cordoned:
			v.cordoned = d.Node
		}
	}
	return err
}

func (v *view) readCeph(ctx context.Context, c ceph.Cluster) (err error) {
	if v.snapshot, err = admin.ObserveMonitors(ctx, c); err != nil {
		return err
	}
	if v.managers, err = commands.Managers(ctx, c); err != nil {
		return err
	}
	if v.servers, err = commands.MetadataServers(ctx, c); err != nil {
		return err
	}
	filesystems, err := commands.FSDump(ctx, c)
	for _, fs := range filesystems {
		for server := range maps.Values(fs.MDSMap.Info) {
			if server.State == "up:active" {
				v.active = append(v.active, server.Name)
			}
		}
	}
	return err
}

// workload is a Deployment, which may be missing, and its pods.
type workload struct {
	deployment *appsv1.Deployment
	hasPods    bool
}

func (w workload) exists() bool { return w.deployment != nil }
func (w workload) isGone() bool { return !w.exists() && !w.hasPods }

func (w workload) isAvailable() bool {
	return w.exists() && w.deployment.Status.AvailableReplicas >= max(1, *cmp.Or(w.deployment.Spec.Replicas, new(int32)))
}

func (v *view) find(matches func(labels map[string]string) bool) (w workload) {
	if i := slices.IndexFunc(v.deployments, func(d appsv1.Deployment) bool { return matches(d.Labels) }); i >= 0 {
		w.deployment = &v.deployments[i]
	}
	w.hasPods = slices.ContainsFunc(v.pods, func(p corev1.Pod) bool { return matches(p.Labels) })
	return w
}

func (v *view) ofRook(d state.Daemon) workload {
	return v.find(func(labels map[string]string) bool {
		return labels[pods.LabelCluster] == "" && labels["app"] == "rook-ceph-"+d.Kind && labels["ceph_daemon_id"] == d.ID
	})
}

// ofHoldfast takes the name of a daemon or of a helper.
func (v *view) ofHoldfast(name string) workload {
	return v.find(func(labels map[string]string) bool {
		return labels[pods.LabelCluster] == state.ClusterName && labels[pods.LabelDaemon] == name
	})
}

func (v *view) countSwapped(daemons []state.Daemon) (n int) {
	for _, d := range daemons {
		if v.ofHoldfast(d.Name()).exists() && !v.ofRook(d).exists() {
			n++
		}
	}
	return n
}

func (v *view) osd(d state.Daemon) commands.OSD {
	id, _ := strconv.Atoi(d.ID)
	o, _ := v.snapshot.OSDMap.OSD(id)
	return o
}

// isListed reports whether Ceph counts a daemon as working. It knows the gateways only with a delay, so their probes decide.
func (v *view) isListed(d state.Daemon) bool {
	switch config.Kind(d.Kind) {
	case config.Mon:
		return slices.Contains(v.snapshot.Status.Quorum, d.ID)
	case config.Mgr:
		return slices.Contains(v.managers, d.ID)
	case config.OSD:
		return v.osd(d).Up == 1
	case config.MDS:
		return slices.Contains(v.servers, d.ID)
	}
	return true
}

// isUnused reports whether a daemon is an OSD that is down and out, or has been removed.
func (v *view) isUnused(d state.Daemon) bool {
	return v.cephErr == nil && config.Kind(d.Kind) == config.OSD && v.osd(d).Up+v.osd(d).In == 0
}

// isDown reports whether stopping a workload costs nothing. Without Ceph's confirmation, that is only assumed of a monitor.
func (v *view) isDown(d state.Daemon, w workload) bool {
	switch kind := config.Kind(d.Kind); {
	case w.deployment.Status.AvailableReplicas > 0:
		return false
	case v.cephErr != nil:
		return kind == config.Mon
	default:
		return kind == config.RGW || !v.isListed(d)
	}
}

// isActive reports whether a standby would have to take over from a daemon.
func (v *view) isActive(d state.Daemon) bool {
	kind := config.Kind(d.Kind)
	return kind == config.Mgr && slices.Index(v.managers, d.ID) == 0 || kind == config.MDS && slices.Contains(v.active, d.ID)
}
