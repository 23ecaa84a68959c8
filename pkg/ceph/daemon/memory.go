package daemon

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
)

// MemoryLimitVariable is the environment variable with the container's memory limit in bytes. If the container has no limit, Kubernetes
// sets it to the node's allocatable memory.
const MemoryLimitVariable = "HOLDFAST_MEMORY_LIMIT"

// MemoryArguments returns the arguments that keep a daemon's caches below the limit in MemoryLimitVariable. The arguments only lower Ceph's
// default, so a value in the central configuration takes precedence.
func MemoryArguments(kind config.Kind, limit string) []string {
	bytes, err := strconv.ParseUint(limit, 10, 63)
	if err != nil || bytes == 0 {
		return nil
	}
	option, size := sizing.CacheOption(kind), sizing.CacheWithin(kind, storage.Bytes(bytes))
	if option == "" || size == sizing.DefaultCache {
		return nil
	}
	return []string{fmt.Sprintf("--default-%s=%d", strings.ReplaceAll(option, "_", "-"), size)}
}
