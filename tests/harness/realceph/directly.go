package realceph

import (
	"bytes"
	"os"
	"path/filepath"
)

// SwitchDirectly makes the services of the cluster in dir create CephFS volumes without the manager, until the returned function is called.
func SwitchDirectly(dir string) (back func() error, err error) {
	config := filepath.Join(dir, "csi", "config.json")
	clusters, err := os.ReadFile(config)
	if err != nil {
		return nil, err
	}
	directly := bytes.Replace(clusters, []byte(`"cephFS": {`), []byte(`"cephFS": {"createDirectly": true,`), 1)
	return func() error { return os.WriteFile(config, clusters, 0o600) }, os.WriteFile(config, directly, 0o600)
}
