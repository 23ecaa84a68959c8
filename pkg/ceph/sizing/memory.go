// Package sizing chooses the settings of Ceph's daemons on a machine without Kubernetes, from its memory and its OSDs.
//
// Invariant: a daemon gets these settings as its defaults, and never through ceph.conf, so `ceph config set` overrides them. They are
// computed at each start of a daemon, and are not stored. The package must not import a service.
package sizing

import (
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

const (
	// DefaultCache is Ceph's default of osd_memory_target and of mds_cache_memory_limit.
	DefaultCache = 4 * storage.GiB
	// MinOSDMemory is the smallest osd_memory_target. Ceph ignores a smaller value.
	MinOSDMemory = 896 * storage.MiB

	smallMDSCache = 128 * storage.MiB
	// otherDaemons is the part of a limit that is left for a monitor and a manager.
	otherDaemons = 512 * storage.MiB
)

// CacheOption returns the option that limits the memory of an OSD or an MDS, or "" for another kind.
func CacheOption(kind config.Kind) string {
	return map[config.Kind]string{config.OSD: "osd_memory_target", config.MDS: "mds_cache_memory_limit"}[kind]
}

// CacheWithin returns the value of CacheOption for a daemon that may use a given amount of memory. It never exceeds Ceph's default. An MDS
// gets only half, because it uses much more memory than its cache size.
func CacheWithin(kind config.Kind, memory storage.Bytes) storage.Bytes {
	if kind == config.OSD {
		return min(max(memory/5*4, MinOSDMemory), DefaultCache)
	}
	return min(memory/2, DefaultCache)
}

// Memory is the memory of a machine, and the number of OSDs that share it.
type Memory struct {
	Total storage.Bytes // 0 if it is unknown
	Limit storage.Bytes // the user's limit for all of Ceph's daemons, or 0
	OSDs  int
}

// isLimited reports whether the user's limit applies. It does not after memory was removed from the machine.
func (m Memory) isLimited() bool { return m.Limit > 0 && m.Limit <= m.Total }

// forOSDs returns the memory of all OSDs together. Without a limit, about a third of the machine's is left for applications.
func (m Memory) forOSDs() storage.Bytes {
	if m.isLimited() {
		return (m.Limit - otherDaemons) / 5 * 4
	}
	return m.Total / 2
}

func (m Memory) perOSD() storage.Bytes { return m.forOSDs() / storage.Bytes(max(m.OSDs, 1)) }

// MaxOSDs returns how many OSDs can have caches that Ceph tunes.
func (m Memory) MaxOSDs() int { return int(m.forOSDs() / MinOSDMemory) }

// IsLow reports whether the daemons must keep small fixed caches.
func (m Memory) IsLow() bool { return m.OSDs > m.MaxOSDs() }

// Cache returns the value of CacheOption. The MDS may use a quarter of what all OSDs get.
func (m Memory) Cache(kind config.Kind) storage.Bytes {
	switch {
	case kind == config.OSD:
		return CacheWithin(kind, m.perOSD())
	case m.IsLow():
		return smallMDSCache
	}
	return max(CacheWithin(kind, m.forOSDs()/4), smallMDSCache)
}

// Shortage explains IsLow.
func (m Memory) Shortage() string {
	source := fmt.Sprintf("half of the machine's %s", m.Total)
	if m.isLimited() {
		source = fmt.Sprintf("the limit of %s", m.Limit)
	}
	return fmt.Sprintf("%s gives each OSD %s, and Ceph needs %s to tune its caches", source, m.perOSD()/storage.MiB*storage.MiB, MinOSDMemory)
}
