package failover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// cephCalls limits the concurrent calls of one pass.
const cephCalls = 16

var drivers = []storage.Driver{storage.RBD, storage.CephFS}

// leaseVersions reads the nodes' Leases from the API server, whose response also proves that a kubelet could have renewed them.
func (w *Watcher) leaseVersions(ctx context.Context) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, decide.MaxGap)
	defer cancel()
	var leases metav1.PartialObjectMetadataList
	leases.SetGroupVersionKind(coordinationv1.SchemeGroupVersion.WithKind("LeaseList"))
	if err := w.API.List(ctx, &leases, client.InNamespace(corev1.NamespaceNodeLease)); err != nil {
		return nil, fmt.Errorf("list the nodes' Leases: %w", err)
	}
	versions := map[string]string{}
	for _, l := range leases.Items {
		versions[l.Name] = l.ResourceVersion
	}
	return versions, nil
}

func (w *Watcher) readLeases(ctx context.Context, _ *site) error {
	versions, err := w.leaseVersions(ctx)
	if err == nil {
		w.withSilences(func(s *decide.Silences, at time.Duration) { s.SawLeases(at, versions) })
	}
	return err
}

func (w *Watcher) withSilences(use func(s *decide.Silences, at time.Duration)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	use(&w.silences, time.Since(w.started))
}

func (w *Watcher) judge(node string) (j decide.Judgement) {
	w.withSilences(func(s *decide.Silences, at time.Duration) { j = s.Judge(at, node) })
	return j
}

// SignOfLife returns what Ceph hears of a node whose kubelet is silent, or "".
func (w *Watcher) SignOfLife(node string) string {
	if j := w.judge(node); j.Life == decide.NoKubelet {
		return j.Why
	}
	return ""
}

// askCeph asks about the nodes whose Leases are overdue.
func (w *Watcher) askCeph(ctx context.Context, s *site) error {
	var late []string
	w.withSilences(func(s *decide.Silences, _ time.Duration) { late = s.Late() })
	if len(late) == 0 {
		return nil
	}
	c, err := w.dial(ctx, s)
	if err != nil {
		return err
	}
	seen, err := observe.TakeDaemons(ctx, c)
	if err != nil {
		return err
	}
	var calls errgroup.Group
	calls.SetLimit(cephCalls)
	for _, node := range late {
		calls.Go(func() (err error) {
			heard := decide.Heard{Daemon: seen.LiveDaemon(node, s.monitors)}
			if heard.Answer, err = askNodeServices(ctx, c, node); err == nil {
				w.withSilences(func(s *decide.Silences, at time.Duration) { s.Asked(at, node, heard) })
			}
			if errors.Is(err, fault.Aborted) { // the service or the other operator was faster
				return nil
			}
			return err
		})
	}
	return calls.Wait()
}

func askNodeServices(ctx context.Context, c ceph.Cluster, node string) (answers string, _ error) {
	for _, driver := range drivers {
		answer, err := fence.Ask(ctx, fence.Reports(c, ""), fence.ReportName(fence.NodeOf(node), driver))
		if err != nil && !admin.IsMissingRecord(ctx, c, err) {
			return "", fmt.Errorf("ask the CSI service of node %s: %w", node, err)
		}
		answers += answer
	}
	return answers, nil
}
