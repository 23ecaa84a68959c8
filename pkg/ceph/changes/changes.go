// Package changes describes what was written to a volume between two snapshots. A description may name too much, but never too little.
// The package does no I/O: snapdiff gets the changes from Ceph.
package changes

import (
	"context"
	"time"
)

// Set is what was written since a snapshot.
type Set struct {
	// Since identifies the earlier snapshot.
	Since string `json:"since"`
	// Root is the inode number of a CephFS volume's root, and 0 for an RBD volume.
	Root uint64 `json:"root,omitempty"`
	// Ranges are the inode numbers of a CephFS volume's files, or the bytes of an RBD volume's block device after decryption.
	Ranges Ranges `json:"ranges,omitempty"`
}

// Source returns the changes of one volume. Its error explains to a user why they are unknown.
type Source func(context.Context) (Set, error)

// UnscheduledAge is how long the snapshot of the last backup is kept if the next backup may never come.
const UnscheduledAge = 31 * 24 * time.Hour

// The reasons for which the snapshot of the last backup is not available.
const (
	NotKept    = "the snapshot of the last backup was not kept"
	Deleted    = "the snapshot of the last backup was deleted"
	RolledBack = "the volume was rolled back"
	PoolFull   = "the snapshot of the last backup was deleted when the pool was full"
	RuleGone   = "the snapshot of the last backup was deleted with the rule"
	OverQuota  = "the snapshot of the last backup was deleted, because a new one exceeded the namespace's quota"
	TooOld     = "the snapshot of the last backup was deleted after 31 days"
)
