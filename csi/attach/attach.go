// Package attach makes a volume available on a node: an RBD image as a block device (by krbd, or by a loop device on the FUSE export of
// qemu-storage-daemon), a CephFS directory as a mount (by the kernel, or by ceph-fuse). It probes which of these the node supports.
//
// Invariant: every attachment can be found again without this process's memory, in sysfs, in the loop device's tag or in the attach
// daemon's state files. A restart therefore loses nothing, and every call may be repeated. The package must not import a CSI service.
package attach

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The values of the StorageClass parameter "mounter".
const (
	Auto      = "auto"
	Krbd      = "krbd"
	FuseLoop  = "fuse-loop"
	KernelFS  = "kernel"
	UserFS    = "fuse"
	tagPrefix = "holdfast:"
)

// Image specifies an RBD image and how to attach it.
type Image struct {
	Volume      string // the volume's handle, which identifies the attachment
	FSID        string // tells apart images of the same name in different clusters
	Endpoint    ceph.Endpoint
	Credentials ceph.Credentials
	Pool        string
	Namespace   string
	Name        string
	Features    []string // Ceph feature names; if the kernel lacks one, fuse-loop is used
	ReadOnly    bool
	Passphrase  storage.Secret // empty unless the image is encrypted
	Mounter     string         // Krbd, FuseLoop or Auto ("" is Auto)
	MapOptions  string         // comma-separated map options for krbd
	UnmapOption string
	Location    string // the node's CRUSH location, if krbd should read from the nearest copy
}

// Device is an attached image. It contains no secrets, and is stored in the node's state.
type Device struct {
	Mounter     string `json:"mounter"`
	Volume      string `json:"volume"`
	Path        string `json:"path"` // the device node: /dev/rbd0, /dev/loop3
	FSID        string `json:"fsid"`
	Pool        string `json:"pool"`
	Namespace   string `json:"namespace,omitempty"`
	Image       string `json:"image"`
	ReadOnly    bool   `json:"readOnly,omitempty"`
	UnmapOption string `json:"unmapOption,omitempty"`
	// Encrypted is set if the device exposes the decrypted data that follows the image's LUKS header.
	Encrypted bool `json:"encrypted,omitempty"`
	// Mapped holds the path of the krbd device if the image is encrypted. In that case Path is the dm-crypt device on top of it.
	Mapped string `json:"mapped,omitempty"`
	// Current is the attachd.Status field of that name.
	Current bool `json:"current,omitempty"`
}

// IsOutdated reports whether a helper process serves an attachment with the unsafe settings of an earlier version.
func IsOutdated(mounter string, isCurrent bool) bool {
	return !isCurrent && (mounter == FuseLoop || mounter == UserFS)
}

// PageCacheOption is the mount option with which ceph-fuse uses the page cache even for a shared directory. The kernel's client ignores it.
const PageCacheOption = "x-holdfast.page-cache"

// header returns the number of bytes that precede the data in the image.
func (d Device) header() storage.Bytes {
	if d.Encrypted {
		return luks.HeaderSize
	}
	return 0
}

// Data returns the size of the device for an image of size bytes.
func (d Device) Data(size storage.Bytes) storage.Bytes { return size - d.header() }

// ImageSize returns the size of the image for a device of size bytes.
func (d Device) ImageSize(size storage.Bytes) storage.Bytes { return size + d.header() }

// Beneath returns the path of the underlying device, on which unwritten blocks read as zeros, and the offset at which the volume's data
// starts. Through dm-crypt, unwritten blocks read as random bytes.
func (d Device) Beneath() (path string, from int64) {
	if d.Mapped != "" {
		return d.Mapped, int64(d.header())
	}
	return d.Path, 0
}

// DiscardFrees reports whether the cluster frees the blocks that are discarded on the device. With librbd's encryption a discard writes
// encrypted zeros, and so allocates unwritten blocks (librbd: CryptoObjectDispatch::discard). dm-crypt passes discards on to krbd.
func (d Device) DiscardFrees() bool { return !d.Encrypted || d.Mapped != "" }

// mapped returns the underlying krbd device.
func (d Device) mapped() Device {
	if d.Mapped != "" {
		d.Path = d.Mapped
	}
	return d
}

// Directory specifies a directory of a CephFS file system and how to mount it.
type Directory struct {
	Cluster       ceph.Cluster // used to blocklist the client of a dead ceph-fuse; may be nil
	Volume        string
	FSID          string
	Endpoint      ceph.Endpoint
	Credentials   ceph.Credentials
	Filesystem    string
	Path          string // relative to the root of the file system
	ReadOnly      bool
	Shared        bool   // other nodes may change the files
	Mounter       string // KernelFS, UserFS or Auto ("" is Auto)
	KernelOptions string // comma separated
	FuseOptions   string
	Options       []string // mount flags of the volume capability
	Location      string   // the node's CRUSH location, if the kernel should read from the nearest copy
}

// Mount is a mounted directory. It contains no secrets, and is stored in the node's state.
type Mount struct {
	Mounter string `json:"mounter"`
	Volume  string `json:"volume"`
	Target  string `json:"target"`
	// Current is the attachd.Status field of that name.
	Current bool `json:"current,omitempty"`
}

// Config holds the dependencies of Devices and Directories.
type Config struct {
	Socket string         // the attach daemon's socket; empty disables user-space attachers
	Runner command.Runner // runs modprobe
	Log    *slog.Logger
}

// ID returns the name that identifies a volume's attachment in the attach daemon, in state files and in the loop device's tag. It consists
// of 16 hex digits of a SHA-256 hash.
func ID(volume string) string { return attachd.ID(volume) }

// ErrLost is returned by Check if an attachment is permanently unusable and the volume must be staged again. Any other error means that the
// state is unknown, for example because the attach daemon is not responding.
var ErrLost = errors.New("attachment lost")

// lostError matches both ErrLost and fault.Unavailable.
type lostError struct{ text string }

func (e *lostError) Error() string   { return e.text }
func (e *lostError) Unwrap() []error { return []error{ErrLost, fault.Unavailable} }

// Lost returns an error that matches ErrLost and advises staging the volume again.
func Lost(format string, args ...any) error {
	return &lostError{text: fmt.Sprintf(format, args...) + "; the volume must be staged again"}
}

// pollInterval is the polling interval for conditions that trigger no notification.
const pollInterval = 50 * time.Millisecond
