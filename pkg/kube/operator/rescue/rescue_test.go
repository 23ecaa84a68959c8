package rescue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

const adopted = "11111111-2222-4333-8444-555555555555"

// remainsOf is a node's remaining data, as its rescue pod would report it.
type remainsOf struct {
	report rescue.Report
	err    error // returned for the report
	keys   map[string][]byte
	osds   []int
	calls  *[]string // the calls that it received
	made   *[]daemon.Store
}

func (r remainsOf) Report(context.Context) (rescue.Report, error) {
	report := r.report
	if r.made != nil {
		report.Stores = append(slices.Clone(report.Stores), *r.made...)
	}
	return report, r.err
}

func (r remainsOf) Collect(_ context.Context, c rescue.Collection) (rescue.Collected, error) {
	*r.calls = append(*r.calls, fmt.Sprintf("add %v to that of %q", r.osds, c.From))
	return rescue.Collected{Name: c.Name, OSDs: r.osds}, nil
}

func (r remainsOf) Rebuild(_ context.Context, b rescue.Rebuild) (daemon.Store, error) {
	*r.calls = append(*r.calls, strings.TrimSpace("make mon."+b.Monitor+" "+b.From))
	if !strings.Contains(string(b.Keyring), "[mon.]") || b.From == "" && !strings.Contains(string(b.Keyring), "[mds.files-a]") {
		return daemon.Store{}, errors.New("the keyring lacks keys")
	}
	s := daemon.Store{ID: b.Monitor, Version: 70, Members: []string{b.Monitor}, Rebuilt: b.Name}
	*r.made = []daemon.Store{s}
	return s, nil
}

func (r remainsOf) Unlock(context.Context, map[string][]byte) error { return nil }

func (r remainsOf) Settle(context.Context) error { return nil }

func (r remainsOf) Forget(context.Context) error {
	if r.calls != nil {
		*r.calls = append(*r.calls, "forget")
	}
	return nil
}

func (r remainsOf) Identity(context.Context) (map[string][]byte, error) {
	return maps.Clone(r.keys), nil
}

// rescueBed returns a cluster on three nodes. The have parameter maps each node's name to its remaining data.
func rescueBed(t *testing.T, have map[string]remainsOf) *rescuer {
	t.Helper()
	objects := []client.Object{}
	for i, n := range []string{"n1", "n2", "n3"} {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "rescue-" + n, Labels: map[string]string{
			pods.LabelCluster: name.Name, pods.LabelKind: pods.RescueKind, pods.AnnotationNode: n,
		}}}
		p.Status.Phase, p.Status.PodIP = corev1.PodRunning, fmt.Sprint("127.79.1.", i+1)
		objects = append(objects, operatortest.Node(n), p)
	}
	w := operatortest.NewWorkloads(t, operatortest.NewClient(t, objects...))
	c := &Controller{
		Client: w.Client, Log: w.Log, Observer: w.Observer, Jobs: w.Jobs, Workloads: w, DevicesOf: func(string) []string { return nil },
		CephVersion: func(context.Context, pods.Cluster) (config.Version, error) { return config.Version{Major: 20}, nil },
	}
	var cluster v1alpha1.CephCluster
	if err := c.Get(t.Context(), name, &cluster); err != nil {
		t.Fatal(err)
	}
	cluster.Spec.DataDirHostPath = "/d"
	return &rescuer{
		Controller: c, cluster: &cluster, objects: operatortest.Objects(&cluster, adopted),
		dial: func(address string, _ *pki.Store) rescueClient {
			return have["n"+strings.TrimSuffix(strings.TrimPrefix(address, "127.79.1."), ":7480")]
		},
	}
}

// adopt requests adoption of the old cluster, as a user would.
func (r *rescuer) adopt(t *testing.T) {
	t.Helper()
	r.cluster.Spec.Adopt = adopted
	if err := r.Update(t.Context(), r.cluster); err != nil {
		t.Fatal(err)
	}
}

func stores(list ...daemon.Store) remainsOf { return remainsOf{report: rescue.Report{Stores: list}} }

// approve approves the rescue's request, as a user would.
func (r *rescuer) approve(t *testing.T, err error, messages ...string) {
	t.Helper()
	_, token, requested := strings.Cut(err.Error(), v1alpha1.Approve+"=")
	if !errors.Is(err, fault.Precondition) || !requested || r.cluster.Annotations[v1alpha1.Approve] != "" {
		t.Fatalf("want a question, got %v", err)
	}
	for _, part := range messages {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q lacks %q", err, part)
		}
	}
	metav1.SetMetaDataAnnotation(&r.cluster.ObjectMeta, v1alpha1.Approve, "other,"+token)
}

// TestMonitorsAreRestoredWhereverTheOperatorEnds interrupts the operator before each of its writes in turn.
func TestMonitorsAreRestoredWhereverTheOperatorEnds(t *testing.T) {
	members := []string{"a", "b", "c"}
	have := map[string]remainsOf{
		"n1": stores(daemon.Store{ID: "a", Wrong: "it is damaged"}), "n2": stores(daemon.Store{ID: "b", Version: 70, Members: members}),
		"n3": stores(daemon.Store{ID: "e", Version: 99, Members: []string{"e"}}), // a monitor that was replaced
	}
	for cut := 0; ; cut++ {
		r := rescueBed(t, have)
		described := daemon.Cluster{FSID: adopted, HostDir: "/d", Formed: true}
		for i, id := range members {
			m := daemon.Monitor{ID: id, Address: fmt.Sprint("127.79.0.", i+1), Node: fmt.Sprint("n", i+1)}
			described.Monitors = append(described.Monitors, m)
			for _, o := range []client.Object{r.objects.MonitorService(m), r.objects.Monitor(m)} {
				if err := r.Workloads.ApplyObject(t.Context(), o); err != nil {
					t.Fatal(err)
				}
			}
		}
		written, err := r.objects.Map(described)
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Create(t.Context(), written); err != nil {
			t.Fatal(err)
		}
		if err := r.Create(t.Context(), identity.NewSecret(client.ObjectKey{Namespace: name.Namespace, Name: pods.IdentityName(name.Name)},
			name.Name,
			map[string][]byte{"fsid": []byte(adopted)})); err != nil {
			t.Fatal(err)
		}
		writes := 0
		fake, _ := r.Client.(client.WithWatch)
		r.cutOff(fake, func() error {
			if writes++; writes == cut {
				return operatortest.ErrCut
			}
			return nil
		})
		cuts := 0
		for {
			err := r.run(t.Context())
			if err == nil {
				break
			}
			if errors.Is(err, operatortest.ErrCut) { // another operator continues
				cuts++
				continue
			}
			r.approve(t, err, "mon.b on n2 continues as the only monitor", "the store of mon.a on n1: it is damaged", "mon.c was not found")
		}
		now, err := observe.MonitorList(t.Context(), r.Client, name)
		if err != nil {
			t.Fatal(err)
		}
		if len(now.Monitors) != 1 || now.Monitors[0].ID != "b" || now.Monitors[0].Address != "127.79.0.2" || now.Monitors[0].Restored == "" ||
			now.Last != "e" || !now.Formed {
			t.Fatalf("cut off before write %d: %+v", cut, now)
		}
		if !isRestored(r.cluster, now) {
			t.Error("nobody sees that the restore is done")
		}
		if cut > 0 && cuts == 0 {
			if cut < 6 {
				t.Errorf("there were only %d writes", cut-1)
			}
			return
		}
	}
}

func TestAClusterThatKubernetesHasLostIsAdopted(t *testing.T) {
	members := []string{"a", "b", "c"}
	have := map[string]remainsOf{
		"n1": stores(daemon.Store{ID: "a", Version: 69, Members: members}), "n2": stores(daemon.Store{ID: "b", Version: 70, Members: members}),
		"n3": stores(daemon.Store{ID: "c", Version: 70, Members: members}),
	}
	r := rescueBed(t, have)
	r.adopt(t)
	fake, _ := r.Client.(client.WithWatch)
	r.cutOff(fake, func() error { return nil })
	existing := maps.Clone(have)
	clear(have)
	if err := r.run(t.Context()); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "is the cluster ID correct?") {
		t.Fatalf("a cluster that nobody has: %v", err)
	}
	maps.Copy(have, existing)
	keys := map[string][]byte{"fsid": []byte(adopted), "keyring": []byte("k"), "ca.crt": []byte("c"), "ca.key": []byte("s")}
	kept := have["n3"]
	kept.report.Identity, kept.keys = true, keys
	have["n3"] = kept
	if err := r.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	var secret corev1.Secret
	if err := r.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: pods.IdentityName(name.Name)}, &secret); err != nil {
		t.Fatal(err)
	}
	if string(secret.Data["ca.key"]) != "s" || len(secret.Data[kms.Passphrase]) == 0 {
		t.Error("the Secret lacks the keys")
	}
	described, err := observe.MonitorList(t.Context(), r.Client, name)
	if err != nil || len(described.Monitors) != 1 || described.Monitors[0].ID != "b" || described.Monitors[0].Node != "n2" ||
		described.Monitors[0].Address != "127.79.0.9" || described.FSID != adopted {
		t.Errorf("%+v, %v", described, err)
	}
	if again, err := WantsAdoption(r.cluster, described); again || err != nil {
		t.Errorf("it is adopted again: %v", err)
	}
	r.cluster.Spec.Adopt = "another"
	if _, err := WantsAdoption(r.cluster, described); !errors.Is(err, fault.Precondition) {
		t.Errorf("a cluster becomes another one: %v", err)
	}
}

func TestAdoptionKeepsEncryptionOfNetwork(t *testing.T) {
	for _, wasPlain := range []bool{true, false} {
		node := stores(daemon.Store{ID: "a", Version: 70, Members: []string{"a"}, OffersV1: wasPlain})
		node.report.Identity = true
		node.keys = map[string][]byte{"fsid": []byte(adopted), "keyring": []byte("k"), "ca.crt": []byte("c"), "ca.key": []byte("s")}
		r := rescueBed(t, map[string]remainsOf{"n1": node})
		r.adopt(t)
		fake, _ := r.Client.(client.WithWatch)
		r.cutOff(fake, func() error { return nil })
		if err := r.run(t.Context()); err != nil {
			t.Fatal(err)
		}
		if described, err := observe.MonitorList(t.Context(), r.Client, name); err != nil || described.Encrypted == wasPlain {
			t.Errorf("a cluster that was plain (%t) is %+v, %v", wasPlain, described, err)
		}
	}
}

// TestAClusterWhoseKeysAreLostGetsNewOnes interrupts the operator before each of its writes in turn.
func TestAClusterWhoseKeysAreLostGetsNewOnes(t *testing.T) {
	for cut := 0; ; cut++ {
		var calls []string
		var created []daemon.Store
		one := stores(daemon.Store{ID: "a", Version: 70, Members: []string{"a"}})
		one.calls, one.made = &calls, &created
		r := rescueBed(t, map[string]remainsOf{"n1": one})
		r.adopt(t)
		fake, _ := r.Client.(client.WithWatch)
		writes, cuts := 0, 0
		r.cutOff(fake, func() error {
			if writes++; writes == cut {
				return operatortest.ErrCut
			}
			return nil
		})
		for err := r.run(t.Context()); err != nil; err = r.run(t.Context()) {
			cuts++
			if !errors.Is(err, operatortest.ErrCut) {
				t.Fatal(err)
			}
		}
		described, err := observe.MonitorList(t.Context(), r.Client, name)
		if err != nil || len(described.Monitors) != 1 || described.Monitors[0].ID != created[0].ID || described.Monitors[0].ID == "a" {
			t.Errorf("cut off before write %d: %+v, %v; %q", cut, described, err, calls)
		}
		if cut > 0 && cuts == 0 {
			return
		}
	}
}

// TestMonitorsAreMadeOfWhatOSDsKnow starts with no monitor store and no keys.
func TestMonitorsAreMadeOfWhatOSDsKnow(t *testing.T) {
	var calls []string
	var created []daemon.Store
	have := map[string]remainsOf{}
	for i, n := range []string{"n1", "n2", "n3"} {
		have[n] = remainsOf{report: rescue.Report{OSDs: 1}, osds: []int{i}, calls: &calls}
	}
	closed := have["n3"]
	closed.report.OSDs, closed.report.Closed = 2, []string{"wwn-1"}
	have["n3"] = closed
	last := have["n2"] // no monitor may run on the third node
	last.made = &created
	have["n2"] = last
	r := rescueBed(t, have)
	cordoned := operatortest.Node("n3")
	cordoned.Spec.Unschedulable = true
	if err := r.Update(t.Context(), cordoned); err != nil {
		t.Fatal(err)
	}
	server := config.Ref{Kind: config.MDS, ID: "files-a"}
	for _, o := range []client.Object{
		r.objects.MetadataServer(server.ID), r.objects.Keyring(server,
			config.EncodeKeyring(config.Entity{Name: server.Name(), Key: storage.NewSecret("AQCuCCprOz+1CxAAPSwxbTtWURjR1xNlufWV4A==")})),
	} {
		if err := r.Workloads.ApplyObject(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	r.adopt(t)
	fake, _ := r.Client.(client.WithWatch)
	r.cutOff(fake, func() error { return nil })
	r.approve(t, r.run(t.Context()), "rebuilt from the OSDs on n1, n3, n2.", "data on wwn-1 on n3 is lost", "passphrase")
	if len(calls) > 0 {
		t.Fatalf("without an approval: %q", calls)
	}
	if err := r.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := []string{
		`add [0] to that of ""`, `add [2] to that of "127.79.1.1:7480"`, `add [1] to that of "127.79.1.3:7480"`, "make mon.a", "forget",
		"forget", "forget",
	}
	if !slices.Equal(calls, want) {
		t.Errorf("%q, want %q", calls, want)
	}
	described, err := observe.MonitorList(t.Context(), r.Client, name)
	if err != nil || len(described.Monitors) != 1 || described.Monitors[0].ID != "a" || described.Monitors[0].Node != "n2" ||
		described.Monitors[0].Restored != created[0].Rebuilt {
		t.Errorf("%+v, %v", described, err)
	}
}

// TestMonitorsThatWereDownForAMomentStartAgain starts with intact stores for two of three monitors.
func TestMonitorsThatWereDownForAMomentStartAgain(t *testing.T) {
	members := []string{"a", "b", "c"}
	r := rescueBed(t, map[string]remainsOf{
		"n1": stores(daemon.Store{ID: "a", Version: 69, Members: members}), "n2": stores(daemon.Store{ID: "b", Version: 70, Members: members}),
	})
	metav1.SetMetaDataAnnotation(&r.cluster.ObjectMeta, v1alpha1.Restore, v1alpha1.RestoreMonitors)
	if err := r.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	desired := operatortest.Cluster(t, r).Annotations[v1alpha1.Restore]
	if described, err := observe.MonitorList(t.Context(), r.Client, name); err != nil || len(described.Monitors) != 0 ||
		!strings.HasPrefix(desired, refusedPrefix) {
		t.Errorf("the wish is %q, and the monitors are %+v, %v", desired, described, err)
	}
}

// TestMonitorsAreNotRestoredWhileThereIsAQuorum covers a quorum seen by the operator and one reported by the kubelets.
func TestMonitorsAreNotRestoredWhileThereIsAQuorum(t *testing.T) {
	r := rescueBed(t, nil)
	known := daemon.Cluster{FSID: adopted, Monitors: []daemon.Monitor{{ID: "a", Address: "127.79.0.1", Node: "n1"}}}
	wants := func(seen observe.Observation, want bool, message string) {
		t.Helper()
		got, reported, err := r.WantsRestore(t.Context(), r.cluster, known, seen)
		if err != nil || got != want || !strings.Contains(reported, message) {
			t.Errorf("%v %q, %v; want %v %q", got, reported, err, want, message)
		}
	}
	wants(observe.Observation{}, false, "")
	metav1.SetMetaDataAnnotation(&r.cluster.ObjectMeta, v1alpha1.Restore, v1alpha1.RestoreMonitors)
	wants(observe.Observation{}, false, "is checking whether")
	wants(observe.Observation{Err: errors.New("nobody answers")}, true, "")
	wants(operatortest.Observed("a", "b"), false, "there is a quorum (a, b)")
	wants(observe.Observation{Err: errors.New("nobody answers")}, false, "there is a quorum (a, b)") // a refused request stays refused
	r.cluster.Annotations[v1alpha1.Restore] = v1alpha1.RestoreMonitors
	d := r.objects.Monitor(known.Monitors[0])
	if err := r.Workloads.ApplyObject(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	var now appsv1.Deployment
	if err := r.Get(t.Context(), client.ObjectKeyFromObject(d), &now); err != nil {
		t.Fatal(err)
	}
	now.Status.AvailableReplicas = 1
	if err := r.Status().Update(t.Context(), &now); err != nil {
		t.Fatal(err)
	}
	wants(observe.Observation{Err: errors.New("nobody answers")}, false, "there is a quorum (a)")

	known.Monitors[0].Restored = "token"
	r.cluster.Annotations[v1alpha1.Restore] = v1alpha1.RestoreMonitors
	r.cluster.Annotations[v1alpha1.Approve] = "other,token"
	wants(observe.Observation{}, false, "")
	var cluster v1alpha1.CephCluster
	if err := r.Get(t.Context(), name, &cluster); err != nil {
		t.Fatal(err)
	}
	if _, left := r.cluster.Annotations[v1alpha1.Restore]; left || !slices.Equal(approval.Tokens(r.cluster.Annotations), []string{"other"}) {
		t.Errorf("after the restore: %v", r.cluster.Annotations)
	}
}

func TestANodeThatCannotReadItsStoreIsWaitedFor(t *testing.T) {
	whole := func(id string) remainsOf {
		return stores(daemon.Store{ID: id, Version: 69, Members: []string{"a", "b", "c"}})
	}
	for what, c := range map[string]struct {
		class error
		third remainsOf
		waits bool
	}{
		"it may have the newest store": {class: fault.Exhausted, waits: true},
		"the others have a majority":   {class: fault.Exhausted, third: whole("c")},
		"it does not answer":           {class: fault.Unavailable},
	} {
		r := rescueBed(t, map[string]remainsOf{"n1": whole("a"), "n2": {err: fault.New(c.class, "the reason")}, "n3": c.third})
		nodes := []string{"n1", "n2", "n3"}
		as, err := r.startRescuePods(t.Context(), nodes)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.queryNodes(t.Context(), nodes, as); (err != nil) != c.waits ||
			c.waits && !strings.Contains(err.Error(), "on n2: the reason. To continue without this node") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestAnAdoptionNeedsAnImageThatCanOpenTheStores(t *testing.T) {
	whole := stores(daemon.Store{ID: "d", Version: 70, Members: []string{"d"}})
	newer := remainsOf{report: rescue.Report{NewerRelease: "cannot be downgraded"}}
	older := remainsOf{report: rescue.Report{OlderRelease: "too old", Stores: []daemon.Store{{ID: "a", Wrong: "too old"}}, OSDs: 1}}
	for message, have := range map[string]map[string]remainsOf{
		"On node n2, cannot be downgraded": {"n1": whole, "n2": newer}, "On node n2, too old": {"n2": older}, "": {"n1": whole, "n2": older},
	} {
		r, nodes := rescueBed(t, have), []string{"n1", "n2", "n3"}
		as, err := r.startRescuePods(t.Context(), nodes)
		noError(t, err)
		_, err = r.queryNodes(t.Context(), nodes, as)
		if (err == nil) != (message == "") || err != nil && !strings.Contains(err.Error(), message) {
			t.Errorf("want %q, got %v", message, err)
		}
		r.objects.Image = "corrected"
		if _, err := r.startRescuePods(t.Context(), nodes); !errors.Is(err, fault.Busy) {
			t.Errorf("the old pods are asked: %v", err)
		}
		_, err = r.startRescuePods(t.Context(), nodes)
		noError(t, err)
		looks := r.objects.Rescue("n1", nil)
		if err := r.Get(t.Context(), client.ObjectKeyFromObject(looks), looks); err != nil || workloads.ImageOf(looks) != "corrected" {
			t.Errorf("the image is %s: %v", workloads.ImageOf(looks), err)
		}
	}
}

// cutOff calls a function before each write of the rescue, and fails the write with its error.
func (r *rescuer) cutOff(api client.WithWatch, write func() error) {
	r.Client = operatortest.CutOff(api, write)
	r.Workloads.Client = r.Client
}
