package mounts

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks members

// PageCache reports the volumes from which this machine may read old data.
//
// ceph-fuse cannot turn the kernel's page cache off for a file that another client is changing, so it has that cache only if the user has
// mounted the volume with --page-cache.
type PageCache struct {
	notes atomic.Pointer[[]health.Check]
}

// Notes returns the result of the last Update.
func (p *PageCache) Notes() []health.Check {
	if notes := p.notes.Load(); notes != nil {
		return *notes
	}
	return nil
}

// Update checks all volumes of a machine.
func (p *PageCache) Update(ctx context.Context, m Machine) {
	notes := m.CacheNotes(ctx, "")
	p.notes.Store(&notes)
}

// Machine is the member on which the volumes are mounted.
type Machine struct {
	Name, Dir string
	Connect   Connector
}

// CacheNotes returns a note for each volume from which the machine may read old data, and one if the check is incomplete. An ID selects
// one volume.
func (m Machine) CacheNotes(ctx context.Context, id string) []health.Check {
	return m.notesOf(cachedVolumes(ctx, m.Dir, id))
}

func cacheNote(message string) health.Check {
	return health.Check{
		Code: string(codes.VolumeCached), Severity: health.Info, Action: "holdfast explain " + string(codes.VolumeCached),
		Message: message,
	}
}

// notesOf takes the result of cachedVolumes.
func (m Machine) notesOf(volumes []csiclient.Volume, incomplete error) (notes []health.Check) {
	for _, v := range volumes {
		if others := v.OtherMachines(m.Name); len(others) > 0 {
			notes = append(notes, cacheNote(fmt.Sprintf(
				"volume %q: with --page-cache, programs on %s may read old data from a file that is being changed on %s",
				v.Name, m.Name, strings.Join(others, ", "))))
		}
	}
	if incomplete != nil {
		notes = append(notes, cacheNote("it is unknown whether programs may read old data from volumes of ceph-fuse: "+incomplete.Error()))
	}
	return notes
}
