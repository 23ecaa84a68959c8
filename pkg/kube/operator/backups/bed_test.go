package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/clientcmd"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/apiserver"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// server is a real API server, with clients for its administrator and for the operator's service account.
type server struct {
	*apiserver.Server

	admin, operator client.Client
}

func startServer(t *testing.T) server {
	tier.System(t)
	started, err := apiserver.Start(context.WithoutCancel(t.Context()), t.TempDir(), slog.New(slog.NewTextHandler(t.Output(), nil)))
	must(t, err)
	t.Cleanup(started.Stop)
	config, err := clientcmd.BuildConfigFromFlags("", started.Kubeconfig)
	must(t, err)
	scheme, s := runtime.NewScheme(), server{Server: started}
	must(t, clientgoscheme.AddToScheme(scheme))
	must(t, v1alpha1.AddToScheme(scheme))
	must(t, objectbucket.AddToScheme(scheme))
	config.QPS = -1
	s.admin, err = client.New(config, client.Options{Scheme: scheme})
	must(t, err)
	config.Impersonate.UserName = "system:serviceaccount:holdfast-system:holdfast-operator"
	s.operator, err = client.New(config, client.Options{Scheme: scheme})
	must(t, err)
	return s
}

// install applies files of deploy/.
func (s server) install(t *testing.T, files ...string) {
	t.Helper()
	arguments := []string{"apply", "--server-side"}
	for _, file := range files {
		arguments = append(arguments, "--filename=../../../../deploy/"+file)
	}
	_, err := s.Kubectl(t.Context(), "", arguments...)
	must(t, err)
	_, err = s.Kubectl(t.Context(), "", "wait", "--for=condition=Established", "customresourcedefinitions", "--all")
	must(t, err)
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if wait.Until(ctx, 100*time.Millisecond, func() (bool, error) { return done(), nil }) != nil {
		t.Fatalf("timed out waiting for %s", what)
	}
}

// bed is a namespace with a clock. It plays Kubernetes' controllers, the CSI drivers and the Jobs' program.
type bed struct {
	server

	t         *testing.T
	namespace string
	now       time.Time
	events    []string
	// stuckSnapshots keeps new snapshots from becoming ready.
	stuckSnapshots bool
	// program returns a Job's termination message and exit code. With the code -1, the pod stays pending.
	program func(backupjob.Request) (string, int32)
	ran     []backupjob.Request
	jobs    []batchv1.Job
	claims  []corev1.PersistentVolumeClaim // all that were provisioned
}

func (s server) newBed(t *testing.T, namespace, level string) *bed {
	b := &bed{server: s, t: t, namespace: namespace, now: time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC), program: succeed}
	b.create(`{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {pod-security.kubernetes.io/enforce: %s}}}`, namespace, level)
	b.create(`{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}`)
	return b
}

func message(r backupjob.Report) string {
	data, _ := json.Marshal(r)
	return string(data)
}

func succeed(r backupjob.Request) (string, int32) {
	return message(backupjob.Report{
		Done: true, RepositoryID: "repository", ID: "0123456789", Time: time.Unix(1e9, 0), Volume: r.Selector.Name, Bytes: 1 << 30,
		Passed: r.Action == backupjob.Test, Full: r.Full, Indexed: r.Snapshot != "",
	}), 0
}

func (b *bed) parse(format string, arguments ...any) *unstructured.Unstructured {
	b.t.Helper()
	var object unstructured.Unstructured
	must(b.t, yaml.Unmarshal(fmt.Appendf(nil, format, arguments...), &object))
	object.SetNamespace(b.namespace)
	return &object
}

func (b *bed) create(format string, arguments ...any) {
	b.t.Helper()
	must(b.t, b.admin.Create(b.t.Context(), b.parse(format, arguments...)))
}

func (b *bed) patch(object client.Object, patch string) {
	b.t.Helper()
	data, err := yaml.YAMLToJSON([]byte(patch))
	must(b.t, err)
	must(b.t, client.IgnoreNotFound(b.admin.Patch(b.t.Context(), object, client.RawPatch("application/merge-patch+json", data))))
}

func (b *bed) claim(name, class string) {
	b.t.Helper()
	b.create(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s},
spec: {storageClassName: %s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`, name, class)
	b.playClaims()
}

func (b *bed) list(list client.ObjectList) {
	b.t.Helper()
	must(b.t, b.admin.List(b.t.Context(), list, client.InNamespace(b.namespace)))
}

func (b *bed) snapshots() []unstructured.Unstructured {
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(snapshotVersion.WithKind("VolumeSnapshotList"))
	if err := b.admin.List(b.t.Context(), &list, client.InNamespace(b.namespace)); !conditions.IsMissing(err) {
		must(b.t, err)
	}
	return list.Items
}

func (b *bed) playSnapshots() {
	for _, snapshot := range b.snapshots() {
		if !isReady(&snapshot) && !b.stuckSnapshots {
			snapshot.Object["status"] = map[string]any{"readyToUse": true}
			must(b.t, b.admin.Status().Update(b.t.Context(), &snapshot))
		}
	}
}

func (b *bed) playClaims() {
	var list corev1.PersistentVolumeClaimList
	b.list(&list)
	for _, claim := range list.Items {
		if claim.DeletionTimestamp != nil {
			b.patch(&claim, "metadata: {finalizers: null}")
			continue
		}
		if claim.Spec.VolumeName == "" {
			b.provision(&claim)
		}
		if claim.Status.Phase != corev1.ClaimBound && isBoundTo(b.volume(claim.Spec.VolumeName), &claim) {
			claim.Status.Phase, claim.Status.Capacity = corev1.ClaimBound, claim.Spec.Resources.Requests
			must(b.t, b.admin.Status().Update(b.t.Context(), &claim))
		}
	}
}

func (b *bed) provision(claim *corev1.PersistentVolumeClaim) {
	var class storagev1.StorageClass
	must(b.t, b.admin.Get(b.t.Context(), client.ObjectKey{Name: classNameOf(claim)}, &class))
	b.create(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: pvc-%[1]s}, spec: {capacity: {storage: 1Gi},
accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: %[2]s, csi: {driver: %[3]s, volumeHandle: h},
claimRef: {namespace: %[4]s, name: %[5]s, uid: %[1]s}}}`, claim.UID, *class.ReclaimPolicy, class.Provisioner, claim.Namespace, claim.Name)
	b.patch(claim, "spec: {volumeName: pvc-"+string(claim.UID)+"}")
	b.claims = append(b.claims, *claim)
}

func (b *bed) volume(name string) *corev1.PersistentVolume {
	var volume corev1.PersistentVolume
	must(b.t, b.admin.Get(b.t.Context(), client.ObjectKey{Name: name}, &volume))
	return &volume
}

// playJobs creates real pods, so Pod Security checks them.
func (b *bed) playJobs() {
	var jobs batchv1.JobList
	var pods corev1.PodList
	b.list(&jobs)
	b.list(&pods)
	if len(jobs.Items) > 1 {
		b.t.Errorf("%d Jobs run at once", len(jobs.Items))
	}
	for _, pod := range pods.Items {
		if !slices.ContainsFunc(jobs.Items, func(j batchv1.Job) bool { return j.Name == pod.Name }) {
			must(b.t, b.admin.Delete(b.t.Context(), &pod))
		}
	}
	for _, job := range jobs.Items {
		if slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.Name == job.Name }) {
			continue
		}
		pod := corev1.Pod{ObjectMeta: job.Spec.Template.ObjectMeta, Spec: job.Spec.Template.Spec}
		pod.Namespace, pod.Name = job.Namespace, job.Name
		pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(&job, batchv1.SchemeGroupVersion.WithKind("Job"))}
		must(b.t, b.admin.Create(b.t.Context(), &pod))
		var request backupjob.Request
		must(b.t, json.Unmarshal([]byte(pod.Spec.Containers[0].Args[0]), &request))
		b.ran, b.jobs = append(b.ran, request), append(b.jobs, job)
		if text, code := b.program(request); code >= 0 {
			pod.Status.Phase, pod.Status.ContainerStatuses = corev1.PodRunning, []corev1.ContainerStatus{{
				Name: containerName, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Message: text}},
			}}
			must(b.t, b.admin.Status().Update(b.t.Context(), &pod))
		}
	}
}

// controller returns a new Controller, as if the operator had restarted.
func (b *bed) controller() *Controller {
	return &Controller{
		Client: b.operator, Image: "holdfast:dev", CephNamespace: "holdfast-system", Log: slog.New(slog.DiscardHandler),
		Now: func() time.Time { return b.now },
		Emit: func(_ context.Context, _ corev1.ObjectReference, _, reason, _ string) {
			b.events = append(b.events, reason)
		},
	}
}

// step reconciles the object "it" once, lets Kubernetes act, and reports whether the operator has more to do.
func (b *bed) step(c *Controller, object client.Object) (busy bool, err error) {
	request := ctrl.Request{NamespacedName: client.ObjectKey{Namespace: b.namespace, Name: "it"}}
	reconcile := c.reconcileProtection
	if _, ok := object.(*v1alpha1.VolumeRestore); ok {
		reconcile = c.reconcileRestore
	}
	result, err := reconcile(b.t.Context(), request)
	b.playSnapshots()
	b.playClaims()
	b.playBuckets()
	b.playJobs()
	must(b.t, b.admin.Get(b.t.Context(), request.NamespacedName, object))
	return result.RequeueAfter == busyInterval, err
}

// settle steps until the operator is idle, or at most n times.
func (b *bed) settle(object client.Object, n int) {
	b.t.Helper()
	for range n {
		busy, err := b.step(b.controller(), object)
		must(b.t, err)
		if !busy {
			return
		}
	}
}

const untilIdle = 100

func (b *bed) protect(spec string) *v1alpha1.VolumeProtection {
	b.t.Helper()
	b.create(`{apiVersion: holdfast.io/v1alpha1, kind: VolumeProtection, metadata: {name: it}, spec: {selector: {}, %s}}`, spec)
	return &v1alpha1.VolumeProtection{}
}

func (b *bed) restore(class string) *v1alpha1.VolumeRestore {
	b.t.Helper()
	b.create(`{apiVersion: holdfast.io/v1alpha1, kind: VolumeRestore, metadata: {name: it},
spec: {repository: {secretName: s}, claim: {name: data, storageClassName: %s}}}`, class)
	return &v1alpha1.VolumeRestore{}
}

func (b *bed) wantReady(conditions []metav1.Condition, reason, text string) {
	b.t.Helper()
	if ready := meta.FindStatusCondition(conditions, v1alpha1.Ready); ready.Reason != reason || !strings.Contains(ready.Message, text) {
		b.t.Fatalf("Ready is %s: %s; want %s with %q", ready.Reason, ready.Message, reason, text)
	}
	// Helm and Flux fail on Stalled, and wait on Reconciling.
	stalled := reason == v1alpha1.ReasonInvalidSpec || reason == v1alpha1.ReasonRestoreFailed
	applied := meta.IsStatusConditionTrue(conditions, v1alpha1.Ready) || reason == v1alpha1.ReasonBackupFailed
	reconciling := meta.FindStatusCondition(conditions, v1alpha1.Reconciling)
	if meta.IsStatusConditionTrue(conditions, v1alpha1.Stalled) != stalled || (reconciling == nil) != stalled ||
		applied && reconciling.Status != metav1.ConditionFalse {
		b.t.Fatalf("Stalled and Reconciling do not match Ready: %+v", conditions)
	}
}

// wantActions compares the Jobs since the last call.
func (b *bed) wantActions(want ...string) {
	b.t.Helper()
	var got []string
	for _, r := range b.ran {
		got = append(got, strings.TrimSpace(r.Action+" "+r.Backup.Volume.Name))
	}
	b.ran = nil
	if !slices.Equal(got, want) {
		b.t.Fatalf("the Jobs were %q, want %q", got, want)
	}
}

func (b *bed) wantNothingTemporary() {
	b.t.Helper()
	for _, kind := range []string{"batch/v1 Job", "v1 Pod", "v1 PersistentVolumeClaim", "snapshot.storage.k8s.io/v1 VolumeSnapshot"} {
		var list unstructured.UnstructuredList
		list.SetAPIVersion(strings.Fields(kind)[0])
		list.SetKind(strings.Fields(kind)[1] + "List")
		b.list(&list)
		for _, item := range list.Items {
			if strings.HasPrefix(item.GetName(), runPrefix) {
				b.t.Errorf("the %s %s remains", kind, item.GetName())
			}
		}
	}
	for _, claim := range b.claims {
		if v := b.volume(claim.Spec.VolumeName); strings.HasPrefix(v.Spec.ClaimRef.Name, runPrefix) &&
			v.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimDelete {
			b.t.Errorf("the volume of %s is retained", claim.Name)
		}
	}
}

var errKilled = errors.New("the operator was killed")

// killedClient cannot write a status, like an operator that is killed after a step's other changes.
type killedClient struct{ client.Client }

type killedWriter struct{ client.SubResourceWriter }

func (killedClient) Status() client.SubResourceWriter { return killedWriter{} }

func (killedWriter) Patch(context.Context, client.Object, client.Patch, ...client.SubResourcePatchOption) error {
	return errKilled
}

// settleWithKills is settle with an operator that is killed once in each step.
func (b *bed) settleWithKills(object client.Object) {
	b.t.Helper()
	for range untilIdle {
		c := b.controller()
		c.Client = killedClient{c.Client}
		if _, err := b.step(c, object); !errors.Is(err, errKilled) {
			must(b.t, err)
		}
		busy, err := b.step(b.controller(), object)
		must(b.t, err)
		if !busy {
			return
		}
	}
}
