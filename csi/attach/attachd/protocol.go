// Package attachd is the attach daemon (`holdfastd attach`). It runs the user-space attachers: qemu-storage-daemon, which exports an RBD
// image as a FUSE file, and ceph-fuse. Each helper runs in its own session and is found again after a restart, so mounts survive restarts
// of this daemon and of the node plugin.
//
// Invariant: a Ceph key is never written to disk or passed on a command line. A helper reads it from an inherited anonymous file in memory.
// The package must not import a CSI service.
package attachd

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// The kinds of attachment.
const (
	KindRBD    = "rbd"    // Path is a regular file with the image's content
	KindCephFS = "cephfs" // Path is a mount point
)

// Spec describes an attachment. The caller chooses the ID, 8 to 32 hex digits.
type Spec struct {
	ID       string   `json:"id"`
	Kind     string   `json:"kind"`
	Volume   string   `json:"volume,omitempty"` // identifies the volume in messages
	FSID     string   `json:"fsid,omitempty"`
	Monitors []string `json:"monitors"`
	User     string   `json:"user"`
	Key      string   `json:"key,omitempty"` // only in requests, never in state files or responses
	ReadOnly bool     `json:"readOnly,omitempty"`

	Pool      string `json:"pool,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Image     string `json:"image,omitempty"`
	// Header is the size of the LUKS2 header that precedes the image's data, or 0 without encryption. Passphrase opens it.
	Header     int64  `json:"header,omitempty"`
	Passphrase string `json:"passphrase,omitempty"` // like Key, only set in requests

	Filesystem string `json:"filesystem,omitempty"`
	Directory  string `json:"directory,omitempty"`
	Options    string `json:"options,omitempty"` // FUSE mount options, comma separated
	// PageCache lets the kernel cache the files of a ceph-fuse mount, which is coherent only while no other client changes them.
	PageCache bool `json:"pageCache,omitempty"`
}

var idPattern = regexp.MustCompile(`^[0-9a-f]{8,32}$`)

func (s Spec) validate() error {
	switch {
	case !idPattern.MatchString(s.ID):
		return fault.New(fault.Invalid, "the attachment ID must be 8 to 32 hex digits, not %q", s.ID)
	case len(s.Monitors) == 0 || s.User == "" || s.Key == "":
		return fault.New(fault.Invalid, "attachment %s: monitors, user and key are required", s.ID)
	case s.Kind == KindRBD && (s.Pool == "" || s.Image == ""):
		return fault.New(fault.Invalid, "attachment %s: pool and image are required", s.ID)
	case (s.Header > 0) != (s.Passphrase != ""):
		return fault.New(fault.Invalid, "attachment %s: an encrypted image requires a header and a passphrase", s.ID)
	case s.Kind == KindCephFS && s.Directory == "":
		return fault.New(fault.Invalid, "attachment %s: a directory is required", s.ID)
	case s.Kind != KindRBD && s.Kind != KindCephFS:
		return fault.New(fault.Invalid, "attachment %s: kind %q is neither rbd nor cephfs", s.ID, s.Kind)
	}
	return nil
}

// same reports whether two specs describe the same attachment. Monitors and keys may differ.
func (s Spec) same(o Spec) bool {
	return s.Kind == o.Kind && s.Volume == o.Volume && s.Pool == o.Pool && s.Namespace == o.Namespace &&
		s.Image == o.Image && s.Filesystem == o.Filesystem && s.Directory == o.Directory && s.ReadOnly == o.ReadOnly &&
		s.Header == o.Header
}

// ID returns the ID of a volume's attachment.
func ID(volume string) string {
	sum := sha256.Sum256([]byte(volume))
	return hex.EncodeToString(sum[:8])
}

// Source returns the source of an attachment's ceph-fuse mount in the mount table.
func Source(id string) string { return "holdfast:" + id }

// Status is the state of an attachment.
type Status struct {
	Spec    Spec   `json:"spec"` // without the key
	PID     int    `json:"pid"`
	Alive   bool   `json:"alive"`
	Running bool   `json:"running"` // the process runs, even if its mount is gone
	Path    string `json:"path"`
	Message string `json:"message,omitempty"` // the reason why the attachment is not alive
	Client  string `json:"client,omitempty"`  // ceph-fuse's address in the cluster: "10.0.0.1:0/123"
	Device  string `json:"device,omitempty"`  // "major:minor" of ceph-fuse's mount
	// Current is false if an earlier version has started the helper, with ceph-fuse's caches and a timeout for requests.
	Current bool `json:"current,omitempty"`
}

// Ability lists the kinds of volumes that this host can attach, and explains why any other kind is unavailable.
type Ability struct {
	RBD    bool   `json:"rbd"`
	CephFS bool   `json:"cephfs"`
	Reason string `json:"reason,omitempty"`
}

type idRequest struct {
	ID   string `json:"id"`
	Size int64  `json:"size,omitempty"` // bytes
	Dead bool   `json:"dead,omitempty"` // in stop requests: the mount no longer works
}

// wireError is an error in an HTTP response. It preserves the error's fault class.
type wireError struct {
	Class   string `json:"class,omitempty"`
	Message string `json:"message"`
}

var classes = map[string]error{
	"invalid": fault.Invalid, "not-found": fault.NotFound, "exists": fault.Exists, "busy": fault.Busy,
	"precondition": fault.Precondition, "exhausted": fault.Exhausted, "range": fault.Range,
	"unavailable": fault.Unavailable, "unsupported": fault.Unsupported, "denied": fault.Denied, "aborted": fault.Aborted,
}

func toWire(err error) wireError {
	for name, class := range classes {
		if errors.Is(err, class) {
			return wireError{Class: name, Message: err.Error()}
		}
	}
	return wireError{Message: err.Error()}
}

func (w wireError) err() error {
	if class, ok := classes[w.Class]; ok {
		return fault.As(class, errors.New(w.Message))
	}
	return fmt.Errorf("attach daemon: %s", w.Message)
}

// Lives reports whether the helper's process is running, even if its mount is gone.
func (s Status) Lives() bool { return s.PID != 0 && (s.Alive || s.Running) }
