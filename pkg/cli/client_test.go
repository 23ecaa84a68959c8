package cli_test

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli"
)

func runWithClientFile(t *testing.T, dir string, args ...string) (string, error) {
	t.Helper()
	file, err := os.ReadFile("../machine/clientfile/testdata/version1.json")
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	root := cli.New(cli.Streams{In: bytes.NewReader(file), Out: &out, Err: &out}, "test")
	root.SetArgs(append([]string{"--data-dir", dir}, args...))
	err = root.ExecuteContext(t.Context())
	return out.String(), err
}

func TestImportForKubernetesPrintsObjectsAndStoresNothing(t *testing.T) {
	dir := t.TempDir()
	out, err := runWithClientFile(t, dir, "client", "import", "-", "--kubernetes", "-n", "storage")
	if entries, _ := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Fatalf("%v; the directory has %v", err, entries)
	}
	objects := map[string]manifests.Object{}
	documents := strings.Split(out, "---\n")
	if !strings.Contains(documents[1], "policyName: holdfast-keep-passphrase-with-secrets") {
		t.Errorf("no policy protects the passphrase:\n%s", documents[1])
	}
	for _, text := range documents[2:] {
		var o manifests.Object
		if err := yaml.UnmarshalStrict([]byte(text), &o); err != nil || o.Metadata.Namespace != "storage" && o.Metadata.Name != "storage" {
			t.Errorf("%v:\n%s", err, text)
		}
		objects[o.Metadata.Name] = o
	}
	if list, err := clustermap.Parse([]byte(objects[manifests.ConfigMap].Data[manifests.MapFile])); err != nil || !list[0].Isolated {
		t.Errorf("the cluster map: %+v, %v", list, err)
	}
	for _, role := range []string{"provisioner", "node"} {
		// An empty passphrase would overwrite the one that the user has added.
		if data := objects["holdfast-csi-rbd-"+role].StringData; data["userID"] != "hf-client.laptop."+role || len(data) != 2 {
			t.Errorf("the Secret of the %s: %v", role, data)
		}
	}
}

func TestCommandsForTheClusterRefuseAClient(t *testing.T) {
	dir := t.TempDir()
	state, _ := json.Marshal(config.Identity{Kind: config.IdentityKind, Version: 2, Client: "laptop"})
	if err := os.WriteFile(config.StateFile(dir), state, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"client export x", "client revoke x", "pool list", "osd list", "bucket list", "ui", "ceph -- -s"} {
		if _, err := runWithClientFile(t, dir, strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), "cluster's machine") {
			t.Errorf("%s: %v", line, err)
		}
	}
	if out, err := runWithClientFile(t, dir, "status"); err != nil || !strings.Contains(out, "the client is not running") ||
		strings.Contains(out, "on disk") {
		t.Errorf("%v:\n%s", err, out)
	}
}
