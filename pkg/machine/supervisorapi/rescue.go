package supervisorapi

import (
	"context"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

// Rescue contains the findings of `holdfast rescue`, and the actions that the token approves.
type Rescue struct {
	FSID    string `json:"fsid"`
	DataDir string `json:"data_dir"`
	Reason  string `json:"reason"` // why the cluster needs a rescue
	// Restored is true if an earlier run has already restored the data directory, so that the cluster only needs to be started.
	Restored         bool         `json:"restored,omitempty"`
	RebuildsMonitors bool         `json:"rebuilds_monitors"`
	OSDs             []RescuedOSD `json:"osds"`
	Pools            []string     `json:"pools"`
	Warnings         []string     `json:"warnings"`            // data that may stay unreadable
	Lost             []string     `json:"lost"`                // settings that the user has to configure again
	Kept             []string     `json:"kept,omitempty"`      // settings that survive the rebuild of the monitors
	SetAside         string       `json:"set_aside,omitempty"` // the directory that receives outdated files
	Token            string       `json:"token"`
}

// RescuedOSD is an OSD of the cluster, or a disk that once had one.
type RescuedOSD struct {
	ID    int    `json:"id"` // -1 if it is unknown
	UUID  string `json:"uuid"`
	Disk  string `json:"disk,omitempty"`
	State string `json:"state"`
	Why   string `json:"why,omitempty"`
}

// The states of a RescuedOSD.
const (
	OSDFound      = "found"
	OSDMissing    = "missing"    // in the cluster, but not on any of this machine's disks
	OSDLocked     = "locked"     // the OSD is encrypted, and its key is missing
	OSDUnreadable = "unreadable" // Ceph's tools cannot open the OSD
	OSDRemoved    = "removed"    // the cluster no longer has the OSD, so the disk is ignored
)

// PathKeys is the path for exporting keys. A GET returns the content of a key file, and a POST records that the user has saved that
// content.
const PathKeys = "/v1/keys"

// Keys returns the content of a key file, which is secret.
func (c *Client) Keys(ctx context.Context) ([]byte, error) {
	return c.rpc.Fetch(ctx, http.MethodGet, PathKeys, nil)
}

// KeysExported tells the supervisor that the user has a file with this content.
func (c *Client) KeysExported(ctx context.Context, content []byte) error {
	return c.rpc.Post(ctx, PathKeys, jsonrpc.Raw{Data: content})
}
