// Package osdhold marks the OSDs that must not start, because they may belong to another history of their cluster. The mark is a file in
// the OSD's directory, so the supervisor and the agent both obey it. The package must not import a connection to Ceph.
package osdhold

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
)

// State is the reason for a hold.
type State string

// The states.
const (
	Unverified State = "unverified" // the OSD's maps have not been compared with the cluster's yet
	Diverged   State = "diverged"   // the OSD has run in another history
	Foreign    State = "foreign"    // the cluster does not list the OSD, and may have given its ID to another one
)

// Hold keeps an OSD stopped.
type Hold struct {
	State  State  `json:"state"`
	Detail string `json:"detail,omitempty"` // the finding, or the error of the last comparison
}

// String describes the hold as the end of a sentence about the OSD.
func (h Hold) String() string {
	text := "stays stopped, because it has run in a second copy of the cluster"
	if h.State == Unverified {
		text = "starts once its history has been compared with the cluster's"
	}
	if h.Detail != "" {
		text += " (" + h.Detail + ")"
	}
	return text
}

func file(dir string) string { return filepath.Join(dir, "holdfast-hold") }

// Read returns the hold of the OSD with this directory. A mark that cannot be read counts as Unverified.
func Read(dir string) (h Hold, held bool) {
	data, err := os.ReadFile(file(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return Hold{}, false
	}
	if err != nil || json.Unmarshal(data, &h) != nil || h.State == "" {
		return Hold{State: Unverified}, true
	}
	return h, true
}

// Set stores a hold. It creates the directory if necessary.
func Set(dir string, h Hold) error {
	if now, held := Read(dir); held && now == h {
		return nil
	}
	data, err := json.Marshal(h)
	if err == nil {
		err = os.MkdirAll(dir, 0o750)
	}
	if err == nil {
		err = durable.WriteFile(file(dir), data, 0o644)
	}
	if err != nil {
		return fmt.Errorf("keep %s stopped: %w", filepath.Base(dir), err)
	}
	return nil
}

// Clear lets the OSD start.
func Clear(dir string) error {
	if err := os.Remove(file(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("let %s start: %w", filepath.Base(dir), err)
	}
	return durable.SyncDir(dir)
}
