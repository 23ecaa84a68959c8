package volumeops

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// mirrorOf returns the zero value unless the volume is the primary of a mirror, which may be stopped.
func (o Volumes) mirrorOf(ctx context.Context, driver storage.Driver, volume string) statusapi.Mirror {
	if o.Supervisor == nil {
		return statusapi.Mirror{}
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	all, _ := mirrorapi.Status.Call(ctx, o.Supervisor, jsonrpc.None{}) // a client's machine has no mirrors
	for _, m := range slices.Concat(all.Mirrors, all.Stopped) {
		if m.Volume == volume && m.Type == TypeOf(driver) && m.Role == statusapi.MirrorPrimary {
			return m
		}
	}
	return statusapi.Mirror{}
}

func sendsAllAgain(m statusapi.Mirror) string {
	return "the mirror to " + m.Peer + " must then send the whole volume again, and the peer needs space for it twice"
}

// SnapshotDeletionWarnings warns of the snapshot from which a mirror sends the changes.
func (o Volumes) SnapshotDeletionWarnings(ctx context.Context, s Snapshot) []string {
	if m := o.mirrorOf(ctx, s.Driver, s.Volume); m.Snapshot == s.Name {
		return []string{sendsAllAgain(m)}
	}
	return nil
}
