package verdict

import "github.com/holdfast-storage/holdfast/csi/volumeapi"

// OrphanCounts is the result of the CSI services' last search for orphans.
type OrphanCounts struct {
	All      int
	Lost     int // the volumes and snapshots whose data is missing
	resolved int // LostResolved of the last summary
}

// Update takes the summary of a search, or the error of its request. Only a later search clears a loss; a restart of the services does not.
func (c *OrphanCounts) Update(summary volumeapi.Summary, err error, timedOut bool) {
	if err == nil || !timedOut {
		c.All = summary.Total()
	}
	if err == nil { // a partial search clears only the losses that it has found resolved
		c.Lost, c.resolved = c.Lost-max(0, summary.LostResolved-c.resolved), summary.LostResolved
	}
	if err == nil && summary.LostKnown || summary.Lost > c.Lost {
		c.Lost = summary.Lost
	}
}
