package volumeid

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Foreign represents a ceph-csi handle of a volume or a snapshot. It encodes neither the kind nor the driver; the receiver of a call
// knows both. Its format (ceph-csi: internal/util/volid.go) is 0001-<length of the cluster id, 4 hex digits>-<cluster id>-<location, 16
// hex digits>-<UUID>. The zero value means no handle.
type Foreign struct {
	Cluster  string // ceph-csi's clusterID: an ID or an alias in the cluster map
	Location int64  // RBD: the id of the image's pool. CephFS: the file system's id
	UUID     string // identifies the entry in ceph-csi's journal
}

const (
	foreignPrefix = "0001-"
	// foreignFixed is the length of a handle without its cluster id (ceph-csi: knownFieldSize).
	foreignFixed = 64
)

var (
	foreignCluster = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)
	foreignTail    = regexp.MustCompile(`^-([0-9a-f]{16})-([0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})$`)
	uuidPattern    = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$`)
)

// ValidAlias reports whether id can be the cluster ID of a foreign handle: 1 to 64 letters, digits, '.', '-' or '_'. ceph-csi accepts other
// characters too, but no installation is known to use them.
func ValidAlias(id string) bool { return foreignCluster.MatchString(id) }

// ValidUUID reports whether text is a UUID as the journal writes it, in lower case.
func ValidUUID(text string) bool { return uuidPattern.MatchString(text) }

// String encodes the handle.
func (f Foreign) String() string {
	return fmt.Sprintf("%s%04x-%s-%016x-%s", foreignPrefix, len(f.Cluster), f.Cluster, f.Location, f.UUID)
}

// IsZero reports whether f is the zero value.
func (f Foreign) IsZero() bool { return f == Foreign{} }

// key returns the key of the handle's record. It omits the cluster ID, because one cluster may have several IDs.
func (f Foreign) key(driver storage.Driver) string {
	return Hash(driver, "ceph-csi", fmt.Sprintf("%016x/%s", f.Location, f.UUID))
}

// ParseForeign decodes a ceph-csi handle. It returns fault.NotFound for any other ID.
func ParseForeign(id string) (Foreign, error) {
	bad := func(reason string) (Foreign, error) {
		return Foreign{}, fault.New(fault.NotFound, "volume id %q is not a ceph-csi volume id: %s", clip(id), reason)
	}
	rest, ok := strings.CutPrefix(id, foreignPrefix)
	if !ok || len(id) > MaxLength || len(id) <= foreignFixed || rest[4] != '-' {
		return bad("want 0001-<length>-<cluster>-<location>-<UUID>")
	}
	length, err := strconv.ParseUint(rest[:4], 16, 16)
	if err != nil || int(length) != len(id)-foreignFixed || rest[:4] != fmt.Sprintf("%04x", length) {
		return bad("the length of the cluster ID does not match the length field in the volume ID")
	}
	cluster, tail := rest[5:5+length], rest[5+length:]
	if !ValidAlias(cluster) {
		return bad("the cluster id has characters that are not allowed")
	}
	parts := foreignTail.FindStringSubmatch(tail)
	if parts == nil {
		return bad("the pool or file system ID or the UUID is malformed")
	}
	location, err := strconv.ParseInt(parts[1], 16, 64)
	if err != nil {
		return bad("the pool or file system ID is not a valid hexadecimal id")
	}
	return Foreign{Cluster: cluster, Location: location, UUID: parts[2]}, nil
}

// Handle converts a ceph-csi handle to a Handle. The arguments are the driver that received the handle, and the cluster's ID in the cluster
// map.
func (f Foreign) Handle(driver storage.Driver, cluster storage.ClusterID) Handle {
	return Handle{
		Driver: driver, Cluster: cluster, Pool: f.Location, NameHash: f.key(driver),
		Incarnation: strings.ReplaceAll(f.UUID, "-", ""), Foreign: f,
	}
}
