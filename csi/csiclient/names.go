package csiclient

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// CheckNameFree returns fault.Exists if a volume or snapshot has the name, because CSI would return that object as if it were new. kind is
// "volume" or "snapshot". An empty driver means both drivers.
func (c *Client) CheckNameFree(ctx context.Context, kind string, driver storage.Driver, name string) error {
	existing, err := c.Admin().Ready(ctx, kind, driver, name)
	if existing == nil {
		return err
	}
	return errNameTaken(*existing, func(other string) bool {
		found, _ := c.Admin().Lookup(ctx, volumeapi.Query{Kind: kind, Name: other}) // the result only improves the message
		return len(found) > 0
	})
}

func errNameTaken(existing volumeapi.Record, isTaken func(name string) bool) error {
	what := "created " + plural.Ago(existing.Created, time.Now())
	if origin := existing.Origin; existing.Kind == "snapshot" && origin != nil && origin.Name != "" {
		what = fmt.Sprintf("of volume %q, %s", origin.Name, what)
	}
	for n := 2; ; n++ {
		if free := fmt.Sprint(existing.Name, "-", n); !isTaken(free) {
			return fault.New(fault.Exists, "%s %q already exists (%s): choose another name, such as %q", existing.Kind, existing.Name, what, free)
		}
	}
}
