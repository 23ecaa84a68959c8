package preflight

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// memory has the totals of /proc/meminfo.
type memory struct{ total, swap storage.Bytes }

// judgeSharedMemory is judgeMemory for a machine without Kubernetes, whose OSDs fit their caches to the memory.
func judgeSharedMemory(m sizing.Memory) Finding {
	if m.Total == 0 || m.OSDs == 0 {
		return judgeMemory(memory{total: m.Total}, 0)
	}
	if m.IsLow() {
		advice := "OSDs then work with small caches, which is slower. Add memory, or give Ceph more of it with `holdfast up --memory SIZE`"
		return Finding{"memory", Warning, fmt.Sprintf("with OSDs on %d disks, %s", m.OSDs, m.Shortage()), advice}
	}
	available := m.Total.String()
	if m.Limit > 0 {
		available += fmt.Sprintf(", limited to %s", m.Limit)
	}
	return Finding{"memory", OK, fmt.Sprintf("%s; OSDs on %d disks get %s each", available, m.OSDs, m.Cache(config.OSD)), ""}
}

// judgeMemory evaluates the memory of a Kubernetes node. The disks parameter is the number of disks that have an OSD or could get one.
func judgeMemory(m memory, disks int) Finding {
	const check = "memory"
	each := placement.DefaultPolicy().OSDMemory
	need := storage.Bytes(disks) * each
	switch {
	case m.total == 0:
		return Finding{check, Unknown, "/proc/meminfo does not show the total memory", ""}
	case disks == 0:
		return Finding{check, OK, m.total.String(), ""}
	case need > m.total:
		return Finding{check, Warning, fmt.Sprintf("%s; OSDs on %d disks need %s", m.total, disks, need),
			fmt.Sprintf("add memory, use at most %d disks, or lower osd_memory_target, which is %s", m.total/each, each)}
	}
	return Finding{check, OK, fmt.Sprintf("%s; OSDs on %d disks need %s", m.total, disks, need), ""}
}

func judgeSwap(m memory, kubernetes bool) Finding {
	const check = "swap"
	if m.swap == 0 {
		return Finding{check, OK, "none", ""}
	}
	reason := "swapping slows OSDs down, and kubelet does not start with swap unless it is configured for it"
	if kubernetes {
		reason = "swapping slows OSDs down"
	}
	return Finding{check, Warning, m.swap.String(), "run `swapoff -a`, and remove the swap entry from /etc/fstab: " + reason}
}

// aioPerOSD is how many asynchronous requests an OSD reserves: 1024 (bdev_aio_max_queue_depth) for its data and as many for its database,
// as /proc/sys/fs/aio-nr shows.
const aioPerOSD = 2048

// readNumber reads a file that holds one number.
func readNumber(root, name string) (int, error) {
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// judgeAIO evaluates the kernel's limit on asynchronous I/O requests. It counts only blank disks, because running OSDs
// already have their reservation.
func judgeAIO(used, limit, blank int) Finding {
	const check = "aio"
	space := max(limit-used, 0) / aioPerOSD
	found := fmt.Sprintf("fs.aio-max-nr is %d: enough for %d more OSDs", limit, space)
	if space >= max(blank, 1) {
		return Finding{check, OK, found, ""}
	}
	verdict := Warning
	if space == 0 {
		verdict = Blocker
	}
	return Finding{check, verdict, found, "echo fs.aio-max-nr=1048576 > /etc/sysctl.d/90-ceph.conf && sysctl --system"}
}
