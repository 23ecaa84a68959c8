package resources

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// CephClients reconciles CephClients.
func CephClients(c *Controller) *Reconciler[*v1alpha1.CephClient] {
	return &Reconciler[*v1alpha1.CephClient]{
		Controller: c, Kind: "CephClient",
		NewObject: func() *v1alpha1.CephClient { return &v1alpha1.CephClient{} },
		newList:   func() client.ObjectList { return &v1alpha1.CephClientList{} },
		Ensure:    c.EnsureCephClient,
	}
}

// EnsureCephClient creates a Ceph user, and writes its key to a Secret that the CephClient owns.
func (c *Controller) EnsureCephClient(ctx context.Context, s *Connection, user *v1alpha1.CephClient) error {
	name := client.ObjectKey{Namespace: user.Namespace, Name: identity.ClientSecretName(user)}
	var existing corev1.Secret
	err := c.Get(ctx, name, &existing)
	switch {
	case err == nil && !metav1.IsControlledBy(&existing, user):
		return conditions.WithReason(v1alpha1.ReasonInvalidSpec, fault.New(fault.Precondition,
			"spec.secretName: the Secret %s already exists and does not belong to this CephClient: choose another name", name.Name))
	case err != nil && !apierrors.IsNotFound(err):
		return fmt.Errorf("read the Secret %s: %w", name.Name, err)
	}
	created, err := admin.EnsureUser(ctx, s, config.Entity{Name: "client." + user.Name, Caps: user.Spec.Caps})
	if err != nil {
		return err
	}
	data := map[string][]byte{"keyring": config.EncodeKeyring(config.Entity{Name: created.Name, Key: created.Key})}
	for key, value := range manifests.Credentials(created) {
		data[key] = []byte(value)
	}
	user.Status.SecretName = name.Name
	return c.Workloads.ApplyObject(ctx, s.secretFor(user, "CephClient", name.Name, data))
}

// secretFor returns a Secret with a user's key, owned by the user's resource.
func (s *Connection) secretFor(user client.Object, kind, name string, data map[string][]byte) *corev1.Secret {
	return &corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: user.GetNamespace(), Name: name, Labels: map[string]string{pods.LabelCluster: s.Builder.Name},
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(user, v1alpha1.Version.WithKind(kind))},
		},
		Data: data,
	}
}
