package devicesets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

const monitorField = "spec.mon.volumeClaimTemplate: %w"

// PlaceMonitor gives a new monitor the name of a claim and the zone of its node, if there is a template. The name has a part of the FSID,
// so that a new cluster leaves the claims of an earlier one unchanged.
func (w Owner) PlaceMonitor(ctx context.Context, m *daemon.Monitor, t *v1alpha1.ClaimTemplate, nodes []decide.Node) error {
	if t == nil {
		return nil
	}
	if err := w.checkTemplate(ctx, *t); err != nil {
		return fmt.Errorf(monitorField, err)
	}
	m.Claim = fmt.Sprintf("%s-%.8s", w.Objects.ObjectName(config.Ref{Kind: config.Mon, ID: m.ID}), w.Objects.FSID)
	if i := slices.IndexFunc(nodes, func(n decide.Node) bool { return n.Name == m.Node }); i >= 0 {
		m.Zone = nodes[i].Zone
	}
	return nil
}

// EnsureMonitorClaims creates and expands the monitors' claims. An empty claim in place of a lost one is safe: see daemon.Cluster.Formed.
func (w Owner) EnsureMonitorClaims(ctx context.Context, monitors []daemon.Monitor, t *v1alpha1.ClaimTemplate) (failed error) {
	for _, m := range monitors {
		if m.Claim == "" || t == nil {
			continue
		}
		if err := w.ensureMonitorClaim(ctx, m.Claim, *t); err != nil && failed == nil {
			failed = fmt.Errorf(monitorField, err)
		}
	}
	return failed
}

func (w Owner) ensureMonitorClaim(ctx context.Context, name string, t v1alpha1.ClaimTemplate) error {
	var claim corev1.PersistentVolumeClaim
	err := w.API.Get(ctx, client.ObjectKey{Namespace: w.Objects.Namespace, Name: name}, &claim)
	if apierrors.IsNotFound(err) {
		if err := w.checkTemplate(ctx, t); err != nil {
			return err
		}
		return w.API.Create(ctx, w.newClaim(name, config.Mon, t))
	}
	if err != nil {
		return err
	}
	if err := cmp.Or(annotate(ctx, w.API, &claim, w.guard()), w.checkSize(ctx, sizeOf(t), &claim)); err != nil {
		return err
	}
	return w.enlarge(ctx, &claim, sizeOf(t), nil)
}

// annotationReplaced marks the claim of a monitor that a quorum has removed. Only such a claim is deleted: one that a rescue has left
// may have newer maps and keys than the store that the rescue could read.
const annotationReplaced = "holdfast.io/replaced"

// RetireMonitor marks the claim of a monitor that has left the monitor map.
func (w Owner) RetireMonitor(ctx context.Context, m daemon.Monitor) error {
	if m.Claim == "" {
		return nil
	}
	var claim corev1.PersistentVolumeClaim
	if err := w.API.Get(ctx, client.ObjectKey{Namespace: w.Objects.Namespace, Name: m.Claim}, &claim); err != nil {
		return client.IgnoreNotFound(err)
	}
	return annotate(ctx, w.API, &claim, map[string]string{annotationReplaced: flag(true)})
}

// DeleteRetiredClaims deletes the claims of replaced monitors. All the given monitors must be in the quorum.
func (w Owner) DeleteRetiredClaims(ctx context.Context, monitors []daemon.Monitor) error {
	all, err := List(ctx, w.API, w.Objects)
	for _, claim := range all.unusedBy(monitors) {
		if claim.Annotations[annotationReplaced] != "" {
			err = errors.Join(err, w.deleteClaim(ctx, &claim))
		}
	}
	return err
}

// MonitorWarnings names the monitors' claims that a rescue has left.
func (c *Claims) MonitorWarnings(monitors []daemon.Monitor) (warnings []string) {
	for _, claim := range c.unusedBy(monitors) {
		if claim.Annotations[annotationReplaced] == "" {
			warnings = append(warnings, "no monitor uses the claim "+claim.Name+": delete it when you have checked the restored cluster")
		}
	}
	return warnings
}

func (c *Claims) unusedBy(monitors []daemon.Monitor) []corev1.PersistentVolumeClaim {
	return slices.DeleteFunc(slices.Clone(c.Monitors), func(claim corev1.PersistentVolumeClaim) bool {
		return slices.ContainsFunc(monitors, func(m daemon.Monitor) bool { return m.Claim == claim.Name })
	})
}
