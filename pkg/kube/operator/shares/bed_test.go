package shares

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
)

var errKilled = errors.New("the operator was killed")

// bed has a Share of a bound claim. Its model of a server has one Ceph client for each pod.
type bed struct {
	*testing.T
	*Controller
	api   client.WithWatch
	ceph  *cephtest.Fake
	users map[string]bool
	key   client.ObjectKey

	specs        map[string]shareserver.Spec // the last one, by the pod's address
	isSilent     bool                        // the servers do not respond
	space        *storage.Space              // nil while the servers do not reach the volume
	isCephFSDown bool
	callsLeft    int // at 0, the operator's changes fail
}

func newBed(t *testing.T, change func(*corev1.PersistentVolumeClaim, *corev1.PersistentVolume)) *bed {
	b := &bed{
		T: t, ceph: cephtest.NewFake(), users: map[string]bool{}, key: client.ObjectKey{Namespace: "family", Name: "photos"},
		specs: map[string]shareserver.Spec{}, callsLeft: -1, space: &storage.Space{Total: storage.GiB, Free: storage.GiB},
	}
	named, scheme := metav1.ObjectMeta{Namespace: b.key.Namespace, Name: b.key.Name, UID: "1"}, runtime.NewScheme()
	b.must(errors.Join(corev1.AddToScheme(scheme), appsv1.AddToScheme(scheme), storagev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
	claim, volume := &corev1.PersistentVolumeClaim{ObjectMeta: named}, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "v"}}
	claim.Spec.VolumeName, claim.Spec.AccessModes = volume.Name, []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	volume.Spec.ClaimRef, volume.Spec.CSI = &corev1.ObjectReference{UID: claim.UID}, &corev1.CSIPersistentVolumeSource{
		Driver: string(storage.CephFS), VolumeHandle: "own",
		VolumeAttributes: map[string]string{"fsName": "f", "subvolumePath": "/volumes/g/n/1"},
	}
	if change != nil {
		change(claim, volume)
	}
	b.api = fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&v1alpha1.Share{}).WithObjects(claim, volume,
		&corev1.Secret{ObjectMeta: named, Data: map[string][]byte{"ann": []byte("\ufeffpassword\r\n")}},
		&v1alpha1.Share{ObjectMeta: named, Spec: v1alpha1.ShareSpec{
			ClaimName: claim.Name, SMB: &v1alpha1.ShareSMB{UsersSecret: named.Name, Write: []string{"ann"}},
			Service: v1alpha1.ShareService{Type: corev1.ServiceTypeClusterIP},
		}}).Build()
	b.restart()
	return b
}

func (b *bed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// step runs one of the operator's calls, unless the operator is dead.
func (b *bed) step(call func() error) error {
	if b.callsLeft == 0 {
		return errKilled
	}
	b.callsLeft--
	return call()
}

func (b *bed) restart() {
	admin := adminModel{b.ceph.Connect(), b.users, &b.isCephFSDown}
	cluster := Cluster{
		Objects: pods.Cluster{Namespace: "system", Name: "ceph"},
		Connect: func(context.Context) (ceph.Cluster, error) { return admin, b.step(func() error { return nil }) },
		HasVolume: func(_ context.Context, v *corev1.CSIPersistentVolumeSource) (bool, error) {
			return v.VolumeHandle == "own", nil
		},
		Transport: func(address string, _ pki.Identity) http.RoundTripper {
			return serverModel{b, strings.Split(address, ":")[0]}
		},

		EnsureCertificate: func(context.Context, pods.Cluster, pki.Identity) error { return nil },
	}
	b.callsLeft, b.Controller = -1, &Controller{
		Namespace: "system", Log: slog.New(slog.DiscardHandler), Emit: func(context.Context, *v1alpha1.Share, *v1alpha1.Share) {},
		Warn:        func(context.Context, *corev1.PersistentVolumeClaim, string, string) {},
		FindCluster: func(context.Context) (Cluster, error) { return cluster, nil },
		Apply: func(ctx context.Context, object client.Object) error {
			if service, ok := object.(*corev1.Service); ok {
				service.Spec.ClusterIP = "10.96.0.9"
				if old := new(corev1.Service); b.api.Get(ctx, client.ObjectKeyFromObject(service), old) == nil {
					old.Spec = service.Spec
					return b.step(func() error { return b.api.Update(ctx, old) })
				}
			}
			return b.step(func() error { return client.IgnoreAlreadyExists(b.api.Create(ctx, object)) })
		},
		API: interceptor.NewClient(b.api, interceptor.Funcs{
			Patch: func(ctx context.Context, api client.WithWatch, o client.Object, p client.Patch, _ ...client.PatchOption) error {
				return b.step(func() error { return api.Patch(ctx, o, p) })
			},
			Delete: func(ctx context.Context, api client.WithWatch, o client.Object, _ ...client.DeleteOption) error {
				return b.step(func() error { return api.Delete(ctx, o) })
			},
		}),
	}
}

// addPod creates a pod that stays after its deletion, as on a dead node.
func (b *bed) addPod(address string) *corev1.Pod {
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n"}, Status: corev1.PodStatus{PodIP: address}, ObjectMeta: metav1.ObjectMeta{
		Namespace: "system", Name: address, UID: types.UID(address), Finalizers: []string{"node"},
		Labels: map[string]string{pods.LabelShare: string(serverOf(b.key))},
	}}
	b.must(b.api.Create(b.Context(), pod))
	return pod
}

func (b *bed) settle() {
	for range 4 {
		_, err := b.Reconcile(b.Context(), ctrl.Request{NamespacedName: b.key})
		b.must(err)
	}
}

func (b *bed) share() *v1alpha1.Share {
	var s v1alpha1.Share
	b.must(b.api.Get(b.Context(), b.key, &s))
	return &s
}

func (b *bed) expect(reason string, state share.State) {
	b.Helper()
	b.settle()
	status := b.share().Status
	if ready := meta.FindStatusCondition(status.Conditions, v1alpha1.Ready); ready.Reason != reason || status.SMB.State != string(state) {
		b.Fatalf("want %s and %s, got %s and %+v", reason, state, ready, status.SMB)
	}
	if checks, err := b.Checks(b.Context()); err != nil || (len(checks) == 0) != (state == share.Available) {
		b.Errorf("the share is %s, and the checks are %+v, %v", state, checks, err)
	}
}

func (b *bed) isProtected() bool {
	var claim corev1.PersistentVolumeClaim
	b.must(b.api.Get(b.Context(), b.key, &claim))
	return len(claim.Finalizers) > 0
}

func (b *bed) hasService() bool {
	var list corev1.ServiceList
	b.must(b.api.List(b.Context(), &list))
	return len(list.Items) > 0
}

// writers lists the pods that serve the share and are not fenced.
func (b *bed) writers() (list []string) {
	for address, spec := range b.specs {
		if own := clientAt(address); slices.Contains(spec.Recorded, own) && !slices.Contains(b.ceph.Fenced(), own) {
			list = append(list, address)
		}
	}
	return list
}

func clientAt(address string) ceph.ClientAddress { return ceph.ClientAddress(address + ":0/1") }

type serverModel struct {
	bed     *bed
	address string
}

func (s serverModel) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.bed.isSilent {
		return nil, context.DeadlineExceeded
	}
	mux, response, own := http.NewServeMux(), httptest.NewRecorder(), clientAt(s.address)
	shareserver.Apply.Handle(mux, func(_ context.Context, spec shareserver.Spec) (shareserver.Report, error) {
		s.bed.specs[s.address] = spec
		report := shareserver.Report{Revision: spec.Revision, Clients: map[ceph.ClientAddress]share.ID{own: spec.LastID}}
		if slices.Contains(spec.Recorded, own) {
			report.Status = map[share.Protocol]map[share.ID]share.Status{share.SMB: {spec.LastID: {State: share.Available}}}
		}
		if s.bed.space != nil {
			report.Space = map[share.ID]storage.Space{spec.LastID: *s.bed.space}
		}
		return report, spec.Check()
	})
	err := s.bed.step(func() error { mux.ServeHTTP(response, r); return nil })
	return response.Result(), err
}

// adminModel adds Ceph's users, and one subvolume.
type adminModel struct {
	ceph.Cluster
	users        map[string]bool
	isCephFSDown *bool
}

func (a adminModel) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	name, isUser := cmd["entity"].(string)
	if !isUser {
		return []byte("[]"), nil
	}
	if cmd["prefix"] == "auth get" {
		return fmt.Appendf(nil, `[{"entity": %q, "key": "key"}]`, name), nil
	}
	a.users[name] = true
	if cmd["prefix"] == "auth rm" {
		delete(a.users, name)
	}
	return []byte(`{"key": "key"}`), nil
}

func (a adminModel) Subvolumes(_, group string) ceph.Subvolumes {
	return subvolumesModel{group: group, isDown: *a.isCephFSDown}
}

type subvolumesModel struct {
	ceph.Subvolumes
	group  string
	isDown bool
}

func (s subvolumesModel) Info(_ context.Context, name string) (ceph.SubvolumeInfo, error) {
	if s.isDown {
		return ceph.SubvolumeInfo{}, context.DeadlineExceeded
	}
	return ceph.SubvolumeInfo{Path: "/volumes/" + s.group + "/" + name + "/2"}, nil
}
