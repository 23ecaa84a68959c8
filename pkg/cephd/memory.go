package cephd

import (
	"fmt"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// MemoryLimitVariable is the environment variable with the container's memory limit in bytes. If the container has no limit, Kubernetes
// sets it to the node's allocatable memory.
const MemoryLimitVariable = "HOLDFAST_MEMORY_LIMIT"

const (
	defaultCache       = 4 * storage.GiB   // Ceph's default of osd_memory_target and of mds_cache_memory_limit
	minOSDMemoryTarget = 896 * storage.MiB // Ceph ignores a smaller value
)

// MemoryArguments returns the arguments that keep a daemon's caches below the limit in MemoryLimitVariable. The arguments only lower Ceph's
// default, so a value in the central configuration takes precedence. An MDS's cache gets only half of the limit, because the MDS uses much
// more memory than its cache size.
func MemoryArguments(kind daemon.Kind, limit string) []string {
	bytes, err := strconv.ParseUint(limit, 10, 63)
	if err != nil || bytes == 0 {
		return nil
	}
	switch size := storage.Bytes(bytes); {
	case kind == daemon.OSD && size/5*4 < defaultCache:
		return []string{fmt.Sprintf("--default-osd-memory-target=%d", max(size/5*4, minOSDMemoryTarget))}
	case kind == daemon.MDS && size/2 < defaultCache:
		return []string{fmt.Sprintf("--default-mds-cache-memory-limit=%d", size/2)}
	}
	return nil
}
