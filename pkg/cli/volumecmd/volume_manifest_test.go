package volumecmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestVolumesThatKubernetesHasLostWaitForTheirClaims(t *testing.T) {
	claim := &volumeapi.Claim{Namespace: "shop", Name: "data", Volume: "pvc-1"}
	list, passed := volumesOf([]volumeapi.Record{
		{Kind: "volume", State: "ready", Driver: storage.CephFS, Name: "pvc-1", ID: "handle-1", Bytes: storage.GiB, Claim: claim,
			Context: map[string]string{"subvolumePath": "/volumes/csi/x"}},
		{Kind: "volume", State: "ready", Driver: storage.RBD, Name: "pvc-0", ID: "handle-0", Bytes: storage.GiB, Block: true,
			Context: map[string]string{"pool": "fast"}, Claim: &volumeapi.Claim{Namespace: "shop", Name: "disk"}},
		{Kind: "volume", State: "deleting", Driver: storage.RBD, Name: "pvc-2", Claim: claim},
		{Kind: "volume", State: "ready", Driver: storage.RBD, Name: "byhand"},
		{Kind: "snapshot", State: "ready", Driver: storage.RBD, Name: "snap", Claim: claim},
	}, "", "holdfast-system", "")
	if !slices.Equal(passed, []string{"pvc-2 is deleting", "byhand was not created for a PersistentVolumeClaim"}) {
		t.Errorf("passed %q", passed)
	}
	if len(list) != 2 {
		t.Fatalf("%d volumes", len(list))
	}
	for i, parts := range [][]string{
		{"name: pvc-0", "volumeMode: Block", "holdfast-csi-rbd-node", "storageClassName: holdfast-rbd", "volumeHandle: handle-0", "name: disk",
			"pool: fast"},
		{"name: pvc-1", "storage: \"1073741824\"", "ReadWriteMany", "namespace: shop", "persistentVolumeReclaimPolicy: Retain",
			"driver: cephfs.csi.holdfast.io", "subvolumePath: /volumes/csi/x"},
	} {
		text, err := yaml.Marshal(list[i])
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range parts {
			if !strings.Contains(string(text), part) {
				t.Errorf("no %q in\n%s", part, text)
			}
		}
	}
}

func TestRecoveredVolumesReferToTheSecretsOfThePodsNamespace(t *testing.T) {
	cmd, file := volumeManifest(), filepath.Join(t.TempDir(), "namespace")
	outside := secretsNamespace(cmd, "flag", file)
	if err := os.WriteFile(file, []byte("storage"), 0o600); err != nil {
		t.Fatal(err)
	}
	inside := secretsNamespace(cmd, "flag", file)
	if err := cmd.Flags().Set("namespace", "flag"); err != nil {
		t.Fatal(err)
	}
	if chosen := secretsNamespace(cmd, "flag", file); outside != "flag" || inside != "storage" || chosen != "flag" {
		t.Errorf("%s outside a pod, %s inside, %s with the flag", outside, inside, chosen)
	}
}
