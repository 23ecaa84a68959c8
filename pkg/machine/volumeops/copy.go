package volumeops

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

const (
	// copyPendingLimit is how long a command waits for Ceph to start a copy.
	copyPendingLimit = 30 * time.Minute
	// copyUnknownLimit is how long a command waits while it cannot read the state of a copy, as during a failover of the manager.
	copyUnknownLimit = 5 * time.Minute
)

// volumeCopy creates a volume from a source. Ceph can need hours for the files of a CephFS volume, which is longer than one call lasts.
type volumeCopy struct {
	create func(context.Context) (csiclient.Volume, error)
	lookUp func(context.Context) ([]volumeapi.Record, error)
}

// Clone returns when the volume of a CloneRequest is ready. An interrupted call can be repeated.
func Clone(ctx context.Context, c *csiclient.Client, r csiclient.Request, progress func(string)) (csiclient.Volume, error) {
	return volumeCopy{
		create: func(ctx context.Context) (csiclient.Volume, error) { return c.Create(ctx, r) },
		lookUp: func(ctx context.Context) ([]volumeapi.Record, error) {
			return c.Admin().Lookup(ctx, volumeapi.Query{Kind: "volume", Name: r.Name, Driver: r.Driver})
		},
	}.await(ctx, progress)
}

// await repeats the call for as long as Ceph reports that it is copying.
func (c volumeCopy) await(ctx context.Context, progress func(string)) (v csiclient.Volume, err error) {
	started := time.Now()
	var lastSeen time.Time
	err = wait.Until(ctx, time.Second, func() (bool, error) {
		limited, cancel := context.WithTimeout(ctx, Timeout)
		defer cancel()
		if v, err = c.create(limited); !errors.Is(err, fault.Unavailable) {
			return true, err
		}
		work, unread := c.work(ctx)
		switch {
		case work.Copy == storage.CopyPending && time.Since(started) > copyPendingLimit:
			return true, fault.New(fault.Unavailable, "Ceph has not started the copy in %s; it runs four copies at a time. "+
				"Check `holdfast status`, and run this command again to keep waiting", copyPendingLimit)
		case work.Copy != "":
			lastSeen = time.Now()
		case time.Since(lastSeen) > copyUnknownLimit && (unread == nil || time.Since(started) > copyUnknownLimit):
			return true, err
		default:
			work.What = "the state of the copy is unknown"
		}
		progress(fmt.Sprintf("%s (%s so far)", work.What, time.Since(started).Round(time.Second)))
		return false, nil
	})
	return v, err
}

// work returns the operation in progress for the new volume, or the zero value.
func (c volumeCopy) work(ctx context.Context) (volumeapi.Work, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout/4)
	defer cancel()
	found, err := c.lookUp(ctx)
	if len(found) == 0 || found[0].Work == nil {
		return volumeapi.Work{}, err
	}
	return *found[0].Work, nil
}
