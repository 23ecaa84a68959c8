package localapi

import (
	"encoding/json"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
)

// CephAddress returns the IP address of the cluster in dir, or "" if it cannot be read.
func CephAddress(dir string) string {
	var state struct {
		Address string `json:"ceph_address"`
	}
	if data, err := os.ReadFile(daemon.StateFile(dir)); err != nil || json.Unmarshal(data, &state) != nil {
		return ""
	}
	return state.Address
}
