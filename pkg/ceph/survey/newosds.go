package survey

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// NewOSDsKey is the key in the monitors' store that lists, as JSON, the OSDs that wait for their first weight. It exists only on
// machines, and only until cluster version 6, whose plans name the OSDs.
const NewOSDsKey = "holdfast/osds-new"

// NewOSDs returns the OSDs that wait for their first weight, and are up and in. It returns none if the caller may not read NewOSDsKey.
func NewOSDs(ctx context.Context, c ceph.Cluster, p placement.Cluster) ([]placement.NewOSD, error) {
	weightless := p.Weightless()
	if len(weightless) == 0 {
		return nil, nil
	}
	var listed []placement.NewOSD
	data, err := c.Mon(ctx, map[string]any{"prefix": "config-key get", "key": NewOSDsKey}, nil)
	if err == nil {
		err = json.Unmarshal(data, &listed)
	}
	if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Denied) {
		return nil, fmt.Errorf("list the new OSDs: %w", err)
	}
	hosts := map[crush.ItemID]string{}
	for _, osd := range weightless {
		hosts[osd.ID] = osd.Host
	}
	return slices.DeleteFunc(listed, func(osd placement.NewOSD) bool { return osd.Weight == 0 || hosts[osd.ID] != osd.Host }), nil
}

// WithSizes gives OSDs the weights for their sizes. It returns fault.Unavailable if the manager does not know one yet.
func WithSizes(ctx context.Context, c ceph.Cluster, osds []placement.NewOSD) ([]placement.NewOSD, error) {
	if len(osds) == 0 {
		return nil, nil
	}
	sizes, err := commands.OSDDF(ctx, c)
	if err != nil {
		return nil, err
	}
	for at, osd := range osds {
		i := slices.IndexFunc(sizes, func(u commands.OSDUsage) bool { return u.ID == int(osd.ID) && u.KB > 0 })
		if i < 0 {
			return nil, fault.New(fault.Unavailable, "osd.%d has not reported its size yet", osd.ID)
		}
		osds[at].Weight = crush.WeightOf(storage.Bytes(sizes[i].KB) * storage.KiB)
	}
	return osds, nil
}
