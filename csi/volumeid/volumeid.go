// Package volumeid defines the versioned volume handle, which identifies a volume, and the volume context, which describes the volume to a
// node. It does no I/O, and imports only fault and storage.
//
// A handle is hf1.<r|c>.<cluster>.<pool>.<name hash>.<incarnation>, for example hf1.r.prod.12.4f1c...(32 hex).b7a0...(32 hex), and is at
// most 128 bytes long (CSI's limit). The incarnation is a suffix that is unique to each created volume, so a late deletion of an old volume
// cannot affect a new volume of the same name.
package volumeid

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// MaxLength is CSI's limit for a volume id, in bytes.
const MaxLength = 128

// Handle identifies one incarnation of a volume.
type Handle struct {
	Driver      storage.Driver
	Cluster     storage.ClusterID
	Pool        int64   // RBD: the pool's id. CephFS: the file system's id
	NameHash    string  // 32 hex digits, see Hash
	Incarnation string  // 32 hex digits, random
	Foreign     Foreign // the ceph-csi handle, which String returns; zero for native volumes
}

var (
	hexPattern     = regexp.MustCompile(`^[0-9a-f]{32}$`)
	clusterPattern = regexp.MustCompile(`^[A-Za-z0-9_-]{1,40}$`)
)

// ValidCluster reports whether id can be part of a handle.
func ValidCluster(id storage.ClusterID) bool { return clusterPattern.MatchString(string(id)) }

// Hash returns the key of a CSI name: 128 bits of a SHA-256 over driver, kind and name, in hex. Equal names of different kinds or drivers
// get different keys.
func Hash(driver storage.Driver, kind, name string) string {
	sum := sha256.Sum256([]byte(string(driver) + "\x00" + kind + "\x00" + name))
	return hex.EncodeToString(sum[:16])
}

// BackendName returns the name of the volume's RBD image or CephFS subvolume.
func BackendName(incarnation string) string { return "hf-" + incarnation }

// TombstoneName returns the name of a deleted volume's image while it still has snapshots.
func TombstoneName(incarnation string) string { return "hf-gone-" + incarnation }

// String encodes the handle.
func (h Handle) String() string {
	if !h.Foreign.IsZero() {
		return h.Foreign.String()
	}
	letter := "r"
	if h.Driver == storage.CephFS {
		letter = "c"
	}
	return fmt.Sprintf("hf1.%s.%s.%d.%s.%s", letter, h.Cluster, h.Pool, h.NameHash, h.Incarnation)
}

// Parse decodes a handle. It returns fault.NotFound for any other string, because an ID that this driver did not issue cannot name one of
// its volumes. For ceph-csi's handles, see ParseForeign.
func Parse(id string) (Handle, error) {
	bad := func(reason string) (Handle, error) {
		return Handle{}, fault.New(fault.NotFound, "volume id %q is not a Holdfast volume id: %s", clip(id), reason)
	}
	if len(id) > MaxLength {
		return bad("longer than 128 bytes")
	}
	parts := strings.Split(id, ".")
	if len(parts) != 6 || parts[0] != "hf1" {
		return bad("want hf1.<r|c>.<cluster>.<pool>.<name hash>.<incarnation>")
	}
	h := Handle{Cluster: storage.ClusterID(parts[2]), NameHash: parts[4], Incarnation: parts[5]}
	switch parts[1] {
	case "r":
		h.Driver = storage.RBD
	case "c":
		h.Driver = storage.CephFS
	default:
		return bad("unknown driver letter")
	}
	if !ValidCluster(h.Cluster) {
		return bad("the cluster id has characters that are not allowed")
	}
	pool, err := strconv.ParseInt(parts[3], 10, 64)
	if err != nil || pool < 0 || strconv.FormatInt(pool, 10) != parts[3] {
		return bad("the pool ID is not a number")
	}
	h.Pool = pool
	if !hexPattern.MatchString(h.NameHash) || !hexPattern.MatchString(h.Incarnation) {
		return bad("the last two parts of the volume ID (name hash and unique suffix) must be 32 hex digits each")
	}
	return h, nil
}

func clip(s string) string {
	if len(s) > MaxLength {
		return strings.ToValidUTF8(s[:MaxLength], "") + "..."
	}
	return s
}
