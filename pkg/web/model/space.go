package model

import (
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// Space divides the raw capacity of the OSDs into four parts that add up to it.
type Space struct {
	Stored    storage.Bytes // the users' data, without its copies
	Available storage.Bytes // how much more data the main pool can store
	Copies    storage.Bytes // redundancy for Stored and Available, plus the OSDs' own metadata
	Unusable  storage.Bytes // the reserve that Ceph never fills, and space that uneven OSDs cannot use
	// Promised holds the sum of the volumes' sizes. It is not one of the parts: volumes take space only as they are written.
	Promised storage.Bytes
}

// MainPool returns the user data pool that stores the most data. Pools share the OSDs, so their free space cannot be added up.
func (o *Overview) MainPool() (main Pool, exists bool) {
	for _, p := range o.Pools {
		if !p.Internal() && (!exists || p.Stored > main.Stored) {
			main, exists = p, true
		}
	}
	return main, exists
}

// Internal reports whether a pool has only metadata of Ceph or Holdfast.
func (p Pool) Internal() bool { return placement.HasOnlyMetadata(p.Name, p.Uses...) }

// Space divides the raw capacity into its parts. Without a pool, all free space counts as available.
func (o *Overview) Space() (s Space) {
	for _, v := range o.Storage.Volumes {
		s.Promised += v.Size
	}
	for _, p := range o.Pools {
		s.Stored += p.Stored
	}
	used := min(o.RawUsed, o.Raw)
	s.Stored = min(s.Stored, used) // Ceph updates the figures of pools and OSDs at different times
	free, overhead := o.Raw-used, 1.0
	s.Available = free
	if main, exists := o.MainPool(); exists {
		overhead = float64(max(main.Size, main.Data, 1)) / float64(max(main.Data, 1))
		s.Available = min(main.Available, storage.Bytes(float64(free)/overhead))
	}
	s.Unusable = max(0, free-storage.Bytes(float64(s.Available)*overhead))
	s.Copies = o.Raw - s.Stored - s.Available - s.Unusable
	return s
}
