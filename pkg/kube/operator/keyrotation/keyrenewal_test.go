package keyrotation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// keyStore simulates the monitors' keys and sessions.
type keyStore struct {
	operatortest.Stoppable

	mu        sync.Mutex
	keys      map[string]string
	imports   map[string]int // how often each entity got a key
	connected []string
	ciphers   string
	dialErr   error
}

func (s *keyStore) Dial(context.Context, ceph.Endpoint, ceph.Credentials) (ceph.Cluster, error) {
	return s, s.dialErr
}

var keyringSection = regexp.MustCompile(`(?m)^\[(.*)\]$`)

func keysIn(keyring []byte) map[string]string {
	keys := map[string]string{}
	for _, section := range keyringSection.FindAllSubmatch(keyring, -1) {
		key, _ := config.ParseKeyring(keyring, string(section[1]))
		keys[string(section[1])] = key.Reveal()
	}
	return keys
}

func (s *keyStore) Mon(ctx context.Context, command map[string]any, input []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entity, _ := command["entity"].(string)
	var users []map[string]string
	for name, key := range s.keys {
		if entity == "" || name == entity {
			users = append(users, map[string]string{"entity": name, "key": key})
		}
	}
	switch command["prefix"] {
	case "auth get":
		if len(users) == 0 {
			return nil, fault.New(fault.NotFound, "no such user")
		}
		return json.Marshal(users)
	case "auth ls":
		return json.Marshal(map[string]any{"auth_dump": users})
	case "auth import":
		for name, key := range keysIn(input) {
			s.keys[name] = key
			s.imports[name]++
		}
		return nil, nil
	case "auth rm":
		delete(s.keys, entity)
		return nil, nil
	case "mon dump":
		return []byte("{" + s.ciphers + "}"), nil
	case "quorum_status":
		return []byte(`{"quorum_names": ["a"]}`), nil
	}
	return s.Stoppable.Mon(ctx, command, input)
}

func (s *keyStore) TellMonitor(context.Context, string, map[string]any) ([]byte, error) {
	var sessions []string
	for _, user := range append([]string{config.Admin}, s.connected...) {
		sessions = append(sessions, fmt.Sprintf(`{"entity_name": %q, "socket_addr": {"addr": "10.0.0.7:0", "nonce": 1}}`, user))
	}
	return []byte("[" + strings.Join(sessions, ",") + "]"), nil
}

// renewalBed has a manager, a metadata server and two OSDs, and the keys of daemons that no longer exist.
type renewalBed struct {
	*Controller

	t        *testing.T
	ceph     *keyStore
	first    map[string]string // the keys at the start
	cluster  *v1alpha1.CephCluster
	spec     *v1alpha1.CephXSpec
	seen     observe.Observation
	image    string
	task     string
	warnings string
}

func newRenewalBed(t *testing.T) *renewalBed {
	t.Helper()
	w := operatortest.NewWorkloads(t, operatortest.NewClient(t, operatortest.Node("n1")))
	c := &Controller{Client: w.Client, Log: w.Log, Observer: w.Observer, Jobs: w.Jobs, Workloads: w}
	w.Keys = c
	b := &renewalBed{Controller: c, t: t, seen: operatortest.WithOSDs(operatortest.Observed("a"), "", ""), image: "one"}
	b.Ceph, b.seen.Versions = config.Version{Major: 18}, "18.2.7"
	b.first = keysIn(b.identity().Keyring)
	for _, entity := range []string{"osd.0", "osd.1", "mds.files-a", "mds.deleted-a", "mds.foreign", "client.mine", "client.rgw.mine"} {
		b.first[entity] = b.first[config.Admin]
	}
	b.ceph = &keyStore{keys: maps.Clone(b.first), imports: map[string]int{}, connected: []string{"mds.foreign"}}
	b.Observer.Dialer = b.ceph
	b.cluster = operatortest.Cluster(t, b)
	b.cluster.Spec.SecuritySettings = &v1alpha1.SecuritySpec{}
	b.spec = &b.cluster.Spec.SecuritySettings.CephX
	noError(t, b.rounds(1))
	return b
}

func (b *renewalBed) identity() identity.Identity {
	id, err := identity.Ensure(b.t.Context(), b.Client, name, b.Ceph, "")
	noError(b.t, err)
	return id
}

func renewal(generation int64) v1alpha1.KeyRenewal {
	return v1alpha1.KeyRenewal{KeyRotationPolicy: v1alpha1.KeyGenerationPolicy, KeyGeneration: generation}
}

// rounds reconciles n times, with enough time in between for jobs and restarts. It returns the error of the last round.
func (b *renewalBed) rounds(n int) (err error) {
	for range n {
		ctx, id := b.t.Context(), b.identity()
		b.Observer.Assume(name, b.seen)
		b.Workloads.Restarts.SetLastRestart(time.Time{})
		b.Jobs.Forget("keys of " + name.Name)
		var warnings []string
		b.task, warnings, err = b.Of(name, id).Reconcile(ctx, b.cluster, &b.cluster.Status, b.image, b.seen)
		b.warnings = strings.Join(warnings, "\n")
		b.Jobs.Wait()
		generation, _ := id.CSIGenerations()
		b.published.Store(generation)
		objects := pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: id.FSID, HostDir: "/d", Image: b.image}
		manager, server := identity.Managers(1)[0], config.Ref{Kind: config.MDS, ID: "files-a"}
		keyring, failed := id.KeyringOf(manager)
		noError(b.t, failed)
		for _, object := range []client.Object{
			objects.Keyring(manager, keyring), objects.Manager("a"), objects.OSD(0, "n1"), objects.OSD(1, "n1"),
			objects.Keyring(server, fmt.Appendf(nil, "[mds.files-a]\nkey = %s\n", b.ceph.keys["mds.files-a"])), objects.MetadataServer("files-a"),
		} {
			err = errors.Join(err, b.Workloads.ApplyObject(ctx, object))
		}
		b.Jobs.Wait()
		b.checkAndStartPods()
	}
	return err
}

// checkAndStartPods checks that exactly the daemons that restart have a new key, and that their Secrets have it.
func (b *renewalBed) checkAndStartPods() {
	var list appsv1.DeploymentList
	noError(b.t, b.List(b.t.Context(), &list))
	for _, d := range list.Items {
		r, _ := keyOwner(&d)
		key, isMarked := b.ceph.keys[r.Entity()], keyGenerationOf(d.Spec.Template.Annotations) > 0
		if isMarked != (key != b.first[r.Entity()]) || r.Kind == config.OSD && isMarked != (len(d.Spec.Template.Spec.InitContainers) == 1) {
			b.t.Fatalf("%s got %d keys, and its pod has the annotations %v", d.Name, b.ceph.imports[r.Entity()], d.Spec.Template.Annotations)
		}
		var secret corev1.Secret
		if b.Get(b.t.Context(), client.ObjectKeyFromObject(&d), &secret) == nil && keysIn(secret.Data["keyring"])[r.Entity()] != key {
			b.t.Fatalf("the Secret of %s has another key than the monitors", d.Name)
		}
		d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: 1, UpdatedReplicas: 1, AvailableReplicas: 1}
		noError(b.t, b.Status().Update(b.t.Context(), &d))
	}
}

func (b *renewalBed) wantRenewed(entities ...string) {
	b.t.Helper()
	want := map[string]int{}
	for _, entity := range entities {
		want[entity]++
	}
	if !maps.Equal(b.ceph.imports, want) {
		b.t.Fatalf("the new keys are %v, want %v; task %q, warnings %q", b.ceph.imports, want, b.task, b.warnings)
	}
}

func allDaemonKeys() []string {
	return []string{"mgr.a", "mgr.b", "osd.0", "osd.1", "mds.files-a", "mds.deleted-a"}
}

func TestEachDaemonGetsOneNewKeyWhenItRestarts(t *testing.T) {
	for _, restartsOperator := range []bool{false, true} {
		b := newRenewalBed(t)
		b.spec.Daemon.KeyRenewal = renewal(2)
		for range 8 {
			noError(t, b.rounds(2))
			if restartsOperator {
				b.checked, b.admitted = daemonKeyRequest{}, daemonKeyRequest{}
			}
		}
		b.wantRenewed(allDaemonKeys()...)
		if status := b.cluster.Status.CephX; status.Daemon.KeyGeneration != 2 || b.task != "" || Unapplied(*b.spec, status) != "" {
			t.Errorf("the status is %+v, and the task %q", status, b.task)
		}
		b.cluster.Spec.SecuritySettings = nil // the pods must keep their generation, or they would restart
		noError(t, b.rounds(2))
		b.wantRenewed(allDaemonKeys()...)
	}
}

func TestADaemonThatCannotRestartKeepsItsKey(t *testing.T) {
	well := operatortest.WithOSDs(operatortest.Observed("a"), "", "")
	well.Versions = "18.2.7"
	upgraded := well
	upgraded.Versions = "20.2.4"
	for cause, set := range map[string]func(*renewalBed){
		"no quorum":     func(b *renewalBed) { b.seen = observe.Observation{Err: errors.New("no monitor responds")} },
		"a newer image": func(b *renewalBed) { b.cluster.Spec.CephVersion.Image = "two" },
		"an upgrade that is not finalized": func(b *renewalBed) {
			b.seen, b.ceph.ciphers = upgraded, `"auth_service_cipher": {"value": 1}, "auth_allowed_ciphers": [{"value": 1}, {"value": 2}]`
		},
		"a refusal of the API server": func(b *renewalBed) {
			b.Workloads.Client = interceptor.NewClient(b.Client.(client.WithWatch), interceptor.Funcs{
				Apply: func(ctx context.Context, c client.WithWatch, o runtime.ApplyConfiguration, options ...client.ApplyOption) error {
					if text, _ := json.Marshal(o); strings.Contains(string(text), annotationKeyGeneration) {
						return errors.New("denied by a webhook")
					}
					return c.Apply(ctx, o, options...)
				},
			})
		},
	} {
		t.Run(cause, func(t *testing.T) {
			b := newRenewalBed(t)
			b.spec.Daemon.KeyRenewal = renewal(1)
			set(b)
			_ = b.rounds(5) // only the refusal is an error
			b.wantRenewed()
			if b.task == "" || Unapplied(*b.spec, b.cluster.Status.CephX) == "" {
				t.Errorf("the status hides the pending renewal: %+v", b.cluster.Status.CephX)
			}
		})
	}
}

func TestANumberThatIsLoweredDuringARenewalSkipsNoDaemonLater(t *testing.T) {
	b := newRenewalBed(t)
	b.spec.Daemon.KeyRenewal = renewal(20)
	noError(t, b.rounds(2))
	b.spec.Daemon.KeyRenewal = renewal(2)
	noError(t, b.rounds(12))
	b.wantRenewed(allDaemonKeys()...)
	if !strings.Contains(b.warnings, "already have generation 20") {
		t.Errorf("the warnings are %q", b.warnings)
	}
}

func TestAnInterruptedRenewalRestartsTheDaemonEvenIfItIsPaused(t *testing.T) {
	b := newRenewalBed(t)
	objects := pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: b.identity().FSID, HostDir: "/d"}
	wanted, existing := objects.OSD(0, "n1"), objects.OSD(0, "n1")
	existing.Annotations = map[string]string{annotationKeyChange: "2"}
	b.MarkPod(wanted, existing)
	if pod := wanted.Spec.Template; len(pod.Spec.InitContainers) != 1 || keyGenerationOf(pod.Annotations) != 0 {
		t.Errorf("the pod has %d init containers and the annotations %v", len(pod.Spec.InitContainers), pod.Annotations)
	}
}

func TestOnlyTheClustersOwnEntriesOfASecretAreRenewed(t *testing.T) {
	b := newRenewalBed(t)
	b.spec.CSI.KeyRenewal = renewal(2)
	noError(t, b.rounds(1))
	users, err := b.identity().CSI()
	noError(t, err)
	got := b.identity().RenewedEntries(map[string][]byte{
		"group.userID": []byte("hf-csi-node"), "group.userKey": []byte(b.first[config.Node]),
		"other.userID": []byte("hf-csi-node"), "other.userKey": []byte(b.first[config.Admin]),
	}, users)
	if !maps.Equal(got, map[string]string{"group.userID": "hf-csi-node.2", "group.userKey": b.ceph.keys[config.Node+".2"]}) {
		t.Errorf("the renewed entries are %v", slices.Collect(maps.Keys(got)))
	}
}

func TestOSDsKeepTheirKeysWhileCopiesAreMissing(t *testing.T) {
	b := newRenewalBed(t)
	b.spec.Daemon.KeyRenewal, b.seen = renewal(1), operatortest.WithPGs(b.seen, "active+undersized")
	noError(t, b.rounds(8))
	if b.ceph.imports["osd.0"]+b.ceph.imports["osd.1"] > 0 || b.cluster.Status.CephX.Daemon.KeyGeneration != 0 ||
		!strings.Contains(b.task, "ceph-osd-0, ceph-osd-1") {
		t.Errorf("the new keys are %v, and the task is %q", b.ceph.imports, b.task)
	}
}

func TestEarlierCSIKeysStayUntilNoMountCanNeedThem(t *testing.T) {
	b := newRenewalBed(t)
	later := func(warning string, prior int) {
		t.Helper()
		noError(t, b.rounds(1))
		for generation, since := range b.unused.since {
			b.unused.since[generation] = since.Add(-unusedKeyTime)
		}
		noError(t, b.rounds(2))
		if got := b.cluster.Status.CephX.CSI; got.PriorKeyCount != prior || !strings.Contains(b.warnings, warning) {
			t.Fatalf("the status is %+v with the warnings %q, want %d prior keys and %q", got, b.warnings, prior, warning)
		}
	}
	b.spec.CSI.KeyRenewal, b.ceph.connected = renewal(2), []string{config.Node}
	noError(t, b.rounds(1))
	later("generation 0 are still valid, because clients at 10.0.0.7", 1)
	users, err := b.identity().CSI()
	noError(t, err)
	if user := users.Entities[config.Node]; user.Name != config.Node+".2" || user.Key.Reveal() != b.ceph.keys[user.Name] {
		t.Errorf("new mounts use %s", user.Name)
	}

	b.ceph.connected = nil
	old := &storagev1.VolumeAttachment{Spec: storagev1.VolumeAttachmentSpec{Attacher: string(storage.RBD), NodeName: "n1"}}
	old.Name, old.CreationTimestamp.Time = "old", time.Now().Add(-time.Hour)
	noError(t, b.Create(t.Context(), old))
	later("volumes on n1 were attached before", 1)
	noError(t, b.Delete(t.Context(), old))
	cutOff := &corev1.Node{}
	cutOff.Name = "n2"
	noError(t, b.Create(t.Context(), cutOff))
	later("n2 is not ready", 1)
	noError(t, b.Delete(t.Context(), cutOff))
	noError(t, b.rounds(1))
	b.unused.since[0], b.unused.checkedAt = time.Now().Add(-time.Hour), time.Now().Add(-time.Hour) // the quorum was lost
	noError(t, b.rounds(3))
	if !strings.Contains(b.warnings, "may still reconnect") {
		t.Errorf("the warnings are %q", b.warnings)
	}

	b.spec.CSI.KeyRenewal, b.spec.CSI.KeepPriorKeyCountMax = renewal(3), 1
	noError(t, b.rounds(2))
	later("", 1)
	b.wantRenewed(config.Node+".2", config.Provisioner+".2", config.Node+".3", config.Provisioner+".3")
	if b.ceph.keys[config.Node]+b.ceph.keys[config.Provisioner] != "" || b.ceph.keys[config.Node+".2"] == "" || b.warnings != "" {
		t.Errorf("the users are %v, and the warnings %q", slices.Sorted(maps.Keys(b.ceph.keys)), b.warnings)
	}
}

func TestRenewedKeysSurviveTheLossOfTheirSecretOrOfTheMonitors(t *testing.T) {
	b := newRenewalBed(t)
	b.spec.Daemon.KeyRenewal, b.spec.CSI.KeyRenewal = renewal(1), renewal(1)
	noError(t, b.rounds(12))
	delete(b.ceph.keys, config.Node)
	noError(t, b.Delete(t.Context(), b.identity().RenewedKeysSecret()))
	_, err := b.Of(name, b.identity()).copyKeys(t.Context(), b.ceph, 0)
	noError(t, err)
	keyring, err := b.identity().CurrentKeyring()
	noError(t, err)
	rebuilt := keysIn(keyring)
	for _, entity := range []string{
		config.Admin, config.Monitors, "mgr.a", "mgr.b", config.Provisioner, config.Provisioner + ".1", config.Node + ".1",
	} {
		if rebuilt[entity] != b.ceph.keys[entity] {
			t.Errorf("rebuilt monitors would lack the key of %s", entity)
		}
	}
	if rebuilt[config.Node] == b.first[config.Node] {
		t.Error("rebuilt monitors would accept a removed key")
	}
}

func TestKeySettingsWithoutEffectAreReported(t *testing.T) {
	b := newRenewalBed(t)
	b.spec.Daemon.KeyGeneration, b.spec.CSI.KeyType = 2, "aes256k"
	noError(t, b.rounds(2))
	if !strings.Contains(b.warnings, "set keyRotationPolicy") || !strings.Contains(b.warnings, "raise keyGeneration") {
		t.Errorf("the warnings are %q", b.warnings)
	}
	b.spec.CSI.KeyRenewal = renewal(1)
	noError(t, b.rounds(1))
	if err := b.Jobs.LastError("keys of " + name.Name); !errors.Is(err, fault.Precondition) {
		t.Errorf("a key type that Ceph 18 lacks: %v", err)
	}
	b.wantRenewed()
	if err := b.Get(t.Context(), b.identity().RenewedKeysName(), &corev1.Secret{}); err == nil {
		t.Error("the Secret exists although no key was renewed")
	}
}

func TestAnOSDWaitsForItsCurrentKey(t *testing.T) {
	dir := t.TempDir()
	objects := pods.Cluster{HostDir: dir, FSID: "f"}
	node, key := config.Paths{Dir: filepath.Join(dir, "f")}, newRenewalBed(t).first[config.Admin]
	noError(t, os.MkdirAll(node.Keys(), 0o700))
	failsOnce := "#!/bin/sh\nmkdir \"$0.tried\" 2>/dev/null && exit 1\n[ \"$7 $8 $9\" = 'auth get-key osd.3' ] && printf " + key
	noError(t, os.WriteFile(filepath.Join(dir, "ceph"), []byte(failsOnce), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	fetch := keyFetcher(config.OSDRef(3), objects.OSD(3, "n1").Spec.Template.Spec.Containers[0]).Command
	if out, err := exec.CommandContext(t.Context(), fetch[0], fetch[1:]...).CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("%v: %s", err, out)
	}
	keyring, err := os.ReadFile(node.Keyring("osd.3"))
	noError(t, err)
	if info, _ := os.Stat(node.Keyring("osd.3")); keysIn(keyring)["osd.3"] != key || info.Mode().Perm() != 0o600 {
		t.Errorf("the file has the mode %v and the keys of %v", info.Mode(), slices.Collect(maps.Keys(keysIn(keyring))))
	}
}

func TestAFailureToReadTheKeysIsReportedWithoutSecuritySettings(t *testing.T) {
	b := newRenewalBed(t)
	b.cluster.Spec.SecuritySettings, b.ceph.dialErr = nil, errors.New("no route")
	noError(t, b.rounds(1))
	_, warnings, err := b.Of(name, b.identity()).Reconcile(t.Context(), b.cluster, &b.cluster.Status, "one", b.seen)
	b.Jobs.Wait()
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "no route") {
		t.Errorf("got %q, %v", warnings, err)
	}
}
