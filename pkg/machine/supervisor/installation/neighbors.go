package installation

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
)

// clusterList is a directory that records the ports of the clusters on this machine, because the ports of a stopped cluster look free.
// The list is only a hint: it may be deleted, and each start adds its cluster again.
type clusterList string

// MachineClusters lists the clusters of this machine.
const MachineClusters clusterList = "/var/lib/holdfast-clusters"

// reservation is an entry of the list: a symbolic link to a data directory, whose name starts with the first port of a block.
type reservation struct {
	link, dir string
	block     int
}

// isOf reports whether the reservation belongs to a data directory, under the given name or its real one.
func (r reservation) isOf(dir string) bool { return r.dir == dir || r.dir == pathid.Resolve(dir) }

// reservations reads the list. It does not access the data directories, whose disks may be absent or hang.
func (l clusterList) reservations() (list []reservation) {
	links, _ := os.ReadDir(string(l)) // the list does not exist before the first cluster
	for _, link := range links {
		r := reservation{link: filepath.Join(string(l), link.Name())}
		first, _, _ := strings.Cut(link.Name(), "-")
		r.block, _ = strconv.Atoi(first) // any other name reserves block 0, which is never chosen
		r.dir, _ = os.Readlink(r.link)
		list = append(list, r)
	}
	return list
}

// add replaces the recorded ports of a data directory, whose path must be absolute.
func (l clusterList) add(dir string, ports []int) error {
	if err := os.MkdirAll(string(l), 0o755); err != nil {
		return err
	}
	blocks := map[int]bool{}
	for _, port := range ports {
		blocks[port/PortBlock*PortBlock] = true
	}
	resolved := pathid.Resolve(dir)
	sum := sha256.Sum256([]byte(resolved))
	for block := range blocks {
		link := filepath.Join(string(l), fmt.Sprintf("%d-%x", block, sum[:8]))
		if err := os.Symlink(resolved, link); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	l.removeIf(func(r reservation) bool { return r.isOf(dir) && (r.dir != resolved || !blocks[r.block]) })
	return nil
}

// Remove releases the blocks of a data directory.
func (l clusterList) Remove(dir string) {
	l.removeIf(func(r reservation) bool { return r.isOf(dir) })
}

// removeMissing releases the blocks of the data directories that do not exist. Call it only when no other ports are left: a directory on
// a disk that is not mounted looks deleted, and a dead mount blocks the call.
func (l clusterList) removeMissing() {
	l.removeIf(func(r reservation) bool {
		_, err := os.Stat(r.dir)
		return errors.Is(err, fs.ErrNotExist)
	})
}

func (l clusterList) removeIf(matches func(reservation) bool) {
	for _, r := range l.reservations() {
		if matches(r) {
			_ = os.Remove(r.link) // a link that remains only makes new clusters choose other ports
		}
	}
}

// UsedBlocks returns the first ports of the blocks that data directories other than dir have reserved.
func (l clusterList) UsedBlocks(dir string) map[int]bool {
	used := map[int]bool{}
	for _, r := range l.reservations() {
		if !r.isOf(dir) {
			used[r.block] = true
		}
	}
	return used
}

// neighborAt returns a data directory other than dir that has reserved the block of one of the ports, or "".
func (l clusterList) neighborAt(dir string, ports ...int) string {
	for _, r := range l.reservations() {
		if !r.isOf(dir) && slices.ContainsFunc(ports, func(port int) bool { return port/PortBlock*PortBlock == r.block }) {
			return r.dir
		}
	}
	return ""
}

// HowToFree returns advice for the cluster in dir, one of whose ports is in use. The process may be a daemon of another cluster.
func (l clusterList) HowToFree(dir string, port int) string {
	if other := l.neighborAt(dir, port); other != "" {
		return fmt.Sprintf("if the process belongs to the cluster in %s, stop it with `holdfast down --data-dir %s`; otherwise stop the process",
			other, shell.Quote(other))
	}
	return "stop the process that uses the port"
}

// PortBaseNote returns what the user must know about the effect of --port-base on a machine whose ports start at first, or "".
func (l clusterList) PortBaseNote(s *State, first int, o Options) string {
	if o.PortBase == 0 {
		return ""
	}
	if first != o.PortBase {
		return fmt.Sprintf("--port-base %d has no effect: the ports of this cluster start at %d and cannot change", o.PortBase, first)
	}
	if other := l.neighborAt(o.DataDir, s.ports()...); other != "" {
		return fmt.Sprintf("the cluster in %s has reserved ports in the same range, so the two clusters may be unable to run at the same time",
			other)
	}
	return ""
}

// findPorts searches for a free range that no other cluster has recorded.
func (l clusterList) findPorts(dir, address string, size int) (int, error) {
	base, err := findPorts(dir, address, size, l.UsedBlocks(dir))
	if !errors.Is(err, fault.Exhausted) {
		return base, err
	}
	l.removeMissing()
	return findPorts(dir, address, size, l.UsedBlocks(dir))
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
		ports = append(ports, gateway.Settings(*s.S3).Port())
	}
	_, listen, _ := net.SplitHostPort(s.Listen)
	if port, err := strconv.Atoi(listen); err == nil {
		ports = append(ports, port)
	}
	return ports
}

// ListCluster adds this cluster to the machine's list. The cluster also runs without that, for example below a read-only /var/lib.
func (in *Installation) ListCluster() {
	if err := MachineClusters.add(in.Dir, in.State.ports()); err != nil {
		in.Tools.Log.Warn("cannot list the cluster; a new cluster may take its ports while it is stopped", logging.KeyError, err)
	}
}
