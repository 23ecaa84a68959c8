// Package webpage runs a CephCluster's web page, and serves its data.
package webpage

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Controller runs the web page of a cluster.
type Controller struct {
	client.Client
	API          *rest.Config // for the pods' logs
	Namespace    string
	Pod, Image   string // the operator's own
	Dialer       ceph.Dialer
	Log          *slog.Logger
	Observer     *observe.Observer
	Jobs         *observe.Jobs
	Workloads    *workloads.Controller
	Certificates *identity.Issuer
	Notifier     Notifier
	Data         Data

	// Objects returns the builder of a cluster's Kubernetes objects.
	Objects func(cluster *v1alpha1.CephCluster, fsid string) pods.Cluster

	ui uiServer
}

// Notifier lists and tests a cluster's notification targets.
type Notifier interface {
	Targets(context.Context, *v1alpha1.CephCluster) ([]notify.Status, error)
	TestTarget(ctx context.Context, cluster *v1alpha1.CephCluster, target string) error
}

// Data has the sources of the page that belong to other controllers.
type Data struct {
	// Health returns a report whose most severe checks come first.
	Health    func(context.Context, *v1alpha1.CephCluster, observe.Observation) admin.Report
	Protected func(context.Context) ([]statusapi.Protected, error)
	Mirrors   func() []statusapi.Mirror
	Shares    func(context.Context) ([]model.Share, error)
	OpenStore func(context.Context, ceph.Cluster, pods.Cluster, identity.Identity, *v1alpha1.CephObjectStore) (*s3.Store, error)
}

// Reconcile runs or removes the web page, and reports whether to retry soon. It runs even if the rest of the reconcile has failed,
// because the page is needed most then. Its problems are warnings, because the cluster works without it.
func (c *Controller) Reconcile(ctx context.Context, cluster *v1alpha1.CephCluster, status *v1alpha1.CephClusterStatus) bool {
	var warnings []string
	var err error
	if d := cluster.Spec.Dashboard; d == nil || !d.Enabled {
		err = c.removeUI(ctx, cluster)
	} else if status.FSID != "" { // a cluster that was refused as a duplicate has no FSID
		warnings, err = c.ensureUI(ctx, cluster, status.FSID)
	}
	if err != nil {
		warnings = append(warnings, "spec.dashboard.enabled: "+err.Error())
	}
	status.Warnings = append(slices.DeleteFunc(status.Warnings, func(text string) bool {
		return strings.HasPrefix(text, "spec.dashboard.") || strings.HasPrefix(text, "spec.ui")
	}), warnings...)
	return err != nil
}

// removeUI deletes the web page's objects. It reads only the cache unless there is something to delete. It keeps the history,
// which holds the names that users gave to disks.
func (c *Controller) removeUI(ctx context.Context, cluster *v1alpha1.CephCluster) error {
	c.ui.stop()
	objects, name := c.Objects(cluster, ""), model.DeploymentName(cluster.Name)
	for _, one := range []struct {
		name string
		now  client.Object
	}{{name, &appsv1.Deployment{}}, {name, &corev1.Service{}}, {objects.UIBackendService().Name, &corev1.Service{}}} {
		err := c.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: one.name}, one.now)
		if err == nil && metav1.IsControlledBy(one.now, cluster) {
			err = c.Delete(ctx, one.now)
		}
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("remove the web page's %s: %w", one.name, err)
		}
	}
	return nil
}

func (c *Controller) ensureUI(ctx context.Context, cluster *v1alpha1.CephCluster, fsid string) (warnings []string, err error) {
	name, objects := client.ObjectKeyFromObject(cluster), c.Objects(cluster, fsid)
	objects.Image = c.Image // spec.cephVersion.image may be too old to contain the page, or to work with this operator
	id, err := identity.Read(ctx, c.Client, name, fsid)
	if err != nil {
		return nil, err
	}
	known, err := observe.MonitorList(ctx, c.Client, name)
	if err != nil {
		return nil, err
	}
	if err := c.ui.serve(c, &uiCluster{object: cluster.DeepCopy(), objects: objects, id: id, monitors: known}); err != nil {
		return nil, err
	}
	settings, warnings, err := c.uiSettings(ctx, cluster)
	if err != nil {
		return nil, err
	}
	warnings = append(warnings, c.ui.warnings.Get()...)
	service, backend := objects.UIBackendService(), corev1.Service{}
	if err := c.Workloads.ApplyObject(ctx, service); err != nil {
		return warnings, err
	}
	if err := c.Get(ctx, client.ObjectKeyFromObject(service), &backend); err != nil || !metav1.IsControlledBy(&backend, cluster) {
		return warnings, client.IgnoreNotFound(err) // a new Service triggers another reconcile when it reaches the cache
	}
	settings.Backend = backend.Spec.ClusterIP
	// The operator may not delete Secrets. The Service owns them, so that they are deleted with it.
	secrets := objects
	secrets.Owner = metav1.OwnerReference{APIVersion: "v1", Kind: "Service", Name: backend.Name, UID: backend.UID}
	if err := c.Certificates.Ensure(ctx, secrets, id, pki.Identity{Role: pki.UI, Name: pods.UIClient}, nil); err != nil {
		return warnings, err
	}
	if err := c.ensureSessionKey(ctx, secrets); err != nil {
		return warnings, err
	}
	annotations := map[string]string{model.AnnotationURL: settings.publicURL}
	if settings.TLSSecret == "" {
		if settings.TLSSecret, annotations[model.AnnotationFingerprint], err = c.ensureUICertificate(ctx, secrets, id, settings); err != nil {
			return warnings, err
		}
	}
	deployment := objects.UIDeployment(settings.UI)
	deployment.Annotations = annotations
	if err := c.Workloads.ApplyObject(ctx, deployment); err != nil {
		return warnings, err
	}
	if err := c.Workloads.ApplyObject(ctx, objects.UIService(settings.UI)); err != nil || settings.publicURL == "" {
		return warnings, err
	}
	return warnings, c.Workloads.ApplyObject(ctx, secrets.UIAuthority(id.CA.Cert))
}

// readUISecret returns a Secret's data. It returns no data for a Secret that is missing, or that is about to be deleted
// with an earlier owner.
func (c *Controller) readUISecret(ctx context.Context, secrets pods.Cluster, name string) (map[string][]byte, error) {
	var now corev1.Secret
	if err := c.Get(ctx, client.ObjectKey{Namespace: secrets.Namespace, Name: name}, &now); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read the Secret %s: %w", name, err)
	}
	if !slices.ContainsFunc(now.OwnerReferences, func(o metav1.OwnerReference) bool { return equality.Semantic.DeepEqual(o, secrets.Owner) }) {
		now.Data = nil
	}
	return now.Data, nil
}

func (c *Controller) ensureSessionKey(ctx context.Context, secrets pods.Cluster) error {
	name := model.SessionSecretName(secrets.Name)
	data, err := c.readUISecret(ctx, secrets, name)
	if err != nil || len(data[model.KeyFile]) > 0 {
		return err
	}
	if err := c.Workloads.ApplyObject(ctx, secrets.UISecret(name, map[string][]byte{model.KeyFile: model.NewSessionKey()})); err != nil {
		return err
	}
	return client.IgnoreNotFound(c.restartUI(ctx, secrets)) // a running pod still has the key of a Secret that the user has deleted
}

// endSessions replaces the session key.
func (c *Controller) endSessions(ctx context.Context, objects pods.Cluster) error {
	secret := objects.UISecret(model.SessionSecretName(objects.Name), nil)
	if err := workloads.CheckOwnership(ctx, c.Client, secret); err != nil {
		return err
	}
	before := secret.DeepCopy()
	secret.Data = map[string][]byte{model.KeyFile: model.NewSessionKey()}
	if err := c.Patch(ctx, secret, client.MergeFrom(before), workloads.FieldOwner); err != nil {
		return fmt.Errorf("replace the session key in the Secret %s: %w", before.Name, err)
	}
	return c.restartUI(ctx, objects)
}

// restartUI restarts the page's pod. Without a restart, kubelet would take a minute or more
// to give the running pod a new key.
func (c *Controller) restartUI(ctx context.Context, objects pods.Cluster) error {
	return workloads.RestartPods(ctx, c.Client, objects.Namespace, model.DeploymentName(objects.Name))
}
