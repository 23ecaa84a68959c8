package operator

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// recorder writes down how each reconcile changes the objects and the status. HOLDFAST_UPDATE_GOLDEN=1 rewrites the golden files.
type recorder struct {
	t    *testing.T
	c    *clusterReconciler
	last map[string]string
	text strings.Builder
}

// summarize returns an object without its times, versions and keys. A pod's spec is replaced by its image and its hash.
func summarize(t *testing.T, o unstructured.Unstructured) string {
	t.Helper()
	for _, field := range []string{"creationTimestamp", "deletionTimestamp", "resourceVersion", "generation", "managedFields", "namespace"} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	switch o.GetKind() {
	case "Secret":
		data, _, _ := unstructured.NestedMap(o.Object, "data")
		o.Object["data"] = strings.Join(slices.Sorted(maps.Keys(data)), " ")
	case "Deployment", "DaemonSet":
		spec, err := json.Marshal(o.Object["spec"])
		noError(t, err)
		containers, _, _ := unstructured.NestedSlice(o.Object, "spec", "template", "spec", "containers")
		o.Object["spec"] = fmt.Sprintf("%s %.8x", containers[0].(map[string]any)["image"], sha256.Sum256(spec))
		delete(o.Object, "status")
	}
	text, err := yaml.Marshal(o.Object)
	noError(t, err)
	isTime := func(line string) bool { return strings.Contains(line, "lastTransitionTime") }
	return strings.Join(slices.DeleteFunc(strings.SplitAfter(string(text), "\n"), isTime), "")
}

func (r *recorder) reconcile(step string) {
	r.t.Helper()
	result, err := r.c.Reconcile(r.t.Context(), ctrl.Request{NamespacedName: name})
	fmt.Fprintf(&r.text, "# %s: again after %s, error %v, Events %q\n", step, result.RequeueAfter, err, takeEvents(r.t, r.c))
	now := map[string]string{}
	for _, kind := range []string{
		"holdfast.io/v1alpha1 CephCluster", "apps/v1 Deployment", "apps/v1 DaemonSet", "v1 Service", "v1 ConfigMap", "v1 Secret", "v1 Namespace",
		"policy/v1 PodDisruptionBudget",
	} {
		version, kind, _ := strings.Cut(kind, " ")
		list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": version, "kind": kind + "List"}}
		noError(r.t, r.c.List(r.t.Context(), list))
		for _, o := range list.Items {
			now[kind+" "+o.GetName()] = summarize(r.t, o)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(now)) {
		if now[key] != r.last[key] {
			fmt.Fprintf(&r.text, "--- # %s\n%s", key, now[key])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(r.last)) {
		if now[key] == "" {
			fmt.Fprintf(&r.text, "--- # %s is deleted\n", key)
		}
	}
	r.last = now
}

func (r *recorder) observe(step string, seen observe.Observation) {
	r.t.Helper()
	if !seen.At.IsZero() { // on a busy machine, an earlier step's observation is stale by now
		seen.At = time.Now()
	}
	r.c.observer.Assume(name, seen)
	r.reconcile(step)
}

func (r *recorder) compare(file string) {
	r.t.Helper()
	path := filepath.Join("testdata", file+".golden")
	if os.Getenv("HOLDFAST_UPDATE_GOLDEN") != "" {
		noError(r.t, os.WriteFile(path, []byte(r.text.String()), 0o600))
	}
	want, err := os.ReadFile(path)
	noError(r.t, err)
	if diff := cmp.Diff(string(want), r.text.String()); diff != "" {
		r.t.Errorf("%s (-want +got):\n%s", path, diff)
	}
	r.text.Reset()
}

func TestReconcilesWriteTheRecordedObjects(t *testing.T) {
	const fsid = "11111111-1111-4111-8111-111111111111"
	keys, err := identity.New(client.ObjectKey{Namespace: name.Namespace, Name: "ceph-identity"}, name.Name, config.Version{Major: 18}, fsid)
	noError(t, err)
	c := bed(t, keys, operatortest.Node("n1"), operatortest.Node("n2"), operatortest.Node("n3"),
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name.Namespace}})
	c.jobs.Lifetime, c.Ceph = stopped(), config.Version{Major: 18, Minor: 2, Patch: 7}
	r := &recorder{t: t, c: c}
	seen := withVersions(working(), "18.2.7")
	r.createCluster(fsid, seen)
	r.compare("new")

	c.versions.Store("newer", imageVersions{config.Version{Major: 20, Minor: 2, Patch: 4}, clusterversion.Current})
	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) { s.CephVersion.Image = "newer" })
	r.observe("a new image", seen)
	for i := range 3 {
		finishWork(t, c, seen)
		allowMonitorRestarts(t, c, seen, "newer")
		r.observe(fmt.Sprint("Ceph allows restart ", i+1), seen)
	}
	r.compare("upgrade")

	cordoned := operatortest.Node("n3")
	noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(cordoned), cordoned))
	cordoned.Spec.Unschedulable = true
	noError(t, c.Update(t.Context(), cordoned))
	r.observe("a cordoned node", seen)
	r.observe("its OSD is down", operatortest.WithPGs(operatortest.WithDown(seen, 2), "active+undersized"))
	r.observe("the monitors do not respond", observe.Observation{Err: errors.New("timeout")})
	r.compare("drain")

	noError(t, c.Delete(t.Context(), operatortest.Cluster(t, c)))
	r.reconcile("the CephCluster is deleted")
	noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(keys), keys))
	keys.Annotations[workloads.AnnotationDelete] = "yes"
	noError(t, errors.Join(c.Update(t.Context(), keys), c.Delete(t.Context(), keys)))
	r.reconcile("its keys are deleted")
	r.compare("deletion")
}

// createCluster does the part of Kubernetes and Ceph until a new cluster is ready.
func (r *recorder) createCluster(fsid string, seen observe.Observation) {
	t, c := r.t, r.c
	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) {
		s.DataDirHostPath, s.Storage.Match = "/var/lib/holdfast", "size=1GB.."
	})
	r.reconcile("a new CephCluster")
	var services corev1.ServiceList
	noError(t, c.List(t.Context(), &services))
	for i, s := range services.Items {
		s.Spec.ClusterIP = fmt.Sprint("10.0.0.", i+1)
		noError(t, c.Update(t.Context(), &s))
	}
	r.observe("the monitors have addresses", observe.Observation{})
	startOSDPods(t, c, fsid)
	r.observe("Ceph works", seen)
	finishWork(t, c, seen)
	finishAgents(t, c)
	r.observe("all pods run", seen)
}
