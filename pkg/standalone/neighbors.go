package standalone

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

// clusterList is a directory that records the ports of the clusters on this machine, because the ports of a stopped cluster look free.
// Each block of ports has a symbolic link, named by the block's first port, to the data directory. The list is only a hint: it may be
// deleted, and each start adds its cluster again.
type clusterList string

const machineClusters clusterList = "/var/lib/holdfast-clusters"

func (l clusterList) link(block int) string { return filepath.Join(string(l), strconv.Itoa(block)) }

// owners returns the data directory of each recorded block. It does not access the directories, whose disks may be absent or hang.
func (l clusterList) owners() map[int]string {
	owners := map[int]string{}
	links, _ := os.ReadDir(string(l)) // the list does not exist before the first cluster
	for _, link := range links {
		if block, err := strconv.Atoi(link.Name()); err == nil {
			owners[block], _ = os.Readlink(l.link(block)) // a block without an owner is still used
		}
	}
	return owners
}

// add records the ports of a data directory, whose path must be absolute. A block that another cluster has recorded stays with that cluster.
func (l clusterList) add(dir string, ports []int) error {
	if err := os.MkdirAll(string(l), 0o755); err != nil {
		return err
	}
	blocks := map[int]bool{}
	for _, port := range ports {
		blocks[port/portBlock*portBlock] = true
	}
	l.removeIf(func(block int, owner string) bool { return owner == dir && !blocks[block] })
	for block := range blocks {
		if err := os.Symlink(dir, l.link(block)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// remove releases the blocks of a data directory.
func (l clusterList) remove(dir string) {
	l.removeIf(func(_ int, owner string) bool { return owner == dir })
}

// removeMissing releases the blocks of the data directories that do not exist. A directory on a disk that is not mounted looks the same
// as a deleted one, so call it only when no other ports are left.
func (l clusterList) removeMissing() {
	l.removeIf(func(_ int, owner string) bool {
		_, err := os.Stat(owner)
		return errors.Is(err, fs.ErrNotExist)
	})
}

func (l clusterList) removeIf(matches func(block int, owner string) bool) {
	for block, owner := range l.owners() {
		if matches(block, owner) {
			_ = os.Remove(l.link(block)) // a link that remains only makes new clusters choose other ports
		}
	}
}

// usedBlocks returns the first ports of the blocks that belong to other data directories than dir.
func (l clusterList) usedBlocks(dir string) map[int]bool {
	used := map[int]bool{}
	for block, owner := range l.owners() {
		used[block] = owner != dir
	}
	return used
}

// findPorts searches for a free range that no other cluster has recorded.
func (l clusterList) findPorts(dir, address string, size int) (int, error) {
	base, err := findPorts(dir, address, size, l.usedBlocks(dir))
	if !errors.Is(err, fault.Exhausted) {
		return base, err
	}
	l.removeMissing()
	return findPorts(dir, address, size, l.usedBlocks(dir))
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
	if err := machineClusters.add(s.dir, s.state.ports()); err != nil {
		s.tools.Log.Warn("cannot list the cluster; a new cluster may take its ports while it is stopped", obs.KeyError, err)
	}
}
