package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

// bed is the node n1 with pods. A pod is written as "NAME OWNER CLAIM...", and "-" is no owner. The first letter of a claim is its kind:
// r for RBD, s for shared CephFS, x for another driver. A name with "stay" has the annotation, and a claim with "unknown" cannot be fenced.
type bed struct {
	*Watcher
	ceph.Cluster

	t       *testing.T
	fencing sync.Mutex
	fenced  []string
	broken  error  // of a barrier
	guarded string // a pod whose budget allows no eviction
}

func newBed(t *testing.T, pods ...string) *bed {
	t.Helper()
	b := &bed{t: t, Cluster: cephtest.NewFake().Connect()}
	node, claims := operatortest.Node("n1"), map[string]bool{}
	objects := []client.Object{node, &coordinationv1.Lease{Name: "n1", Namespace: corev1.NamespaceNodeLease}}
	meta := func(name string) metav1.ObjectMeta {
		stays := fmt.Sprint(strings.Contains(name, "stay"))
		return metav1.ObjectMeta{Namespace: "shop", Name: name, Annotations: map[string]string{v1alpha1.Stay: stays}}
	}
	for _, text := range pods {
		words := strings.Fields(text)
		p := &corev1.Pod{ObjectMeta: meta(words[0]), Spec: corev1.PodSpec{NodeName: "n1"}}
		if words[1] != "-" {
			p.OwnerReferences = []metav1.OwnerReference{{Kind: words[1], Controller: new(true)}}
		}
		for _, claim := range words[2:] {
			source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}
			p.Spec.Volumes, claims[claim] = append(p.Spec.Volumes, corev1.Volume{Name: claim, VolumeSource: source}), true
		}
		objects = append(objects, p)
	}
	for claim := range claims {
		pv := &corev1.PersistentVolume{Name: claim}
		driver := map[byte]storage.Driver{'r': storage.RBD, 's': storage.CephFS, 'x': "other"}[claim[0]]
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{
			Driver: string(driver), VolumeHandle: claim, VolumeAttributes: map[string]string{"pool": "rbd", "image": claim, "fsName": "fs"},
		}
		if driver == storage.CephFS {
			pv.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
		}
		pvc := &corev1.PersistentVolumeClaim{ObjectMeta: meta(claim), Spec: corev1.PersistentVolumeClaimSpec{VolumeName: claim}}
		objects = append(objects, pv, pvc)
		node.Status.VolumesInUse = append(node.Status.VolumesInUse, corev1.UniqueVolumeName(observe.AttachedPrefix+string(driver)+"^"+claim))
		note := fence.NewNote(driver, fence.NodeOf("n1"), claim, "boot", "", "", time.Now())
		note.Clients = []fence.Client{{Address: ceph.ClientAddress(claim)}}
		if strings.Contains(claim, "unknown") {
			note.Clients, note.Unknown = nil, "kernel"
		}
		_, err := fence.Notes(b, "").Write(t.Context(), fence.Name(note.Node, claim), nil, note)
		operatortest.NoError(t, err)
	}
	api := interceptor.NewClient(operatortest.NewClient(t, objects...), interceptor.Funcs{SubResourceCreate: b.evict})
	b.Watcher = &Watcher{API: api, Log: slog.New(slog.DiscardHandler)}
	return b
}

// evict adds budgets and dry runs to the simulated API server.
func (b *bed) evict(
	ctx context.Context, api client.Client, _ string, p, eviction client.Object, _ ...client.SubResourceCreateOption,
) error {
	switch {
	case p.GetName() == b.guarded:
		return apierrors.NewTooManyRequests("budget", 1)
	case len(eviction.(*policyv1.Eviction).DeleteOptions.DryRun) > 0:
		return nil
	}
	return api.Delete(ctx, p)
}

func (b *bed) Fence(_ context.Context, c ceph.ClientAddress, _ time.Duration) error {
	b.fencing.Lock()
	defer b.fencing.Unlock()
	b.fenced = append(b.fenced, string(c))
	return nil
}

func (b *bed) Filesystems(context.Context) ([]ceph.Filesystem, error) {
	return []ceph.Filesystem{{Name: "fs", DataPools: []string{"data"}}}, nil
}

func (b *bed) Dial(context.Context, ceph.Endpoint, ceph.Credentials) (ceph.Cluster, error) {
	return b, nil
}

func (b *bed) Barrier(context.Context, string) error { return b.broken }

type outcome struct{ Pods, InUse, Fenced, Taints string }

func (b *bed) node() *corev1.Node {
	var n corev1.Node
	operatortest.NoError(b.t, b.API.Get(b.t.Context(), client.ObjectKey{Name: "n1"}, &n))
	return &n
}

func (b *bed) expect(want outcome) {
	b.t.Helper()
	var list corev1.PodList
	operatortest.NoError(b.t, b.API.List(b.t.Context(), &list))
	var pods, used, taints []string
	for _, p := range list.Items {
		pods = append(pods, p.Name)
	}
	for _, name := range b.node().Status.VolumesInUse {
		used = append(used, strings.Split(string(name), "^")[1])
	}
	for _, taint := range b.node().Spec.Taints {
		taints = append(taints, strings.TrimPrefix(taint.Key, "holdfast.io/"))
	}
	join := func(list []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(list))), " ")
	}
	if diff := cmp.Diff(want, outcome{join(pods), join(used), join(b.fenced), join(taints)}); diff != "" {
		b.t.Error(diff)
	}
}

// failOver runs as a new operator would.
func (b *bed) failOver() error {
	leases, err := b.leaseVersions(b.t.Context())
	operatortest.NoError(b.t, err)
	return (&mover{Watcher: b.Watcher}).moveTenants(b.t.Context(), b, "n1", decide.Judgement{Lease: leases["n1"]}, &moving{})
}

func TestFailoverMovesOnlyWhatItMay(t *testing.T) {
	for name, c := range map[string]struct {
		pods []string
		want outcome
	}{
		"a database":          {[]string{"db StatefulSet r1", "web ReplicaSet"}, outcome{"web", "", "r1", "failover"}},
		"no controller":       {[]string{"a - r1", "b - s1", "static Node r2"}, outcome{"a b static", "r1 r2 s1", "s1", "failover"}},
		"another driver":      {[]string{"a Job r1 x1"}, outcome{"a", "r1 x1", "", ""}},
		"annotations":         {[]string{"stay Job s1", "b Job s1", "c Job rstay"}, outcome{"b c stay", "rstay s1", "", ""}},
		"beside a DaemonSet":  {[]string{"logs DaemonSet s1", "web ReplicaSet s1"}, outcome{"logs", "s1", "s1", "failover"}},
		"a chain of PVCs":     {[]string{"a Job r1", "b Job r1 r2", "c - r2"}, outcome{"a b c", "r1 r2", "", ""}},
		"an unknown client":   {[]string{"a Job r1 sunknown", "b Job r2"}, outcome{"a", "r1 sunknown", "r2", "failover"}},
		"a CephFS that stays": {[]string{"stay Job r1 s1", "b Job s2"}, outcome{"stay", "r1 s1", "s2", "failover"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t, c.pods...)
			for range 2 {
				operatortest.NoError(t, b.failOver())
				b.expect(c.want)
			}
		})
	}
}

func TestNoPodIsDeletedBeforeTheOSDsKnowTheFence(t *testing.T) {
	b := newBed(t, "db StatefulSet s1")
	if b.broken = errors.New("a PG is down"); !errors.Is(b.failOver(), b.broken) {
		t.Error("the failure is not reported")
	}
	b.expect(outcome{"db", "s1", "s1", "failover"})
	b.broken = nil
	operatortest.NoError(t, b.failOver())
	b.expect(outcome{"", "", "s1", "failover"})
}

func TestANodeThatHasJustRenewedItsLeaseIsLeftAlone(t *testing.T) {
	b := newBed(t, "db StatefulSet r1")
	operatortest.NoError(t, (&mover{Watcher: b.Watcher}).moveTenants(t.Context(), b, "n1", decide.Judgement{Lease: "older"}, &moving{}))
	b.expect(outcome{"db", "r1", "", ""})
}

// inspect reports dead mounts, and returns the next step of the status.
func (b *bed) inspect(in *inspector, volumes ...string) string {
	var problems []fence.Problem
	for _, v := range volumes {
		problems = append(problems, fence.Problem{Volume: v, Condition: fence.Dead})
	}
	mounts := map[string][]*mount{}
	operatortest.NoError(b.t, in.followMounts(b.t.Context(), b.node(), decide.Judgement{}, problems, mounts))
	var found Findings
	found.addMounts(mounts["n1"])
	if len(found.Checks) == 0 {
		return ""
	}
	return found.Checks[0].Action
}

func TestRepairTakesOneMountAtATime(t *testing.T) {
	b := newBed(t, "a Job s1", "b DaemonSet s1", "c Job s2")
	in := &inspector{Watcher: b.Watcher}
	for range 2 {
		b.inspect(in, "s1", "s2")
		b.expect(outcome{"c", "s1 s2", "", "repair"})
	}
	b.inspect(in, "s2")
	b.expect(outcome{"c", "s1 s2", "", ""})
	b.inspect(in, "s2")
	b.expect(outcome{"", "s1 s2", "", "repair"})
}

func TestRepairEvictsAllPodsOrNone(t *testing.T) {
	for other, want := range map[string]string{"z - s1": "no controller", "zstay Job s1": v1alpha1.Stay, "z Job s1": "PodDisruptionBudget"} {
		b := newBed(t, "a Job s1", other)
		b.guarded = "z"
		if next := b.inspect(&inspector{Watcher: b.Watcher}, "s1"); !strings.Contains(next, want) {
			t.Errorf("%s: the next step is %q", other, next)
		}
		b.expect(outcome{"a " + strings.Fields(other)[0], "s1", "", ""})
	}
}

func TestRepairStopsAfterSomeAttempts(t *testing.T) {
	in := &inspector{}
	for attempt := range maxAttempts + 1 {
		b := newBed(t, "a Job r1")
		in.Watcher = b.Watcher
		if next := b.inspect(in, "r1"); strings.Contains(next, "have not helped") != (attempt == maxAttempts) {
			t.Errorf("attempt %d: the next step is %q", attempt, next)
		}
		b.inspect(in)
	}
}

func TestAJobsPodFailsBeforeItsVolumeIsReleased(t *testing.T) {
	b := newBed(t, "backup Job r1")
	p := &corev1.Pod{Namespace: "shop", Name: "backup"}
	operatortest.NoError(t, b.API.Get(t.Context(), client.ObjectKeyFromObject(p), p))
	p.Finalizers = []string{"batch.kubernetes.io/job-tracking"}
	operatortest.NoError(t, errors.Join(b.API.Update(t.Context(), p), b.failOver(), b.API.Get(t.Context(), client.ObjectKeyFromObject(p), p)))
	b.expect(outcome{"backup", "", "r1", "failover"})
	if p.Status.Phase != corev1.PodFailed || p.DeletionTimestamp.IsZero() {
		t.Errorf("the pod is %+v", p)
	}
}

func TestTheImageOfAnInterruptedFailoverIsReported(t *testing.T) {
	b := newBed(t, "db StatefulSet r1 s1", "other - r2")
	b.broken = errors.New("a PG is down")
	if b.failOver() == nil {
		t.Fatal("the failover has finished")
	}
	if found, err := findFencedImages(t.Context(), b); err != nil || !slices.Equal(found[fence.NodeOf("n1")], []string{"r1"}) {
		t.Errorf("the fenced images are %v: %v", found, err)
	}
}

func TestAFailedFailoverIsFinishedWithoutNewEvidence(t *testing.T) {
	b := newBed(t, "db StatefulSet s1")
	leases, err := b.leaseVersions(t.Context())
	operatortest.NoError(t, err)
	b.Cache, b.Namespace, b.Dialer, b.started = b.API, operatortest.Name.Namespace, b, time.Now().Add(-time.Hour)
	b.silences.SawLeases(0, leases) // long ago
	s := &site{uid: "1", id: identity.Identity{Secret: &corev1.Secret{Annotations: map[string]string{"holdfast.io/failover-by-default": "a"}}}}
	state := &moving{}
	m := &mover{Watcher: b.Watcher, nodes: map[string]*moving{"n1": state}}
	b.broken = errors.New("a PG is down")
	if m.failOver(t.Context(), s, "n1", b.judge("n1"), state) == nil {
		t.Fatal("the failover has finished")
	}
	b.broken = nil
	operatortest.NoError(t, m.pass(t.Context(), s))
	b.expect(outcome{"", "", "s1", "failover"})
}

func TestTheTaintOfARepairExpires(t *testing.T) {
	b := newBed(t, "a Job s1")
	b.inspect(&inspector{Watcher: b.Watcher}, "s1")
	n := b.node()
	operatortest.NoError(t, b.endOverdueRepair(t.Context(), n))
	b.expect(outcome{"", "s1", "", "repair"})
	n.Spec.Taints[0].TimeAdded.Time = time.Now().Add(-2 * maxRepair)
	operatortest.NoError(t, b.endOverdueRepair(t.Context(), n))
	b.expect(outcome{"", "s1", "", ""})
}

func TestOnlyNewClustersFailOverByDefault(t *testing.T) {
	for spec, want := range map[v1alpha1.DisruptionManagement][2]bool{
		{}: {false, true}, {TaintOutOfServiceAfter: "5m"}: {}, {Failover: v1alpha1.FailoverNever}: {},
		{Failover: v1alpha1.FailoverAutomatic, TaintOutOfServiceAfter: "5m"}: {true, true},
	} {
		if got := [2]bool{spec.FailsOver(false), spec.FailsOver(true)}; got != want {
			t.Errorf("%+v: %v", spec, got)
		}
	}
}
