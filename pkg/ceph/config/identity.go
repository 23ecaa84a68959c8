package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// StateFile returns the path of cluster.json in dir.
func StateFile(dir string) string { return filepath.Join(dir, "cluster.json") }

// Identity is the part of cluster.json that identifies the directory's cluster. Any version of Holdfast can read it, even if that version
// cannot parse the rest of the file.
type Identity struct {
	Kind    string `json:"kind"`
	Version int    `json:"version"`
	FSID    string `json:"fsid"`
	Listen  string `json:"listen"`
	CSI     bool   `json:"csi"`
	// Client is set if the directory belongs to a client of a cluster that runs elsewhere. It is the client's name.
	Client string `json:"client,omitempty"`
	// Member is set if the cluster may span several machines. It is this machine's name.
	Member  string `json:"member,omitempty"`
	Removed bool   `json:"removed,omitempty"` // the cluster has removed this member
}

// IdentityKind marks a cluster.json as Holdfast's.
const IdentityKind = "holdfast-standalone"

// ReadIdentity returns the identity of the cluster in dir. It returns fault.NotFound if there is no cluster, and fault.Invalid if
// cluster.json is not Holdfast's.
func ReadIdentity(dir string) (Identity, error) {
	var id Identity
	data, err := os.ReadFile(StateFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return id, fault.New(fault.NotFound, "there is no cluster in %s: `holdfast up --data-dir %s` creates one. "+
			"If the directory was lost, run `holdfast join` instead if the cluster has other machines, and otherwise "+
			"`holdfast rescue --data-dir %[2]s`", dir, shell.Quote(dir))
	}
	if err != nil {
		return id, fmt.Errorf("read the cluster's record: %w", err)
	}
	if err := json.Unmarshal(data, &id); err != nil || id.Kind != IdentityKind {
		return id, fault.New(fault.Invalid, "%s is not a Holdfast state file", StateFile(dir))
	}
	return id, nil
}
