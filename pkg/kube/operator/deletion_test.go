package operator

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

func TestTheKeysGoOnlyAfterTheirClusterAndIfAPersonAgrees(t *testing.T) {
	for what, test := range map[string]struct {
		consent                       string
		lives, lingers, deleted, goes bool
	}{
		"a person deletes all":                {consent: "yes", deleted: true, goes: true},
		"a person says no":                    {consent: "no", deleted: true},
		"the cluster still needs its keys":    {lives: true, consent: "yes", deleted: true},
		"the cluster waits for its pods' end": {lingers: true, consent: "yes", deleted: true},
		"the namespace is deleted":            {deleted: true},
		"the cluster alone is deleted":        {consent: "yes"},
	} {
		t.Run(what, func(t *testing.T) {
			c := bed(t)
			id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
			if err != nil {
				t.Fatal(err)
			}
			if test.consent != "" {
				id.Secret.Annotations = map[string]string{workloads.AnnotationDelete: test.consent}
				err = c.Update(t.Context(), id.Secret)
			}
			if test.deleted {
				err = errors.Join(err, c.Delete(t.Context(), id.Secret))
			}
			if cluster := operatortest.Cluster(t, c); test.lingers {
				cluster.Finalizers = []string{"foregroundDeletion"}
				err = errors.Join(err, c.Update(t.Context(), cluster))
			}
			if !test.lives {
				err = errors.Join(err, c.Delete(t.Context(), operatortest.Cluster(t, c)))
			}
			if err != nil {
				t.Fatal(err)
			}
			again, err := c.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
			if err != nil || again.IsZero() != (test.goes || test.lingers) {
				t.Errorf("looks again: %+v, %v", again, err)
			}
			now := identity.Identity{Secret: &corev1.Secret{}}
			if err := c.Get(t.Context(), client.ObjectKeyFromObject(id.Secret), now.Secret); apierrors.IsNotFound(err) != test.goes {
				t.Errorf("the Secret: %v", err)
			}
			if test.lives && !strings.Contains(now.DeletionWarning(),
				"To keep the Secret, run: kubectl -n holdfast-system annotate secret "+id.Secret.Name+" holdfast.io/delete-") {
				t.Errorf("what holds the Secret: %q", now.DeletionWarning())
			}
		})
	}
}
