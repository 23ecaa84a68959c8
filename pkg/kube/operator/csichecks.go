package operator

import (
	"context"
	"errors"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// kmsChecks reports a kms.json that the CSI services cannot use.
func (c *clusterReconciler) kmsChecks(ctx context.Context) []health.Check {
	var config corev1.ConfigMap
	_ = c.Client.Get(ctx, types.NamespacedName{Namespace: c.Namespace, Name: manifests.ConfigMap}, &config) // a pass reports the error
	text, exists := config.Data["kms.json"]
	if !exists {
		return nil
	}
	return admin.KMSChecks("kms.json in the ConfigMap "+manifests.ConfigMap, kms.Validate([]byte(text)))
}

// outdatedMountsError names the nodes with outdated mounts. As the error of a job, it makes the search repeat until they are gone.
type outdatedMountsError struct{ nodes []string }

func (e outdatedMountsError) Error() string { return "volumes on " + strings.Join(e.nodes, ", ") }

// outdatedMountChecks searches in the background. That reads the note of every attachment, so a search that has found nothing is repeated
// only in the next hour.
func (c *clusterReconciler) outdatedMountChecks(name types.NamespacedName) []health.Check {
	job, hour := "outdated mounts of "+name.Name, time.Now().Truncate(time.Hour).String()
	seen, _ := c.observer.Last(name)
	if isFinished, err := c.jobs.Result(job, hour); isFinished && err == nil || seen.UpOSDs() == 0 {
		return nil
	}
	err := c.jobs.Do(job, hour, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
		defer cancel()
		reached, err := c.observer.Dial(ctx, name)
		if err != nil {
			return err
		}
		nodes, err := admin.NodesWithOutdatedMounts(ctx, reached)
		if len(nodes) > 0 {
			return outdatedMountsError{nodes}
		}
		return err
	}, func() { c.observer.Notify(c.jobs.Lifetime, name) })
	if found, ok := errors.AsType[outdatedMountsError](err); ok {
		return []health.Check{admin.OutdatedMountCheck(found.Error(), "drain each node, delete its pod of holdfast-csi-attach, and uncordon it")}
	}
	return nil
}
