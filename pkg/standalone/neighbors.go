package standalone

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/obs"
)

// clusterList is a directory with a symbolic link to the data directory of each cluster on this machine. A new cluster avoids their ports,
// which look free while a cluster is stopped. The list is only a hint: it may be deleted, and each start adds its cluster again.
type clusterList string

const machineClusters clusterList = "/var/lib/holdfast-clusters"

func (l clusterList) link(dir string) string {
	sum := sha256.Sum256([]byte(dir))
	return filepath.Join(string(l), hex.EncodeToString(sum[:8]))
}

// add records a data directory, whose path must be absolute.
func (l clusterList) add(dir string) error {
	if err := os.MkdirAll(string(l), 0o755); err != nil {
		return err
	}
	if err := os.Symlink(dir, l.link(dir)); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// remove forgets a data directory. If that fails, usedBlocks removes the link later.
func (l clusterList) remove(dir string) { _ = os.Remove(l.link(dir)) }

// usedBlocks returns the first ports of the blocks in which the listed clusters have ports. It removes the links to deleted directories.
func (l clusterList) usedBlocks() map[int]bool {
	used := map[int]bool{}
	links, _ := os.ReadDir(string(l)) // the list does not exist before the first cluster
	for _, link := range links {
		path := filepath.Join(string(l), link.Name())
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(path)
		}
		if state, err := loadState(path); err == nil {
			for _, port := range state.ports() {
				used[port/portBlock*portBlock] = true
			}
		}
	}
	return used
}

// ports lists the ports that the cluster listens on, or may give to its daemons.
func (s *State) ports() (ports []int) {
	for port := max(s.PortLow, 1); port <= min(s.PortHigh, maxPort); port++ {
		ports = append(ports, port)
	}
	for _, m := range s.Mons {
		ports = append(ports, m.V2, m.V1)
	}
	for _, c := range s.Coordinators {
		ports = append(ports, c.Port)
	}
	if s.S3 != nil {
		ports = append(ports, s.S3.port())
	}
	_, listen, _ := net.SplitHostPort(s.Listen)
	if port, err := strconv.Atoi(listen); err == nil {
		ports = append(ports, port)
	}
	return ports
}

// listCluster adds this cluster to the machine's list. The cluster also runs without that, for example below a read-only /var/lib.
func (s *Supervisor) listCluster() {
	if err := machineClusters.add(s.dir); err != nil {
		s.tools.Log.Warn("cannot list the cluster; a new cluster may take its ports while it is stopped", obs.KeyError, err)
	}
}
