// Package survey reads a running cluster as a whole: its health, OSDs, pools and free space. Holdfast's own services use the
// snapshots of pkg/control/admin, which build on this package.
package survey

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
)

// Look holds one observation of a cluster's status, OSD map and OSD usage.
type Look struct {
	Status Status
	OSDs   OSDMap
	Pools  []ceph.PoolInfo
	Usage  map[int]Usage // by OSD; nil if the manager did not respond
}

// Status is the decoded part of the monitors' response to "status".
type Status struct {
	Health struct {
		Checks map[string]Check `json:"checks"`
	} `json:"health"`
	PGMap struct {
		ByState []struct {
			Name  string `json:"state_name"`
			Count int    `json:"count"`
		} `json:"pgs_by_state"`
		PGs   int   `json:"num_pgs"`
		Used  int64 `json:"bytes_used"`
		Avail int64 `json:"bytes_avail"`
		Total int64 `json:"bytes_total"`
	} `json:"pgmap"`
	FSMap struct {
		ByRank []struct {
			Status string `json:"status"`
		} `json:"by_rank"`
	} `json:"fsmap"`
	MgrMap struct {
		Available bool `json:"available"`
	} `json:"mgrmap"`
}

// Check is one of Ceph's health checks.
type Check struct {
	Severity string `json:"severity"`
	Muted    bool   `json:"muted"`
	Summary  struct {
		Message string `json:"message"`
		Count   int    `json:"count"` // of the affected daemons, pools, PGs or objects
	} `json:"summary"`
}

// Weight returns the severity that Holdfast assigns to a check. A check that an administrator has muted is reported, but does not affect
// the health. Ceph's checks about old key types are downgraded by one level, because older kernels need such keys. A warning becomes
// informational, and an error becomes a warning so that it does not hide other errors.
func (c Check) Weight(name string) health.Level {
	old := codes.OfCeph(name) == codes.KeysOld
	switch {
	case c.Muted, old && c.Severity == string(health.Warn):
		return health.Info
	case old:
		return health.Warn
	default:
		return health.Level(c.Severity)
	}
}

// Level returns the highest severity among Ceph's checks, as rated by Weight.
func (s *Status) Level() health.Level {
	level := health.OK
	for name, check := range s.Health.Checks {
		level = health.Worse(level, check.Weight(name))
	}
	return level
}

// OSDMap is the decoded part of the response to "osd dump".
type OSDMap struct {
	Epoch int   `json:"epoch"`
	OSDs  []OSD `json:"osds"`
	Pools []struct {
		ID      int64  `json:"pool"`
		Name    string `json:"pool_name"`
		Type    uint8  `json:"type"`
		Size    int    `json:"size"`
		MinSize int    `json:"min_size"`
		Profile string `json:"erasure_code_profile"`
	} `json:"pools"`
	Profiles map[string]map[string]string `json:"erasure_code_profiles"`
}

// OSD is one OSD of the map.
type OSD struct {
	ID     int    `json:"osd"`
	UUID   string `json:"uuid"`
	Up     int    `json:"up"`
	In     int    `json:"in"`
	UpFrom int    `json:"up_from"`
	// Address is the OSD's current or last address: IP:PORT/NONCE.
	Address string `json:"public_addr"`
}

// Usage describes how full an OSD is.
type Usage struct {
	ID   int   `json:"id"`
	KB   int64 `json:"kb"`
	Used int64 `json:"kb_used"`
	// Stored has the bytes of each pool. It is only read while some OSD IsDown.
	Stored map[int64]int64 `json:"-"`
	IsDown bool            `json:"-"`
}

// Of queries a running cluster and returns one observation of it.
func Of(ctx context.Context, c ceph.Cluster) (Look, error) {
	status, err := commands.GetStatus(ctx, c)
	if err != nil {
		return Look{}, err
	}
	osds, err := commands.OSDDump(ctx, c)
	if err != nil {
		return Look{}, err
	}
	pools, err := c.Pools(ctx)
	if err != nil {
		return Look{}, err
	}
	var usage map[int]Usage
	if status.MgrMap.Available {
		usage = UsageOf(ctx, c)
	}
	return LookOf(status, osds, pools, usage), nil
}

// LookOf copies Ceph's responses into the exported types of this package. It is for Holdfast's own packages.
func LookOf(status commands.Status, osds commands.OSDMap, pools []ceph.PoolInfo, usage map[int]Usage) Look {
	l := Look{Pools: pools, Usage: usage, OSDs: OSDMap{Epoch: osds.Epoch, Profiles: osds.Profiles}}
	l.Status.MgrMap.Available, l.Status.Health.Checks = status.MgrMap.Available, map[string]Check{}
	for name, check := range status.Health.Checks {
		l.Status.Health.Checks[name] = Check(check)
	}
	pgs := &l.Status.PGMap
	pgs.PGs, pgs.Used, pgs.Avail, pgs.Total = status.PGMap.PGs, status.PGMap.Used, status.PGMap.Avail, status.PGMap.Total
	for _, from := range status.PGMap.ByState {
		to := appendZero(&pgs.ByState)
		to.Name, to.Count = string(from.State), from.Count
	}
	for _, from := range status.FSMap.ByRank {
		appendZero(&l.Status.FSMap.ByRank).Status = from.Status
	}
	for _, o := range osds.OSDs {
		l.OSDs.OSDs = append(l.OSDs.OSDs, OSD{ID: o.ID, UUID: o.UUID, Up: o.Up, In: o.In, UpFrom: o.UpFrom, Address: o.Address})
	}
	for _, from := range osds.Pools {
		to := appendZero(&l.OSDs.Pools)
		to.ID, to.Name, to.Type, to.Size, to.MinSize, to.Profile = from.ID, from.Name, from.Type, from.Size, from.MinSize, from.Profile
	}
	return l
}

// appendZero appends a zero element to a slice. It is needed for element types that have no name.
func appendZero[T any](list *[]T) *T {
	*list = append(*list, *new(T))
	return &(*list)[len(*list)-1]
}

// UsageOf returns the usage of the OSDs, or nil if the manager does not respond.
func UsageOf(ctx context.Context, c ceph.Cluster) map[int]Usage {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	osds, err := commands.OSDDF(ctx, c)
	if err != nil {
		return nil
	}
	usage, hasDown := map[int]Usage{}, false
	for _, o := range osds {
		usage[o.ID] = Usage{ID: o.ID, KB: o.KB, Used: o.UsedKB, IsDown: o.Status == "down" || o.Status == "destroyed"}
		hasDown = hasDown || usage[o.ID].IsDown
	}
	if !hasDown {
		return usage
	}
	shares, _ := commands.PoolShares(ctx, c) // without them, Ceph's figures of the pools apply
	for _, share := range shares {
		if u, exists := usage[share.OSD]; exists {
			if u.Stored == nil {
				u.Stored = map[int64]int64{}
			}
			u.Stored[share.Pool], usage[share.OSD] = share.Stored, u
		}
	}
	return usage
}

// Figures returns the metrics of the observation. The caller can add its own checks.
func (l *Look) Figures() metrics.Cluster {
	pg := l.Status.PGMap
	c := metrics.Cluster{Health: l.Status.Level(), Total: pg.Total, Used: pg.Used, Avail: pg.Avail}
	for _, name := range slices.Sorted(maps.Keys(l.Status.Health.Checks)) {
		c.Checks = append(c.Checks, health.Check{
			Code: string(codes.OfCeph(name)), Severity: l.Status.Health.Checks[name].Weight(name), Ceph: name,
		})
	}
	for _, osd := range l.OSDs.OSDs {
		usage := l.Usage[osd.ID]
		c.OSDs = append(c.OSDs, metrics.OSD{ID: osd.ID, Up: osd.Up == 1, In: osd.In == 1, Used: usage.Used * 1024, Size: usage.KB * 1024})
	}
	for _, p := range l.Pools {
		c.Pools = append(c.Pools, metrics.Pool{Name: p.Name, Stored: int64(p.Stored), Available: int64(p.MaxAvail)})
	}
	return c
}
