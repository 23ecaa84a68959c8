package placement

import (
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// HostSpare describes how well a pool survives the failure of hosts. Each field is the minimum over the pool's PGs.
type HostSpare struct {
	// Data is the number of hosts that can fail while enough copies or shards remain to recover the data. Writes is the number that can
	// fail while min_size of them remain.
	Data, Writes int
	// Copies counts the copies or shards that are up, and Hosts counts the hosts that have them.
	Copies, Hosts int
}

// HostSpares returns the HostSpare of each pool, by pool ID. It uses the acting sets, so an OSD that is down or is still being backfilled
// does not count as a copy. machineOf is HostName, unless the machines differ from the CRUSH hosts.
func (c Cluster) HostSpares(machineOf func(osd int) string) (map[int64]HostSpare, error) {
	mapper, err := osdmap.NewMapper(c.OSDs, c.Crush)
	if err != nil {
		return nil, err
	}
	hostOf := make([]string, len(c.OSDs.OSDs))
	for osd := range hostOf {
		hostOf[osd] = machineOf(osd)
	}
	spares := map[int64]HostSpare{}
	for i := range c.OSDs.Pools {
		p := &c.OSDs.Pools[i]
		shards := c.OSDs.DataShards(p)
		for seed := range p.PGs {
			pg, err := mapper.Map(osdmap.PG{Pool: p.ID, Seed: seed})
			if err != nil {
				return nil, err
			}
			on, copies := map[string]int{}, 0
			for _, osd := range pg.Acting {
				if osd >= 0 && int(osd) < len(hostOf) {
					on[hostOf[osd]]++
					copies++
				}
			}
			counts := slices.Sorted(maps.Values(on))
			s := HostSpare{Data: hostsWithin(counts, copies-shards), Writes: hostsWithin(counts, copies-p.MinSize), Copies: copies, Hosts: len(on)}
			if o, seen := spares[p.ID]; seen {
				s = HostSpare{Data: min(s.Data, o.Data), Writes: min(s.Writes, o.Writes), Copies: min(s.Copies, o.Copies), Hosts: min(s.Hosts, o.Hosts)}
			}
			spares[p.ID] = s
		}
	}
	return spares, nil
}

// hostsWithin returns how many hosts can fail, in the worst case, without losing more than limit copies. counts lists the copies on each
// host in ascending order.
func hostsWithin(counts []int, limit int) (hosts int) {
	for _, n := range slices.Backward(counts) {
		if limit -= n; limit < 0 {
			break
		}
		hosts++
	}
	return hosts
}
