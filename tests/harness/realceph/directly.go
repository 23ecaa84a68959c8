package realceph

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// Directly returns a copy of the cluster whose cluster map tells the services to create CephFS volumes without the manager.
func (c Cluster) Directly(t testing.TB) Cluster {
	t.Helper()
	clusters, err := os.ReadFile(c.Config)
	if err != nil {
		t.Fatal(err)
	}
	c.Config, c.Entry.CreateDirectly = filepath.Join(t.TempDir(), "config.json"), true
	if err := os.WriteFile(c.Config, mapDirectly(clusters), 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

// SwitchDirectly makes the services of the cluster in dir create CephFS volumes without the manager, until the returned function is called.
func SwitchDirectly(dir string) (back func() error, err error) {
	config := filepath.Join(dir, "csi", "config.json")
	clusters, err := os.ReadFile(config)
	if err != nil {
		return nil, err
	}
	return func() error { return os.WriteFile(config, clusters, 0o600) }, os.WriteFile(config, mapDirectly(clusters), 0o600)
}

// mapDirectly sets createDirectly in a cluster map.
func mapDirectly(clusters []byte) []byte {
	return bytes.Replace(clusters, []byte(`"cephFS": {`), []byte(`"cephFS": {"createDirectly": true,`), 1)
}
