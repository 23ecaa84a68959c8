package rescue

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

// luksStore is the monitors' OSD map and key-value store.
type luksStore struct {
	commands.Conn

	osds []commands.OSD
	keys map[string]string
}

func (s *luksStore) Mon(_ context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	switch cmd["prefix"] {
	case "osd dump":
		return json.Marshal(map[string]any{"osds": s.osds})
	case "config-key set":
		s.keys[fmt.Sprint(cmd["key"])] = string(input)
		if input == nil {
			s.keys[fmt.Sprint(cmd["key"])] = fmt.Sprint(cmd["val"])
		}
	}
	return json.Marshal(s.keys)
}

func newLUKSStore(withKeys bool, uuids ...string) *luksStore {
	s := &luksStore{keys: map[string]string{}}
	for _, uuid := range uuids {
		s.osds = append(s.osds, commands.OSD{UUID: uuid})
		if withKeys {
			s.keys[osd.EncryptionKeyName(uuid)] = "key of " + uuid
		}
	}
	return s
}

// lockedNode is a node that has restarted with one encrypted OSD.
type lockedNode struct {
	rescueClient

	got map[string][]byte
}

func (n *lockedNode) Unlock(_ context.Context, keys map[string][]byte) error {
	n.got = maps.Clone(keys)
	return nil
}

func (n *lockedNode) Report(context.Context) (rescue.Report, error) {
	return rescue.Report{OSDs: 1}, nil
}

func TestLUKSKeysSurviveTheLossOfAllMonitorsButNotTheirOSD(t *testing.T) {
	c := operatortest.NewClient(t)
	id, err := identity.Ensure(t.Context(), c, name, config.Version{Major: 20}, "")
	noError(t, err)
	k := osdKeys{c, name}
	sync := func(s *luksStore, want int) {
		t.Helper()
		noError(t, k.sync(t.Context(), s, id.Secret))
		if secret, err := k.read(t.Context()); err != nil || len(secret.Data) != want {
			t.Fatalf("the Secret has %d keys, want %d: %v", len(secret.Data), want, err)
		}
	}
	sync(newLUKSStore(true, "a", "b"), 2)
	sync(newLUKSStore(true, "a"), 2) // a store from before the second OSD

	node := &lockedNode{}
	report, err := k.unlock(t.Context(), node, rescue.Report{Closed: []string{"disk"}, Locked: []string{"b"}})
	if err != nil || len(report.Closed) > 0 || len(node.got) != 1 || string(node.got["b"]) != "key of b" {
		t.Errorf("the node got %q, and reports %+v: %v", node.got, report, err)
	}
	rebuilt := newLUKSStore(false, "a", "b")
	sync(rebuilt, 2)
	if rebuilt.keys[osd.EncryptionKeyName("b")] != "key of b" {
		t.Errorf("the rebuilt monitors have %v", rebuilt.keys)
	}
	rebuilt.osds = rebuilt.osds[:1]
	sync(rebuilt, 1)

	missing, err := k.recordMissing(t.Context(), []string{"a", "open without a key"})
	checks, _ := k.checks(t.Context())
	if err != nil || missing != 1 || len(checks) != 2 || checks[0].Code != string(codes.KeysMissing) {
		t.Errorf("%d keys are missing: %+v, %v", missing, checks, err)
	}
}

func TestTheFirstEncryptedVolumeAsksForAnExport(t *testing.T) {
	c := operatortest.NewClient(t)
	id, err := identity.Ensure(t.Context(), c, name, config.Version{Major: 20}, "")
	noError(t, err)
	expect := func(want int) {
		t.Helper()
		if checks, err := (osdKeys{c, name}).checks(t.Context()); err != nil || len(checks) != want {
			t.Errorf("%+v, %v", checks, err)
		}
	}
	expect(0)
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "v"}}
	volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: string(storage.RBD), VolumeAttributes: map[string]string{"encrypted": "true"}}
	cached, _ := SlimVolume(volume)
	noError(t, c.Create(t.Context(), cached.(*corev1.PersistentVolume)))
	expect(1)
	metav1.SetMetaDataAnnotation(&id.Secret.ObjectMeta, keyexport.AnnotationExported, keyexport.ExportMark([]string{"fsid", kms.Passphrase}))
	noError(t, c.Update(t.Context(), id.Secret))
	expect(0)
}
