package devicesets

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"uuid"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	kubetesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// bed is a Controller with models of the API server, kubelet, Ceph and the coordinators.
type bed struct {
	*Controller

	t    *testing.T
	kube client.Client // it never crashes
	osds []*modelOSD
	keys map[string]string

	writesLeft   int  // the operator crashes after this many changes; negative for never
	offlineOnly  bool // the driver expands only unused volumes
	staysSmall   bool // a device keeps its size, although its claim reports more
	keepsOldFree bool // an expanded OSD counts the new space as used
	// noVolumes leaves new claims unbound, stuckVolumes keeps bound ones from growing, and a request above quota is forbidden.
	noVolumes, stuckVolumes bool
	quota                   storage.Bytes
}

type modelOSD struct {
	commands.OSD

	host       string
	weight     float64
	size, used storage.Bytes
	db         storage.Bytes
	isBroken   bool
}

var errCrashed = errors.New("the operator has crashed")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func template(name, size string) v1alpha1.ClaimTemplate {
	t := v1alpha1.ClaimTemplate{Spec: v1alpha1.ClaimTemplateSpec{StorageClassName: new("cloud"), VolumeMode: "Block"}}
	t.Metadata.Name, t.Spec.Resources.Requests.Storage = name, new(resource.MustParse(size))
	return t
}

func newBed(t *testing.T, count int) *bed {
	t.Helper()
	b := &bed{t: t, keys: map[string]string{}, writesLeft: -1}
	late := new(storagev1.VolumeBindingWaitForFirstConsumer)
	objects := []client.Object{
		&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "cloud"}, VolumeBindingMode: late, AllowVolumeExpansion: new(true)},
		&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "fixed"}, VolumeBindingMode: late},
		&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "own"}, VolumeBindingMode: late},
		&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "immediate"}},
	}
	for _, zone := range []string{"0", "1", "2"} {
		objects = append(objects, &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: "n" + zone, Labels: map[string]string{corev1.LabelTopologyZone: "z" + zone}},
		})
	}
	scheme := runtime.NewScheme() // the default scheme and tracker make each write much slower
	must(t, errors.Join(corev1.AddToScheme(scheme), storagev1.AddToScheme(scheme)))
	tracker := kubetesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder())
	b.kube = fake.NewClientBuilder().WithScheme(scheme).WithObjectTracker(tracker).WithObjects(objects...).Build()
	b.Controller = &Controller{
		Owner: Owner{
			API: crashingClient{b.kube, b}, Objects: pods.Cluster{Namespace: "ns", Name: "ceph", FSID: "fsid"},
			IsOwnClass: func(_ context.Context, class *storagev1.StorageClass) (bool, error) { return class.Name == "own", nil },
		},
		Ceph: b, Planner: b, Log: slog.New(slog.DiscardHandler), Token: plan.Hash, Settle: time.Nanosecond,
		Sets: []v1alpha1.DeviceSet{{Name: "main", Count: count, VolumeClaimTemplates: []v1alpha1.ClaimTemplate{template("data", "10Gi")}}},
	}
	b.ReadSets = func(context.Context) ([]v1alpha1.DeviceSet, error) { return b.Sets, nil }
	return b
}

// write makes a change, unless the operator has crashed. The response to the last change before the crash is lost.
func (b *bed) write(change func() error) error {
	if b.writesLeft == 0 {
		return errCrashed
	}
	b.writesLeft--
	if err := change(); err != nil || b.writesLeft != 0 {
		return err
	}
	return errCrashed
}

type crashingClient struct {
	client.Client

	b *bed
}

func (c crashingClient) Create(ctx context.Context, o client.Object, options ...client.CreateOption) error {
	o.SetUID(types.UID(uuid.NewV4().String()))
	return c.b.write(func() error { return c.Client.Create(ctx, o, options...) })
}

func (c crashingClient) Patch(ctx context.Context, o client.Object, patch client.Patch, options ...client.PatchOption) error {
	if claim, is := o.(*corev1.PersistentVolumeClaim); is && c.b.quota > 0 && requested(claim) > c.b.quota {
		return apierrors.NewForbidden(corev1.Resource("persistentvolumeclaims"), claim.Name, errors.New("exceeded quota"))
	}
	err := c.b.write(func() error { return c.Client.Patch(ctx, o, patch, options...) })
	m := c.b.find(o.GetAnnotations()[annotationUUID])
	if err == nil && m != nil && o.GetAnnotations()[annotationState] == string(stateStopped) {
		m.Up = 0
	}
	return err
}

func (c crashingClient) Delete(ctx context.Context, o client.Object, options ...client.DeleteOption) error {
	if c.b.find(o.GetAnnotations()[annotationUUID]) != nil || o.GetAnnotations()[pods.AnnotationHolds] != "" {
		c.b.t.Errorf("%s is deleted while it has an OSD or a guard", o.GetName())
	}
	return c.b.write(func() error { return c.Client.Delete(ctx, o, options...) })
}

// find returns the OSD with a UUID or an ID.
func (b *bed) find(key any) *modelOSD {
	if i := slices.IndexFunc(b.osds, func(o *modelOSD) bool { return o.UUID == key || strconv.Itoa(o.ID) == fmt.Sprint(key) }); i >= 0 {
		return b.osds[i]
	}
	return nil
}

func (b *bed) entries() (list []commands.OSD) {
	for _, o := range b.osds {
		list = append(list, o.OSD)
	}
	return list
}

func (b *bed) tree() (tree commands.Tree) {
	zones := make([]commands.TreeNode, 3)
	for i := range zones {
		zones[i] = commands.TreeNode{ID: -1 - i, Type: "zone", Name: fmt.Sprint("z", i)}
	}
	for _, o := range b.osds {
		if o.host != "" {
			zones[o.ID%3].Children = append(zones[o.ID%3].Children, -10-o.ID)
			tree.Nodes = append(tree.Nodes, commands.TreeNode{ID: o.ID, Type: "osd", Weight: o.weight},
				commands.TreeNode{ID: -10 - o.ID, Type: "host", Name: o.host, Children: []int{o.ID}})
		}
	}
	tree.Nodes = append(tree.Nodes, zones...)
	return tree
}

func (b *bed) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return b.Mon(ctx, cmd, input)
}

func (b *bed) Mon(_ context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	switch cmd["prefix"] {
	case "osd dump":
		return json.Marshal(map[string]any{"osds": b.entries()})
	case "osd tree":
		return json.Marshal(b.tree())
	case "osd df":
		var list []commands.OSDUsage
		for _, o := range b.osds {
			list = append(list, commands.OSDUsage{ID: o.ID, KB: int64((o.size + o.db) / storage.KiB), UsedKB: int64((o.used + o.db) / storage.KiB)})
		}
		return json.Marshal(map[string]any{"nodes": list})
	case "mon dump", "pg dump", "auth get-key":
		return []byte(`{"key": "cephx"}`), nil
	case "status":
		return []byte(`{"mgrmap": {"available": true},
			"pgmap": {"num_pgs": 1, "pgs_by_state": [{"state_name": "active+clean", "count": 1}]}}`), nil
	case "osd safe-to-destroy":
		return fmt.Appendf(nil, `{"safe_to_destroy": %v}`, cmd["ids"]), nil
	case "config-key dump":
		return json.Marshal(b.keys)
	case "config-key get":
		if value, exists := b.keys[fmt.Sprint(cmd["key"])]; exists {
			return []byte(value), nil
		}
		return nil, fault.NotFound
	}
	return nil, b.write(func() error { return b.change(cmd, input) })
}

func (b *bed) change(cmd map[string]any, input []byte) error {
	switch key := fmt.Sprint(cmd["key"]); cmd["prefix"] {
	case "osd new":
		o := &modelOSD{OSD: commands.OSD{UUID: fmt.Sprint(cmd["uuid"]), In: 1}}
		for b.find(o.ID) != nil {
			o.ID++
		}
		b.osds = append(b.osds, o)
		if bytes.Contains(input, []byte("dmcrypt_key")) {
			b.keys[osd.EncryptionKeyName(o.UUID)] = "luks of " + o.UUID
		}
	case "config-key set":
		b.keys[key] = cmp.Or(string(input), fmt.Sprint(cmd["val"]))
	case "config-key rm":
		delete(b.keys, key)
	case "osd out":
		b.find(strings.Trim(fmt.Sprint(cmd["ids"]), "[]")).In = 0
	case "osd in":
		b.find(strings.Trim(fmt.Sprint(cmd["ids"]), "[]")).In = 1
	case "osd purge":
		o := b.find(cmd["id"])
		if o.Up == 1 || o.weight > 0 && !o.isBroken {
			b.t.Errorf("osd.%d is purged while it is up or has data", o.ID)
		}
		b.osds = slices.DeleteFunc(b.osds, func(other *modelOSD) bool { return other == o })
	case "osd crush remove":
	default:
		return fmt.Errorf("unexpected command %v", cmd)
	}
	return nil
}

func (b *bed) Estimate(context.Context, []*coordinatorv1.OSDChange) (v1alpha1.ProposedPlan, error) {
	return v1alpha1.ProposedPlan{Capacity: "estimated"}, nil
}

func (b *bed) IsBusy(context.Context) (bool, error) { return false, nil }

func (b *bed) Start(_ context.Context, changes []*coordinatorv1.OSDChange) error {
	return b.write(func() error {
		for _, c := range changes {
			if c.GetVerb() == coordinatorv1.OSDChange_VERB_DRAIN && c.GetOsd()%3 != changes[0].GetOsd()%3 {
				b.t.Errorf("several zones are drained at once: %v", changes)
			}
			if b.find(c.GetOsd()).isBroken {
				b.t.Errorf("osd.%d is lost, and cannot be drained", c.GetOsd())
			}
			b.find(c.GetOsd()).weight = float64(c.GetBytes()) / float64(storage.TiB)
		}
		return nil
	})
}

// list returns the OSDs, in the order of their IDs.
func (b *bed) list() []*OSD {
	claims, err := List(b.t.Context(), b.kube, b.Objects)
	must(b.t, err)
	claims.Match(b.entries(), ParseRecords(b.keys, b.entries()))
	slices.SortFunc(claims.OSDs, func(x, y *OSD) int { return cmp.Compare(x.String(), y.String()) })
	return claims.OSDs
}

// runPods binds and expands the claims, and does what each OSD's Deployment specifies.
func (b *bed) runPods() {
	ctx := b.t.Context()
	for _, o := range b.list() {
		d, m := o.Deployment(b.Objects, b.Sets), b.find(o.UUID)
		if d == nil || b.noVolumes && Capacity(o.Data) == 0 {
			continue
		}
		for _, claim := range o.claims() {
			if Capacity(claim) != requested(claim) && (!b.offlineOnly || m.Up == 0) && (!b.stuckVolumes || Capacity(claim) == 0) {
				claim.Status.Phase, claim.Status.Capacity = corev1.ClaimBound, claim.Spec.Resources.Requests
				must(b.t, b.kube.Status().Update(ctx, claim))
			}
		}
		if m.UpFrom == 0 || strings.HasSuffix(d.Spec.Template.Annotations["holdfast.io/restarted-for"], fmt.Sprint(int64(Capacity(o.DB)))) {
			m.db = Capacity(o.DB)
		}
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: o.UUID, Labels: d.Spec.Template.Labels}}
		pod.Spec.NodeName, pod.Status.Phase = fmt.Sprint("n", m.ID%3), corev1.PodRunning
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "osd", Ready: true}}
		pod.CreationTimestamp, pod.Spec.Containers = metav1.Now(), d.Spec.Template.Spec.Containers
		var old corev1.Pod
		expand := fmt.Sprintf("--claim-expand-to=%d", int64(o.resize().ExpandTo))
		if b.kube.Get(ctx, client.ObjectKeyFromObject(pod), &old) == nil &&
			slices.Contains(pod.Spec.Containers[0].Args, expand) && !slices.Contains(old.Spec.Containers[0].Args, expand) {
			must(b.t, b.kube.Delete(ctx, &old))
		}
		must(b.t, client.IgnoreAlreadyExists(b.kube.Create(ctx, pod)))
		b.runOSD(m, d, Capacity(o.Data))
	}
}

func (b *bed) runOSD(m *modelOSD, d *appsv1.Deployment, volume storage.Bytes) {
	args := d.Spec.Template.Spec.Containers[0].Args
	switch {
	case *d.Spec.Replicas == 0 || m.isBroken:
		m.Up = 0
	case slices.Contains(args, "--claim-format"):
		m.size = volume
		if m.UpFrom > 0 {
			b.t.Errorf("the claim of osd.%d may be formatted again", m.ID)
		}
	case m.UpFrom == 0:
		m.Up, m.UpFrom, m.host, m.weight = 1, 1, strings.TrimPrefix(args[1], "--node="), float64(m.size+m.db)/float64(storage.TiB)
	case args[1] != "--node="+m.host:
		b.t.Errorf("osd.%d moves from %s: %s", m.ID, m.host, args[1])
	default:
		m.UpFrom, m.Up = m.UpFrom+1-m.Up, 1
		if slices.Contains(args, fmt.Sprintf("--claim-expand-to=%d", int64(volume))) && !b.staysSmall {
			if b.keepsOldFree {
				m.used += volume - m.size
			}
			m.size = volume
		}
	}
}

// step runs one pass, and restarts a crashed operator.
func (b *bed) step() (r Result, isIdle bool) {
	b.t.Helper()
	left := b.writesLeft
	r, err := b.Reconcile(b.t.Context())
	isIdle = left == b.writesLeft
	if b.writesLeft == 0 {
		b.writesLeft = -1
	} else {
		must(b.t, err)
	}
	b.runPods()
	return r, isIdle
}

// settle runs passes until two in a row change nothing.
func (b *bed) settle() (r Result) {
	b.t.Helper()
	wasIdle := false
	for range 50 {
		r, isIdle := b.step()
		if isIdle && wasIdle {
			return r
		}
		wasIdle = isIdle
	}
	b.t.Fatal("the controller does not come to rest")
	return r
}

// approve approves the only plan.
func (b *bed) approve() v1alpha1.ProposedPlan {
	b.t.Helper()
	r := b.settle()
	if len(r.Plans) != 1 {
		b.t.Fatalf("want one plan: %+v", r)
	}
	b.Approved = []string{r.Plans[0].Token}
	return r.Plans[0]
}

// expect settles, and checks that the given OSDs run with weights for the given size, and that nothing else is left.
func (b *bed) expect(size storage.Bytes, ids ...int) {
	b.t.Helper()
	if r := b.settle(); r.Creating != "" || len(r.Tasks)+len(r.Plans)+len(r.Warnings) > 0 || r.Refusal != nil {
		b.t.Fatalf("work is left: %+v", r)
	}
	if list := b.list(); len(list) != len(ids) || len(b.osds) != len(ids) {
		b.t.Fatalf("want the OSDs %v: Ceph has %d, and the claims are %v", ids, len(b.osds), list)
	}
	for _, id := range ids {
		if o := b.find(id); o == nil || o.Up == 0 || o.size != size || o.weight != float64(size+o.db)/float64(storage.TiB) {
			b.t.Fatalf("osd.%d is %+v", id, o)
		}
	}
}
