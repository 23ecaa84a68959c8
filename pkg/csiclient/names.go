package csiclient

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/plural"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// CheckNameFree returns fault.Exists if a volume or snapshot has the name, because CSI would return that object as if it were new. kind is
// "volume" or "snapshot". An empty driver means both drivers.
func (c *Client) CheckNameFree(ctx context.Context, kind string, driver storage.Driver, name string) error {
	existing, err := c.Admin().Ready(ctx, kind, driver, name)
	if existing == nil {
		return err
	}
	all, _ := c.Admin().Records(ctx) // the list only improves the message
	return errNameTaken(*existing, all.Records)
}

func errNameTaken(existing volumeapi.Record, all []volumeapi.Record) error {
	what := "created " + plural.Ago(existing.Created, time.Now())
	if origin := existing.Origin; existing.Kind == "snapshot" && origin != nil {
		if i := slices.IndexFunc(all, func(r volumeapi.Record) bool { return r.ID == origin.ID }); i >= 0 {
			what = fmt.Sprintf("of volume %q, %s", all[i].Name, what)
		}
	}
	for n := 2; ; n++ {
		free := fmt.Sprint(existing.Name, "-", n)
		if !slices.ContainsFunc(all, func(r volumeapi.Record) bool { return r.Kind == existing.Kind && r.Name == free }) {
			return fault.New(fault.Exists, "%s %q already exists (%s): choose another name, such as %q", existing.Kind, existing.Name, what, free)
		}
	}
}
