package installation

import (
	"hash/fnv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
)

// The search for free ports stays below the kernel's ephemeral ports (32768 and up), where an outgoing connection could occupy a port
// before the cluster restarts, and below Kubernetes' NodePorts (30000 and up).
const (
	portsFrom = 10000
	portsTo   = 29900
	PortBlock = 100
	maxPort   = 65535
)

// BlockSize returns how many ports a cluster reserves: two for each monitor, mgr and MDS, the ports of the OSDs, and a similar number of
// spare ports. The total is rounded up to whole blocks.
func BlockSize(mons, osds int) int {
	need := 2*mons + 1 + 2*(preflight.PortsPerOSD*osds+8)
	return (need + PortBlock - 1) / PortBlock * PortBlock
}

// ChoosePorts returns the first port of a free range. A base above 0 is the user's choice, and is only checked.
func ChoosePorts(dir, address string, base, size int) (int, error) {
	if base > 0 {
		if base+size-1 > maxPort {
			return 0, fault.New(fault.Invalid, "--port-base %d leaves fewer than the %d ports that this cluster needs", base, size)
		}
		if err := checkPorts(address, base, base+size-1); err != nil {
			return 0, err
		}
		return base, nil
	}
	return MachineClusters.findPorts(dir, address, size)
}

// findPorts searches for a free range outside of the used blocks. The search starts at a hash of the directory, so that two clusters
// created at the same time do not collide.
func findPorts(dir, address string, size int, used map[int]bool) (int, error) {
	if err := listen.CheckPort(address, 0); err != nil {
		return 0, err
	}
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(dir))
	windows := (portsTo - portsFrom) / PortBlock
	first := int(hash.Sum32() % uint32(windows))
	for i := range windows {
		at := portsFrom + (first+i)%windows*PortBlock
		if at+size <= portsTo && IsFreeRange(address, at, size, used) {
			return at, nil
		}
	}
	return 0, fault.New(fault.Exhausted, "cannot find %d consecutive free ports on %s between %d and %d: choose a range with --port-base",
		size, address, portsFrom, portsTo)
}

// IsFreeRange reports whether a range of ports is outside of the used blocks, and no process listens on it.
func IsFreeRange(address string, base, size int, used map[int]bool) bool {
	for block := base / PortBlock * PortBlock; block < base+size; block += PortBlock {
		if used[block] {
			return false
		}
	}
	return checkPorts(address, base, base+size-1) == nil
}

// checkPorts returns an error for the first port from low to high that is in use, and names the process.
func checkPorts(address string, low, high int) error {
	for port := low; port <= high; port++ {
		if err := listen.CheckPort(address, port); err != nil {
			return err
		}
	}
	return nil
}
