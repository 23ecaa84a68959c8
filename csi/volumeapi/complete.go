package volumeapi

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Incomplete returns the error for a list that has these problems, or nil if there are none.
func Incomplete(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fault.New(fault.Unavailable, "the list could not be read completely: %s", strings.Join(problems, "; "))
}

// AllRecords returns every record, or an error if any cluster or record could not be read.
func (c *Client) AllRecords(ctx context.Context) ([]Record, error) {
	return c.allRecords(ctx, PathRecords)
}

// CheckedRecords is like AllRecords, and also returns the Condition of each ready snapshot. With a volume's ID, it may leave out all but
// that volume and its snapshots.
func (c *Client) CheckedRecords(ctx context.Context, volume string) ([]Record, error) {
	return c.allRecords(ctx, PathRecords+"?condition=true&of="+url.QueryEscape(volume))
}

func (c *Client) allRecords(ctx context.Context, path string) ([]Record, error) {
	all, err := c.rpc.Call[Inventory](ctx, http.MethodGet, path, nil)
	if err == nil {
		err = Incomplete(all.Problems)
	}
	if err != nil {
		return nil, err
	}
	return all.Records, nil
}
