package clustermap

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestCredentialsAreFoundInADirectoryAndInTheKeysOfASecret(t *testing.T) {
	dir := t.TempDir()
	config := filepath.Join(dir, "config.json")
	files := map[string]string{
		config:                                  `[{"clusterID":"a","monitors":["m"]},{"clusterID":"b","monitors":["m"]}]`,
		filepath.Join(dir, "own/a/userID"):      "alice\n",
		filepath.Join(dir, "own/a/userKey"):     "key-a",
		filepath.Join(dir, "own", "b.userID"):   "bob",
		filepath.Join(dir, "own", "b.userKey"):  "key-b\n",
		filepath.Join(dir, "own", "c.userName"): "other",
	}
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m, err := Open(config, filepath.Join(dir, "own"))
	if err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string][2]string{"a": {"alice", "key-a"}, "b": {"bob", "key-b"}} {
		got, err := m.Credentials(storage.ClusterID(id))
		if err != nil {
			t.Fatal(err)
		}
		if got.User != want[0] || got.Key.Reveal() != want[1] {
			t.Errorf("cluster %s has user %q", id, got.User)
		}
	}
	if _, err := m.Credentials(storage.ClusterID("c")); !errors.Is(err, fault.Denied) {
		t.Errorf("a cluster without credentials gives %v", err)
	}
}

func TestOneSecretHasTheKeysToSeveralClusters(t *testing.T) {
	secrets := map[string]string{"userID": "a", "userKey": "x", "encryptionPassphrase": "p", "b.userID": "b", "b.userKey": "y"}
	for id, want := range map[storage.ClusterID]string{"a": "a x p", "b": "b y p"} {
		got := SecretsFor(id, secrets)
		if got["userID"]+" "+got["userKey"]+" "+got["encryptionPassphrase"] != want || secrets["userID"] != "a" {
			t.Errorf("%s: %v", id, got)
		}
	}
	if len(SecretsFor("a", nil)) != 0 {
		t.Error("a call without secrets has some")
	}
}
