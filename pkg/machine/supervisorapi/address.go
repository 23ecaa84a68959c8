package supervisorapi

import (
	"encoding/json"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// CephAddress returns the IP address of the cluster in dir, or "" if it cannot be read.
func CephAddress(dir string) string {
	var state struct {
		Address string `json:"ceph_address"`
	}
	if data, err := os.ReadFile(config.StateFile(dir)); err != nil || json.Unmarshal(data, &state) != nil {
		return ""
	}
	return state.Address
}
