package operator

import (
	"encoding/json"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

func TestTheClusterMapKeepsEarlierClustersThatHaveVolumes(t *testing.T) {
	const volume = "hf1.c.22222222-2222-4222-8222-222222222222.1.1832848e5bb7fec99f6ec2abac0467c8.83859ec27c121f4425c953195dece864"
	c := bed(t, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "v"}, Spec: corev1.PersistentVolumeSpec{
		PersistentVolumeSource: corev1.PersistentVolumeSource{
			CSI: &corev1.CSIPersistentVolumeSource{Driver: "cephfs.csi.holdfast.io", VolumeHandle: volume},
		},
	}})
	var cluster v1alpha1.CephCluster
	if err := c.Get(t.Context(), name, &cluster); err != nil {
		t.Fatal(err)
	}
	const empty, used, newest = "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222",
		"33333333-3333-4333-8333-333333333333"
	for _, step := range []struct {
		fsid string
		want []string
	}{
		{empty, []string{empty}},
		{used, []string{used}},
		{newest, []string{used, newest}},
		{used, []string{used}}, // as when a saved identity is restored
	} {
		if err := c.addToClusterMap(t.Context(), &cluster, step.fsid, []string{"10.0.0.1:6789"}, nil); err != nil {
			t.Fatal(err)
		}
		var config corev1.ConfigMap
		if err := c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: manifests.ConfigMap}, &config); err != nil {
			t.Fatal(err)
		}
		var entries []struct {
			ClusterID string `json:"clusterID"`
			WhenNamed bool   `json:"whenNamed"`
		}
		if err := json.Unmarshal([]byte(config.Data[manifests.MapFile]), &entries); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range entries {
			if e.WhenNamed == (e.ClusterID == step.fsid) {
				t.Errorf("after %s was entered, only who names %s gets it: %v", step.fsid, e.ClusterID, e.WhenNamed)
			}
			got = append(got, e.ClusterID)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("after %s was entered the map has %v, want %v", step.fsid, got, step.want)
		}
	}
}

func TestVolumesOfAnotherCephClusterKeepTheirKeys(t *testing.T) {
	theirs := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "holdfast-csi-rbd-node"}, Data: map[string][]byte{
			"userID": []byte("hf-csi-node"), "userKey": []byte("theirs"),
		},
	}
	c := bed(t, theirs)
	var cluster v1alpha1.CephCluster
	if err := c.Get(t.Context(), name, &cluster); err != nil {
		t.Fatal(err)
	}
	id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := c.reconcileCSI(t.Context(), &cluster, id,
			daemon.Cluster{Monitors: []daemon.Monitor{{ID: "a", Address: "10.0.0.1"}}}, observe.Observation{}); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ secret, key, has string }{
		{"holdfast-csi-rbd-node", "userKey", "theirs"}, {"holdfast-csi-rbd-node", id.FSID + ".userID", "hf-csi-node"},
		{"holdfast-csi-cephfs-node", "userID", "hf-csi-node"},
	} {
		var secret corev1.Secret
		if err := c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: test.secret}, &secret); err != nil {
			t.Fatal(err)
		}
		if got := string(secret.Data[test.key]); got != test.has {
			t.Errorf("%s has %q for %s, want %q", test.secret, got, test.key, test.has)
		}
	}
	c.jobs.Wait()
}

func TestAPassphraseThatTheOperatorReplacesStillOpensVolumes(t *testing.T) {
	c, show := runningBed(t)
	show(working())
	key, secret := client.ObjectKey{Namespace: name.Namespace, Name: "holdfast-csi-rbd-node-encrypted"}, &corev1.Secret{}
	noError(t, c.Get(t.Context(), key, secret))
	own := string(secret.Data[kms.Passphrase])
	secret.Data[kms.Passphrase], secret.Data[kms.OldPassphrase] = []byte("new"), []byte(own)
	noError(t, c.Update(t.Context(), secret))
	_, events := show(working())
	noError(t, c.Get(t.Context(), key, secret))
	if string(secret.Data[kms.Passphrase]) != own || string(secret.Data[kms.OldPassphrase]) != "new" {
		t.Error("the Secret lacks one of the passphrases")
	}
	if !slices.Contains(events, "CephCluster Warning PassphraseRestored") {
		t.Errorf("the Events are %q", events)
	}
	secret.Data[kms.Passphrase] = []byte("newer")
	noError(t, c.Update(t.Context(), secret))
	entry := kms.Passphrase + "Replaced-" + secret.ResourceVersion
	show(working())
	noError(t, c.Get(t.Context(), key, secret))
	if string(secret.Data[kms.OldPassphrase]) != "new" || string(secret.Data[entry]) != "newer" {
		t.Error("a second change has lost a passphrase")
	}
}

func TestOnlyNodesWithEncryptedVolumesGetThePassphrase(t *testing.T) {
	c, show := runningBed(t)
	const plain, prefix = "holdfast-csi-rbd-node", "csi.storage.k8s.io/node-stage-secret-"
	class := func(secret string) *storagev1.StorageClass {
		return &storagev1.StorageClass{
			ObjectMeta: metav1.ObjectMeta{Name: secret},
			Parameters: map[string]string{"encrypted": "true", prefix + "name": secret, prefix + "namespace": name.Namespace},
		}
	}
	expect := func(when string, err error, want bool) {
		t.Helper()
		noError(t, err)
		show(working())
		var secret corev1.Secret
		noError(t, c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: plain}, &secret))
		if got := len(secret.Data[kms.Passphrase]) > 0; got != want {
			t.Errorf("%s, the Secret of unencrypted volumes has the passphrase: %t", when, got)
		}
	}
	expect("with an encrypted class", c.Create(t.Context(), class(plain+"-encrypted")), false)
	expect("with an encrypted class that names it", c.Create(t.Context(), class(plain)), true)
	expect("without that class, whose volumes may remain", c.Delete(t.Context(), class(plain)), true)
}
