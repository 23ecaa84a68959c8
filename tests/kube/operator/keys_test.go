package operator

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// newKeys returns the field of a spec that renews the keys of "daemon" or "csi".
func newKeys(of string) string {
	return `"security": {"cephx": {"` + of + `": {"keyRotationPolicy": "KeyGeneration", "keyGeneration": 2}}}`
}

// cephxKeys returns the monitors' keys, by entity.
func (b bed) cephxKeys(t *testing.T) map[string]string {
	t.Helper()
	var list struct {
		Users []struct {
			Entity string `json:"entity"`
			Key    string `json:"key"`
		} `json:"auth_dump"`
	}
	must(t, json.Unmarshal([]byte(b.ceph(t, "a", "auth", "ls", "--format=json")), &list))
	keys := map[string]string{}
	for _, u := range list.Users {
		keys[u.Entity] = u.Key
	}
	return keys
}

// awaitNewDaemonKeys kills the operator during the renewal, and checks that each daemon ends up with a new key of the given type.
func (b bed) awaitNewDaemonKeys(t *testing.T, before map[string]string, want config.KeyType) {
	t.Helper()
	const oldKeys = "AUTH_INSECURE_SERVICE_KEY_TYPE"
	hadError := false
	eventually(t, "the first new key", func() (bool, string) {
		task := b.status(t, "task")
		hadError = hadError || strings.Contains(b.ceph(t, "a", "health", "detail"), oldKeys)
		return strings.Contains(task, " daemons have started with new keys") && !strings.Contains(" "+task, " 0 of "), task
	})
	if !hadError {
		t.Error("Ceph has not reported the old keys, so the test proves nothing")
	}
	b.kubectl(t, "delete", "pod", "--selector=app.kubernetes.io/name=holdfast-operator", "--grace-period=0", "--force")
	eventually(t, "new keys for all daemons", func() (bool, string) {
		return b.status(t, "cephx.daemon.keyGeneration") == "2", b.status(t, "task") + b.status(t, "warnings")
	})
	for entity, key := range b.cephxKeys(t) {
		kind, _, _ := strings.Cut(strings.TrimPrefix(entity, "client."), ".")
		if config.CapsOf(config.Ref{Kind: config.Kind(kind)}) == nil {
			continue
		}
		if got, err := config.TypeOfKey(key); key == before[entity] || got != want || err != nil {
			t.Errorf("the key of %s has the type %s (%v); it is new: %v", entity, got, err, key != before[entity])
		}
	}
	eventually(t, "a healthy cluster", func() (bool, string) {
		detail := b.ceph(t, "a", "health", "detail")
		return !strings.Contains(detail, "HEALTH_ERR") && !strings.Contains(detail, oldKeys), detail
	})
}

// remountWithNewCSIKeys checks that the first CSI keys stay while mounts use them, and are removed when the nodes are idle. It then creates
// and mounts a volume with the new keys.
func (b bed) remountWithNewCSIKeys(t *testing.T) {
	t.Helper()
	eventually(t, "new CSI keys, and a warning about the old ones", func() (bool, string) {
		csi, warnings := b.status(t, "cephx.csi"), b.status(t, "warnings")
		return csi == `{"keyGeneration":2,"keyType":"aes","priorKeyCount":1}` &&
			strings.Contains(warnings, "are still valid") && strings.Contains(warnings, "clients at"), csi + warnings
	})
	b.writesGoOn(t, b.NodeNames()...)
	b.kubectl(t, "delete", "--namespace=default", "daemonset/writer", "--cascade=foreground")
	b.kubectl(t, "delete", "--namespace=kube-registry", "deployment/kube-registry", "--cascade=foreground")
	b.kubectl(t, "delete", "--namespace=default", "pvc/numbers")
	eventually(t, "the removal of the first CSI keys", func() (bool, string) {
		return b.status(t, "cephx.csi.priorKeyCount") == "0", b.status(t, "warnings")
	})
	if keys := b.cephxKeys(t); keys[config.Node] != "" || keys[config.Provisioner] != "" {
		t.Error("the first CSI users still exist")
	}
	b.startWriters(t)
}
