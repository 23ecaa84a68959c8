package shares

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

func TestAnOperatorThatIsKilledAtAnyStepLeavesAtMostOneWriter(t *testing.T) {
	for calls, wasKilled := 0, true; wasKilled; calls++ {
		b := newBed(t, nil)
		wasKilled = false
		interrupt := func() {
			b.callsLeft = calls
			b.settle()
			wasKilled = wasKilled || b.callsLeft == 0
			if w := b.writers(); len(w) > 1 || len(w) == 1 && !b.isProtected() || b.isProtected() && !b.hasService() {
				t.Fatalf("after %d calls, the writers are %q; finalizer: %t; Service: %t", calls, w, b.isProtected(), b.hasService())
			}
			b.restart()
		}
		for _, address := range []string{"10.0.0.1", "10.0.0.2"} {
			pod := b.addPod(address)
			interrupt()
			b.expect(v1alpha1.ReasonWorks, share.Available)
			if !slices.Equal(b.writers(), []string{address}) {
				t.Fatalf("the writers are %q, want %s", b.writers(), address)
			}
			b.must(b.api.Delete(t.Context(), pod))
		}
		b.must(b.api.Delete(t.Context(), b.share()))
		interrupt()
		b.settle()
		if len(b.writers())+len(b.users) > 0 || b.isProtected() || b.hasService() {
			t.Fatalf("after %d calls, the removal is incomplete: writers %q, users %v", calls, b.writers(), b.users)
		}
	}
}

func TestOnlyAnOwnWritableCephFSClaimIsShared(t *testing.T) {
	type claim = *corev1.PersistentVolumeClaim
	type volume = *corev1.PersistentVolume
	for name, change := range map[string]func(claim, volume){
		"another namespace":       func(c claim, _ volume) { c.Namespace = "other" },
		"another claim's volume":  func(_ claim, v volume) { v.Spec.ClaimRef.UID = "2" },
		"unbound":                 func(c claim, _ volume) { c.Spec.VolumeName = "" },
		"for one pod":             func(c claim, _ volume) { c.Spec.AccessModes[0] = corev1.ReadWriteOncePod },
		"RBD":                     func(_ claim, v volume) { v.Spec.CSI.Driver = string(storage.RBD) },
		"no CSI":                  func(_ claim, v volume) { v.Spec.CSI = nil },
		"another cluster":         func(_ claim, v volume) { v.Spec.CSI.VolumeHandle = "other" },
		"a snapshot":              func(_ claim, v volume) { v.Spec.CSI.VolumeAttributes["readOnly"] = "true" },
		"a volume without a path": func(_ claim, v volume) { v.Spec.CSI.VolumeAttributes = nil },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t, change)
			b.expect(v1alpha1.ReasonClaimUnusable, share.Unavailable)
			if b.hasService() {
				t.Error("it has a Service")
			}
		})
	}
}

func TestASecondPodIsNotConfigured(t *testing.T) {
	b := newBed(t, nil)
	b.expect(v1alpha1.ReasonDaemonsStarting, share.Starting)
	for _, address := range []string{"10.0.0.2", "10.0.0.1"} {
		b.addPod(address)
		b.expect(v1alpha1.ReasonWorks, share.Available)
	}
	if spec := b.specs["10.0.0.2"]; len(b.specs) != 1 || spec.Revision != 1 || spec.Shares[0].Volume.Path != "/volumes/g/n/2" {
		t.Errorf("the servers got %+v", b.specs)
	}
}

func TestASecondShareOfAClaimWaits(t *testing.T) {
	b := newBed(t, nil)
	pod := b.addPod("10.0.0.1")
	b.settle()
	second := &v1alpha1.Share{ObjectMeta: metav1.ObjectMeta{Namespace: b.key.Namespace, Name: "album"}, Spec: b.share().Spec}
	expect := func(reason string, err error) {
		t.Helper()
		b.settle()
		b.must(cmp.Or(err, b.api.Get(t.Context(), client.ObjectKeyFromObject(second), second)))
		if ready := second.Status.Conditions[0]; ready.Reason != reason || !b.isProtected() {
			t.Fatalf("want %s, got %+v", reason, ready)
		}
	}
	expect(v1alpha1.ReasonClaimAlreadyShared, b.api.Create(t.Context(), second))
	expect(v1alpha1.ReasonDaemonsStarting, b.api.Delete(t.Context(), b.share()))
	expect(v1alpha1.ReasonDaemonsStarting, b.api.Delete(t.Context(), pod))
	b.addPod("10.0.0.2")
	expect(v1alpha1.ReasonWorks, nil)
	if !slices.Equal(b.specs["10.0.0.1"].Users, b.specs["10.0.0.2"].Users) {
		t.Errorf("the users' IDs have changed: %+v", b.specs)
	}
}

func TestAnInvalidSpecPreventsNeitherAFailoverNorARevocation(t *testing.T) {
	b := newBed(t, nil)
	pod := b.addPod("10.0.0.1")
	b.settle()
	s := b.share()
	s.Spec.SMB.Read = []string{"everyone"}
	b.must(cmp.Or(b.api.Update(t.Context(), s), b.api.Delete(t.Context(), pod)))
	b.addPod("10.0.0.2")
	b.expect(v1alpha1.ReasonInvalidSpec, share.Available)
	if b.specs["10.0.0.2"].Hashes[share.GID+1] != "8846F7EAEE8FB117AD06BDD830B7586C" {
		t.Errorf("the new server got %+v", b.specs["10.0.0.2"])
	}
	b.must(b.api.Delete(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: s.Namespace, Name: s.Name}}))
	b.settle()
	if len(b.specs["10.0.0.2"].Hashes) > 0 {
		t.Error("the password of a deleted Secret is still valid")
	}
}

func TestAShareIsUnknownWithoutCeph(t *testing.T) {
	b := newBed(t, nil)
	b.addPod("10.0.0.1")
	b.expect(v1alpha1.ReasonWorks, share.Available)
	if b.share().Status.SMB.ClientCount != nil {
		t.Error("the server has not listed its clients, but they are counted")
	}
	b.callsLeft = 0
	b.expect(v1alpha1.ReasonCephUnavailable, share.Unknown)
}

func TestALoadBalancerIsClosedToTheInternetByDefault(t *testing.T) {
	p := pass{Controller: &Controller{}}
	for want, s := range map[string]share.Share{
		"[10.0.0.0/8 100.64.0.0/10 172.16.0.0/12 192.168.0.0/16]": {SMB: &share.SMBAccess{}},

		"[192.0.2.0/24]": {NFS: &share.NFSAccess{Allow: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}},
	} {
		if got := p.buildService(s, v1alpha1.ShareService{}).Spec.LoadBalancerSourceRanges; fmt.Sprint(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAnAllowedNetworkExcludesTheNodesUnlessTheyAreNamed(t *testing.T) {
	nodes := []corev1.Node{{
		Spec:   corev1.NodeSpec{PodCIDRs: []string{"10.244.1.0/24"}},
		Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: "node-a"}, {Address: "10.0.0.1"}}},
	}}
	for allow, want := range map[string]string{"10.0.0.0/8": "[10.0.0.1/32 10.244.1.0/24]", "10.0.0.1/32": "[]", "192.168.0.0/16": "[]"} {
		if got := networksOfNodes(nodes, []netip.Prefix{netip.MustParsePrefix(allow)}); fmt.Sprint(got) != want {
			t.Errorf("%s excludes %s, want %s", allow, got, want)
		}
	}
}

func TestAPodThatStaysSilentIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, nil)
		b.addPod("10.0.0.1")
		b.isSilent = true
		b.expect(v1alpha1.ReasonServerUnavailable, share.Unknown)
		started := time.Now()
		for exists := true; exists && time.Since(started) < 5*time.Minute; time.Sleep(passTimeout) {
			var list appsv1.DeploymentList
			_, err := b.reconcile(t.Context(), b.key)
			b.must(cmp.Or(err, b.api.List(t.Context(), &list)))
			exists = len(list.Items) > 0
		}
		if took := time.Since(started); took < 2*time.Minute || took > 4*time.Minute {
			t.Errorf("the Deployment was kept for %s", took)
		}
	})
}

func TestAShareIsTheFirstConsumerOfACephFSClaim(t *testing.T) {
	for driver, want := range map[storage.Driver]string{storage.CephFS: "c", storage.RBD: ""} {
		b := newBed(t, func(c *corev1.PersistentVolumeClaim, _ *corev1.PersistentVolume) {
			c.Spec.VolumeName, c.Spec.StorageClassName = "", new("class")
		})
		b.must(b.api.Create(t.Context(), &storagev1.StorageClass{
			ObjectMeta: metav1.ObjectMeta{Name: "class"}, Provisioner: string(driver),
			VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer), AllowedTopologies: []corev1.TopologySelectorTerm{{
				MatchLabelExpressions: []corev1.TopologySelectorLabelRequirement{{Key: "zone", Values: []string{"b", "c"}}},
			}},
		}))
		for name, has := range map[string]storage.Driver{"a": driver, "b": "other", "c": driver} {
			b.must(b.api.Create(t.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{
				Name: name, Labels: map[string]string{"zone": name}, Annotations: map[string]string{annotationDrivers: fmt.Sprintf(`{%q:"n"}`, has)},
			}}))
		}
		b.expect(v1alpha1.ReasonClaimUnusable, share.Unavailable)
		var claim corev1.PersistentVolumeClaim
		b.must(b.api.Get(t.Context(), b.key, &claim))
		if claim.Annotations[annotationSelectedNode] != want {
			t.Errorf("%s: the claim has the annotations %v", driver, claim.Annotations)
		}
	}
}
