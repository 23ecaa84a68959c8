package volumeops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

const (
	// copyUnknownLimit is how long a command waits while it cannot read the state of a copy, as during a restart of the CSI services.
	copyUnknownLimit = 5 * time.Minute
	// progressInterval is the pause between two lines of progress.
	progressInterval = 3 * time.Second
)

// volumeCopy creates a volume from a source. The files of a CephFS volume can need hours, which is longer than one call lasts.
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

// await repeats the call whenever a copy has ended or was interrupted. It makes no call while the copy runs, because the call would
// recreate a volume that is deleted meanwhile.
func (c volumeCopy) await(ctx context.Context, progress func(string)) (v csiclient.Volume, err error) {
	started := time.Now()
	var lastSeen time.Time
	show := func(work volumeapi.Work) {
		if work.Copy != "" {
			lastSeen = time.Now()
		}
		progress(fmt.Sprintf("%s (%s so far)", cmp.Or(work.What, "the state of the copy is unknown"), time.Since(started).Round(time.Second)))
	}
	for {
		if v, err = c.createShowing(ctx, show); !errors.Is(err, fault.Unavailable) {
			return v, err
		}
		for isCopying := true; isCopying; {
			work, unread := c.work(ctx)
			switch isCopying = work.Copy != ""; {
			case isCopying:
			case errors.Is(unread, fault.NotFound) && !lastSeen.IsZero():
				return v, fault.New(fault.Aborted, "the volume was deleted during its copy")
			case time.Since(lastSeen) > copyUnknownLimit && (!isUnknown(unread) || time.Since(started) > copyUnknownLimit):
				return v, err
			}
			if isCopying || isUnknown(unread) {
				show(work)
			}
			if !wait.For(ctx, progressInterval) {
				return v, ctx.Err()
			}
		}
	}
}

func isUnknown(unread error) bool { return unread != nil && !errors.Is(unread, fault.NotFound) }

// createShowing makes one call, and shows the progress of its copy meanwhile.
func (c volumeCopy) createShowing(ctx context.Context, show func(volumeapi.Work)) (csiclient.Volume, error) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	watcher.Go(func() {
		for wait.For(ctx, progressInterval) {
			if work, _ := c.work(ctx); work.Copy != "" {
				show(work)
			}
		}
	})
	return c.create(ctx)
}

// work returns the operation in progress for the new volume, or fault.NotFound if the volume is gone or is being deleted.
func (c volumeCopy) work(ctx context.Context) (volumeapi.Work, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout/4)
	defer cancel()
	found, err := c.lookUp(ctx)
	if len(found) == 0 || found[0].State == "deleting" {
		return volumeapi.Work{}, cmp.Or(err, fault.NotFound)
	}
	return *cmp.Or(found[0].Work, &volumeapi.Work{}), nil
}
