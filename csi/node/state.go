package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// staged holds the state of a staged volume. The state is needed by the calls that receive no secrets and no volume context. It contains no
// keys.
type staged struct {
	Volume    string               `json:"volume"`
	Boot      string               `json:"boot"` // the machine's boot ID; after a reboot, nothing is attached
	Cluster   storage.ClusterID    `json:"cluster"`
	Staging   string               `json:"staging"`
	Block     bool                 `json:"block,omitempty"`
	Mode      string               `json:"mode"` // access mode
	ReadOnly  bool                 `json:"readOnly,omitempty"`
	FS        string               `json:"fs,omitempty"`
	Device    *attach.Device       `json:"device,omitempty"` // set for an RBD volume
	Mount     *attach.Mount        `json:"mount,omitempty"`  // set for a CephFS volume
	Published map[string]published `json:"published,omitempty"`
	// Created lists the target paths that the service created before the volume was staged again, as after a reboot.
	Created []string `json:"created,omitempty"`

	withoutLog bool // mount without replaying the journal
}

// published describes one target path at which a staged volume is mounted.
type published struct {
	Mode     string `json:"mode"`
	ReadOnly bool   `json:"readOnly,omitempty"`
	Block    bool   `json:"block,omitempty"`
	// Kept is set if the directory or file existed before the volume was published. Unpublishing does not remove such a path.
	Kept bool `json:"kept,omitempty"`
}

// createdTargets returns the target paths that the service has created and not removed. v may be nil.
func (v *staged) createdTargets() (paths []string) {
	if v == nil {
		return nil
	}
	paths = slices.Clone(v.Created)
	for path, p := range v.Published {
		if !p.Kept {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// mounter names the attacher, for logs and metrics.
func (v *staged) mounter() string {
	switch {
	case v.Device != nil:
		return v.Device.Mounter
	case v.Mount != nil:
		return v.Mount.Mounter
	}
	return ""
}

// store keeps one state file for each staged volume.
type store struct{ dir string }

func (s *store) path(volume string) string {
	return filepath.Join(s.dir, attach.ID(volume)+".json")
}

// load returns nil for a volume that is not staged. A file with invalid JSON counts as missing: only a crash of the machine causes that,
// and nothing is attached then.
func (s *store) load(volume string) (*staged, error) {
	data, err := os.ReadFile(s.path(volume))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read state of volume: %w", err)
	}
	var v staged
	if err := json.Unmarshal(data, &v); err != nil || v.Volume != volume {
		return nil, nil
	}
	if v.Published == nil {
		v.Published = map[string]published{}
	}
	return &v, nil
}

// save replaces the file atomically, even across a power failure.
func (s *store) save(v *staged) error {
	if err := document.RewriteFile(s.path(v.Volume), v, 0o600); err != nil {
		return fmt.Errorf("save state of volume: %w", err)
	}
	return nil
}

func (s *store) remove(volume string) error {
	if err := os.Remove(s.path(volume)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove state of volume: %w", err)
	}
	return durable.SyncDir(s.dir)
}

// isOutdated reports whether the volume's helper process has the settings of an earlier version.
func (v *staged) isOutdated() bool {
	return attach.IsOutdated(v.mounter(), v.Mount != nil && v.Mount.Current || v.Device != nil && v.Device.Current)
}
