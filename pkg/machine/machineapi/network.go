package machineapi

import "github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"

// Encrypt takes the next step in turning the encryption of Ceph's traffic on or off. The caller repeats it until it is done.
const Encrypt jsonrpc.Method[EncryptionRequest, EncryptionStep] = "/v1/machines/encrypt"

// EncryptionRequest is the request of Encrypt.
type EncryptionRequest struct {
	Off    bool `json:"off,omitempty"`
	DryRun bool `json:"dry_run,omitempty"`
	Pause  bool `json:"pause,omitempty"` // as in UpgradeRequest
	Force  bool `json:"force,omitempty"` // accept that mounts lose access
}

// EncryptionStep describes one step of Encrypt.
type EncryptionStep struct {
	Encrypted bool     `json:"encrypted"` // the setting before this step
	Pending   []string `json:"pending"`   // the daemons that must restart, in that order
	Restarted []string `json:"restarted,omitempty"`
	Waits     string   `json:"waits,omitempty"`
	Done      bool     `json:"done"`

	// Only a dry run and the first step set the following fields.
	LoseAccess []string `json:"lose_access,omitempty"` // the mounts and connections that cannot use encryption
	Clients    []string `json:"clients,omitempty"`     // those that are not connected now could not be checked
	Pause      string   `json:"pause,omitempty"`       // why a restart would pause the volumes
}

// MoveMetrics applies the address of `holdfast up --listen` to a running supervisor.
const MoveMetrics jsonrpc.Method[string, jsonrpc.None] = "/v1/listen"
