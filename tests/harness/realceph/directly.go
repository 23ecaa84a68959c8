package realceph

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Directly returns a copy of the cluster whose cluster map tells the services to create CephFS volumes without the manager. The provisioner
// has the necessary caps until the test finishes.
func (c Cluster) Directly(t testing.TB) Cluster {
	t.Helper()
	narrow, err := allowDirectly(c.Dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := narrow(); err != nil {
			t.Error(err)
		}
	})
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
	narrow, err := allowDirectly(dir)
	if err != nil {
		return nil, err
	}
	back = func() error { return errors.Join(os.WriteFile(config, clusters, 0o600), narrow()) }
	if err := os.WriteFile(config, mapDirectly(clusters), 0o600); err != nil {
		return nil, errors.Join(err, back())
	}
	return back, nil
}

// allowDirectly grants the provisioner of the cluster in dir the caps to create volumes without the manager (docs/reference/ceph-users.md).
// The returned function revokes the caps.
func allowDirectly(dir string) (narrow func() error, err error) {
	conf := filepath.Join(dir, "ceph.conf")
	text, err := run("ceph", "--conf", conf, "auth", "get", config.Provisioner, "-f", "json")
	if err != nil {
		return nil, err
	}
	var users []struct{ Caps map[string]string }
	if err := json.Unmarshal([]byte(text), &users); err != nil || len(users) != 1 {
		return nil, fmt.Errorf("the provisioner's rights %q: %w", text, err)
	}
	have := users[0].Caps
	set := func(osd string, more ...string) error {
		argv := []string{"--conf", conf, "auth", "caps", config.Provisioner, "mon", have["mon"], "mgr", have["mgr"], "osd", osd}
		_, err := run("ceph", append(argv, more...)...)
		return err
	}
	return func() error { return set(have["osd"]) },
		set(have["osd"]+", allow rw tag cephfs data=cephfs", "mds", "allow rwp fsname=cephfs path=/volumes")
}

// mapDirectly sets createDirectly in a cluster map.
func mapDirectly(clusters []byte) []byte {
	return bytes.Replace(clusters, []byte(`"cephFS": {`), []byte(`"cephFS": {"createDirectly": true,`), 1)
}
