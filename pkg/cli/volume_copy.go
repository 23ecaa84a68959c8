//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/poll"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
)

// volumeCopy creates a volume from a source. Ceph can need hours for the files of a CephFS volume, which is longer than one call lasts.
type volumeCopy struct {
	create func(context.Context) (csiclient.Volume, error)
	lookUp func(context.Context) ([]volumeapi.Record, error)
}

func newVolumeCopy(c *csiclient.Client, r csiclient.Request) volumeCopy {
	return volumeCopy{
		create: func(ctx context.Context) (csiclient.Volume, error) { return c.Create(ctx, r) },
		lookUp: func(ctx context.Context) ([]volumeapi.Record, error) {
			return c.Admin().Lookup(ctx, volumeapi.Query{Kind: "volume", Name: r.Name, Driver: r.Driver})
		},
	}
}

// await repeats the call for as long as Ceph reports that it is copying.
func (c volumeCopy) await(ctx context.Context, progress io.Writer) (v csiclient.Volume, err error) {
	started := time.Now()
	err = poll.Until(ctx, time.Second, func() (bool, error) {
		limited, cancel := context.WithTimeout(ctx, volumeTimeout)
		defer cancel()
		if v, err = c.create(limited); !errors.Is(err, fault.Unavailable) {
			return true, err
		}
		state := c.state(ctx)
		if state == "" {
			return true, err
		}
		fmt.Fprintf(progress, "%s (%s so far)\n", state, time.Since(started).Round(time.Second))
		return false, nil
	})
	return v, err
}

// state returns the progress of the copy, or "" if there is no sign of one.
func (c volumeCopy) state(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout/4)
	defer cancel()
	found, _ := c.lookUp(ctx) // the caller reports the error of its call
	if len(found) == 0 || found[0].Work == nil || !strings.HasPrefix(found[0].Work.What, volumeapi.BeingCopied) {
		return ""
	}
	return found[0].Work.What
}
