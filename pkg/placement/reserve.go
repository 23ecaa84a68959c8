package placement

import (
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// RawCapacity returns how much data fits on OSDs of these sizes if each copy is on another OSD. It ignores hosts, imbalance and the full
// ratio. A few large OSDs cannot be filled beside small ones, because each stores only one copy.
func RawCapacity(sizes []storage.Bytes, copies int) storage.Bytes {
	if copies < 1 || len(sizes) < copies {
		return 0
	}
	sorted, rest := slices.Sorted(slices.Values(sizes)), storage.Bytes(0)
	for _, size := range sorted {
		rest += size
	}
	capacity := rest / storage.Bytes(copies)
	for large := 1; large < copies; large++ {
		rest -= sorted[len(sorted)-large]
		capacity = min(capacity, rest/storage.Bytes(copies-large))
	}
	return capacity
}

// Ceph stops the clients some seconds after an OSD has passed the full ratio, and the OSD must be able to store what arrives meanwhile.
// Otherwise it aborts, and may not start again.
const (
	// DefaultFullRatio is Ceph's, which leaves the reserve in all but small clusters.
	DefaultFullRatio = 0.95
	minFullRatio     = 0.6
	// The reserve is a quarter of the capacity, within these limits. One copy on two processors overshoots by about 400 MiB.
	minReserve, maxReserve = 800 * storage.MiB, 2 * storage.GiB
)

// FullRatioFor returns the full ratio for a cluster of a RawCapacity, in whole percent.
func FullRatioFor(capacity storage.Bytes) float64 {
	reserve := min(max(capacity/4, minReserve), maxReserve)
	ratio := math.Floor(100-100*float64(reserve)/float64(capacity)) / 100
	return min(max(ratio, minFullRatio), DefaultFullRatio)
}
