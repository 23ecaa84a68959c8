// Package clustermap reads the map from cluster IDs to monitors, in the format of ceph-csi's config.json, and follows changes of the file.
// It also reads a service's own credentials, for calls that carry no secrets: DIR/<clusterID>/userID and userKey, the layout of a mounted
// Kubernetes Secret.
package clustermap

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/cephcsi"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// DefaultSubvolumeGroup is the subvolume group for CephFS volumes if the cluster map does not name one.
const DefaultSubvolumeGroup = "csi"

// Cluster is one entry of the map.
type Cluster struct {
	ID             storage.ClusterID
	Monitors       []string
	RadosNamespace string   // for RBD images; empty: the pool's default namespace
	SubvolumeGroup string   // for CephFS subvolumes; never empty
	Filesystems    []string // the file systems that have SubvolumeGroup; empty: it is created in any of them
	CephCSI        CephCSI
	WhenNamed      bool // the cluster is used only if the parameters name it, never by default
	// ReadLocations has the CRUSH locations of the nodes that read from the nearest copy, in the kernel's form: "host:n1|zone:a".
	ReadLocations map[string]string
	// Isolated means that the Ceph users can reach nothing outside of RadosNamespace and SubvolumeGroup. Notes and fences then have their
	// own namespaces too, and nothing that was stored without the namespace is read.
	Isolated bool
}

// Notes returns the nodes' notes for this entry.
func (c Cluster) Notes(conn ceph.Cluster) fence.Store[fence.Note] {
	return fence.Notes(conn, c.isolatedIn())
}

// Reports returns the nodes' reports for this entry.
func (c Cluster) Reports(conn ceph.Cluster) fence.Store[fence.Report] {
	return fence.Reports(conn, c.isolatedIn())
}

// Fences returns the fences for this entry.
func (c Cluster) Fences(conn ceph.Cluster) fence.Store[fence.Fence] {
	return fence.Fences(conn, c.isolatedIn())
}

func (c Cluster) isolatedIn() string {
	if c.Isolated {
		return c.RadosNamespace
	}
	return ""
}

// CephCSI holds ceph-csi's settings for the cluster, which are needed for the volumes that ceph-csi created.
type CephCSI struct {
	Aliases   []string // ceph-csi's clusterIDs, if they differ from Holdfast's
	Instance  string   // ceph-csi's --instanceid; never empty
	Namespace string   // namespace of the CephFS journal in the metadata pool; never empty
}

// Endpoint returns the cluster's ID and monitors.
func (c Cluster) Endpoint() ceph.Endpoint {
	return ceph.Endpoint{ID: c.ID, Monitors: c.Monitors}
}

// CephCSIName returns the cluster's name in ceph-csi's handles: its first alias, or else its ID.
func (c Cluster) CephCSIName() string {
	if len(c.CephCSI.Aliases) > 0 {
		return c.CephCSI.Aliases[0]
	}
	return string(c.ID)
}

// Site pairs a cluster map entry with a connection to that cluster.
type Site struct {
	Cluster ceph.Cluster
	Entry   Cluster
	Keys    kms.Keyring // the key management services available to this call
}

type entry struct {
	ClusterID     string            `json:"clusterID"`
	Monitors      []string          `json:"monitors"`
	WhenNamed     bool              `json:"whenNamed"`     // a Holdfast extension
	Isolated      bool              `json:"isolated"`      // a Holdfast extension
	ReadLocations map[string]string `json:"readLocations"` // a Holdfast extension
	RBD           struct {
		RadosNamespace string `json:"radosNamespace"`
	} `json:"rbd"`
	CephFS struct {
		SubvolumeGroup string   `json:"subvolumeGroup"`
		Filesystems    []string `json:"fsNames"` // a Holdfast extension
		RadosNamespace string   `json:"radosNamespace"`
	} `json:"cephFS"`
	CephCSI struct {
		ClusterIDs []string `json:"clusterIDs"`
		InstanceID string   `json:"instanceID"`
	} `json:"cephCSI"` // a Holdfast extension
	RadosNamespace string `json:"radosNamespace"` // the field's location in older config files

	line int // where the entry starts
}

// Parse reads a config.json. It ignores ceph-csi's fields that Holdfast does not use (netNamespaceFilePath, mirror daemons, read affinity).
func Parse(data []byte) ([]Cluster, error) {
	entries, err := decode(data)
	if err != nil {
		return nil, err
	}
	var clusters []Cluster
	seen := map[string]bool{}
	for i, e := range entries {
		switch {
		case !volumeid.ValidCluster(storage.ClusterID(e.ClusterID)):
			return nil, fault.New(fault.Invalid,
				"line %d: cluster map entry %d has the invalid clusterID %q: use 1 to 40 letters, digits, '-' or '_'", e.line, i+1, e.ClusterID)
		case seen[e.ClusterID]:
			return nil, fault.New(fault.Invalid, "line %d: cluster map entry %d: clusterID %q occurs twice", e.line, i+1, e.ClusterID)
		case len(e.Monitors) == 0:
			return nil, fault.New(fault.Invalid, `line %d: cluster map: cluster %q has no monitors: list them in the field "monitors"`,
				e.line, e.ClusterID)
		}
		seen[e.ClusterID] = true
		c := Cluster{
			ID: storage.ClusterID(e.ClusterID), Monitors: e.Monitors,
			RadosNamespace: e.RBD.RadosNamespace, SubvolumeGroup: e.CephFS.SubvolumeGroup, Filesystems: e.CephFS.Filesystems,
			WhenNamed: e.WhenNamed, ReadLocations: e.ReadLocations, Isolated: e.Isolated,
			CephCSI: CephCSI{
				Aliases:   e.CephCSI.ClusterIDs,
				Instance:  cmp.Or(e.CephCSI.InstanceID, cephcsi.DefaultInstance),
				Namespace: cmp.Or(e.CephFS.RadosNamespace, cephcsi.DefaultNamespace),
			},
		}
		if c.RadosNamespace == "" {
			c.RadosNamespace = e.RadosNamespace
		}
		if c.Isolated && c.RadosNamespace == "" {
			return nil, fault.New(fault.Invalid, `line %d: cluster map: cluster %q is "isolated", but has no rbd.radosNamespace`,
				e.line, e.ClusterID)
		}
		if c.SubvolumeGroup == "" {
			c.SubvolumeGroup = DefaultSubvolumeGroup
		}
		clusters = append(clusters, c)
	}
	return clusters, checkAliases(clusters, entries, seen)
}

// checkAliases returns an error if a ceph-csi alias is invalid or refers to more than one cluster.
func checkAliases(clusters []Cluster, entries []entry, seen map[string]bool) error {
	for i, c := range clusters {
		for _, alias := range c.CephCSI.Aliases {
			switch {
			case !volumeid.ValidAlias(alias):
				return fault.New(fault.Invalid,
					"line %d: cluster %q in the cluster map has the invalid ID %q in cephCSI.clusterIDs: use 1 to 64 letters, digits, '.', '-' or '_'",
					entries[i].line, c.ID, alias)
			case seen[alias]:
				return fault.New(fault.Invalid, "line %d: cluster map: cluster %q: cephCSI.clusterIDs has %q, which is already in use in the map",
					entries[i].line, c.ID, alias)
			}
			seen[alias] = true
		}
	}
	return nil
}

// Map is a cluster map that is loaded from a file and reloaded when the file changes.
type Map struct {
	// Broken is an optional callback that runs when the file becomes unreadable. The last good map stays in use until the file is repaired
	// or the process exits.
	Broken func(error)

	path           string
	credentialsDir string

	mu       sync.Mutex
	modified time.Time
	size     int64
	clusters map[storage.ClusterID]Cluster
	err      error
}

// Open reads the map at path. credentialsDir may be empty.
func Open(path, credentialsDir string) (*Map, error) {
	m := &Map{path: path, credentialsDir: credentialsDir}
	if _, err := m.current(); err != nil {
		return nil, err
	}
	return m, nil
}

// current returns the clusters that the file currently lists. If the file has become unreadable, it returns the last good map, so that
// calls do not fail while the file is being edited.
func (m *Map) current() (map[storage.ClusterID]Cluster, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	info, err := os.Stat(m.path) // follows the symlinks that Kubernetes swaps
	if err == nil && m.clusters != nil && info.ModTime().Equal(m.modified) && info.Size() == m.size {
		m.err = nil
		return m.clusters, nil
	}
	clusters, err := load(m.path)
	if err != nil {
		if m.clusters != nil {
			if m.err == nil && m.Broken != nil {
				m.Broken(err)
			}
			m.err = err
			return m.clusters, nil
		}
		return nil, err
	}
	m.clusters, m.err = clusters, nil
	if info != nil {
		m.modified, m.size = info.ModTime(), info.Size()
	}
	return clusters, nil
}

func load(path string) (map[storage.ClusterID]Cluster, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read cluster map: %w", err)
	}
	list, err := Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	clusters := make(map[storage.ClusterID]Cluster, len(list))
	for _, c := range list {
		clusters[c.ID] = c
	}
	return clusters, nil
}

// Err returns the error of the last attempt to read the file, or nil.
func (m *Map) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.err
}

// Cluster returns the entry for id, which may be a ceph-csi alias. For an unknown id, it returns a fault.Invalid error that lists the known
// IDs.
func (m *Map) Cluster(id storage.ClusterID) (Cluster, error) {
	clusters, err := m.current()
	if err != nil {
		return Cluster{}, err
	}
	if c, ok := clusters[id]; ok {
		return c, nil
	}
	for _, c := range clusters {
		if slices.Contains(c.CephCSI.Aliases, string(id)) {
			return c, nil
		}
	}
	return Cluster{}, fault.New(fault.Invalid, "clusterID %q is not in the cluster map; known clusters: %s. With only one cluster, a "+
		"StorageClass needs no clusterID", id, names(clusters))
}

// Clusters returns all entries, sorted by id.
func (m *Map) Clusters() ([]Cluster, error) {
	clusters, err := m.current()
	if err != nil {
		return nil, err
	}
	list := make([]Cluster, 0, len(clusters))
	for _, c := range clusters {
		list = append(list, c)
	}
	sort.Slice(list, func(i, j int) bool { return list[i].ID < list[j].ID })
	return list, nil
}

func names(clusters map[storage.ClusterID]Cluster) string {
	if len(clusters) == 0 {
		return "no clusters"
	}
	var ids []string
	for id := range clusters {
		ids = append(ids, string(id))
	}
	sort.Strings(ids)
	return strings.Join(ids, ", ")
}

// Credentials returns the service's own credentials for a cluster. If there are none, it returns a fault.Denied error that names the
// searched directory. The files are DIR/<clusterID>/userID and userKey, or DIR/<clusterID>.userID and <clusterID>.userKey. The second form
// allows one Kubernetes Secret for all clusters, because a Secret's keys cannot contain a slash.
func (m *Map) Credentials(id storage.ClusterID) (ceph.Credentials, error) {
	if m.credentialsDir == "" {
		return ceph.Credentials{}, fault.New(fault.Denied,
			"the request contains no secrets, and the service was started without --credentials-dir")
	}
	prefix := filepath.Join(m.credentialsDir, string(id))
	separator := "/"
	user, err := userfile.ReadText(prefix + separator + "userID")
	if errors.Is(err, fs.ErrNotExist) {
		separator = "."
		user, err = userfile.ReadText(prefix + separator + "userID")
	}
	if err == nil {
		var key []byte
		if key, err = userfile.ReadText(prefix + separator + "userKey"); err == nil {
			return ceph.Credentials{
				User: strings.TrimSpace(string(user)),
				Key:  storage.NewSecret(strings.TrimSpace(string(key))),
			}, nil
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return ceph.Credentials{}, fault.New(fault.Denied,
			"the request contains no secrets, and %s contains no userID and userKey for cluster %s", m.credentialsDir, id)
	}
	return ceph.Credentials{}, fmt.Errorf("read credentials of cluster %s: %w", id, err)
}

// SecretsFor resolves a call's secrets for one cluster: `<clusterID>.userKey` overrides `userKey`, and likewise for every other key. This
// allows one Kubernetes Secret to hold the keys of several clusters, which matters because a volume's reference to its Secret cannot be
// changed.
func SecretsFor(id storage.ClusterID, secrets map[string]string) map[string]string {
	own := maps.Clone(secrets)
	for name, value := range secrets {
		if short, ok := strings.CutPrefix(name, string(id)+"."); ok {
			own[short] = value
		}
	}
	return own
}

// CredentialsOf reads credentials from the secret keys that ceph-csi uses: userID and userKey, and for CephFS also adminID and adminKey.
func CredentialsOf(secrets map[string]string) (ceph.Credentials, error) {
	for _, names := range [][2]string{{"userID", "userKey"}, {"adminID", "adminKey"}} {
		if secrets[names[0]] != "" && secrets[names[1]] != "" {
			return ceph.Credentials{User: secrets[names[0]], Key: storage.NewSecret(secrets[names[1]])}, nil
		}
	}
	return ceph.Credentials{}, fault.New(fault.Denied, "the secret contains neither userID and userKey nor adminID and adminKey")
}
