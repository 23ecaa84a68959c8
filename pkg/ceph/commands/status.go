package commands

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// Status is the response to "status".
type Status struct {
	Health struct {
		Checks map[string]Check `json:"checks"`
	} `json:"health"`
	// Quorum has the IDs of the monitors in the quorum.
	Quorum []string  `json:"quorum_names"`
	PGMap  PGSummary `json:"pgmap"`
	FSMap  struct {
		ByRank []Rank `json:"by_rank"`
	} `json:"fsmap"`
	MgrMap struct {
		Available bool     `json:"available"`
		Modules   []string `json:"modules"` // the enabled modules, without those that are always on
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

// PGSummary is the manager's last report to the monitors. It is outdated while no manager is active.
type PGSummary struct {
	ByState []PGCount `json:"pgs_by_state"`
	PGs     int       `json:"num_pgs"`
	Used    int64     `json:"bytes_used"`
	Avail   int64     `json:"bytes_avail"`
	Total   int64     `json:"bytes_total"`
	// These fields are the recovery rates, per second.
	RecoveringObjects float64 `json:"recovering_objects_per_sec"`
	RecoveringBytes   float64 `json:"recovering_bytes_per_sec"`
	// These fields count copies of objects.
	Misplaced int64 `json:"misplaced_objects"`
	Degraded  int64 `json:"degraded_objects"`
}

// IsRecovering reports whether data is being copied.
func (s PGSummary) IsRecovering() bool { return s.RecoveringObjects+s.RecoveringBytes > 0 }

// PGCount is the number of PGs in one state.
type PGCount struct {
	State pgstate.State `json:"state_name"`
	Count int           `json:"count"`
}

// Rank is a metadata server that holds or follows a rank of a file system.
type Rank struct {
	Status string `json:"status"` // such as "up:active"
}

// GetStatus returns the summary that `ceph status` prints.
func GetStatus(ctx context.Context, c Conn) (Status, error) {
	return monJSON[Status](ctx, c, "status", nil)
}

// Count returns the number of PGs whose state satisfies a predicate, such as pgstate.State.Clean.
func (s PGSummary) Count(is func(pgstate.State) bool) (n int) {
	for _, p := range s.ByState {
		if is(p.State) {
			n += p.Count
		}
	}
	return n
}

// IsEmpty reports whether the report has no PGs. That is true of a cluster without pools, but also of a new manager's first report.
func (s PGSummary) IsEmpty() bool { return len(s.ByState) == 0 }

// All reports whether the state of every PG satisfies the predicate. An empty report proves nothing, so the result is then false.
func (s PGSummary) All(is func(pgstate.State) bool) bool {
	return !s.IsEmpty() && !slices.ContainsFunc(s.ByState, func(p PGCount) bool { return !is(p.State) })
}

// CurrentPGs returns the active manager's report. known is false while no manager is active, or the new one has not reported the PGs.
func CurrentPGs(ctx context.Context, c Conn) (pgs PGSummary, known bool, err error) {
	status, err := GetStatus(ctx, c)
	if err != nil || !status.MgrMap.Available {
		return pgs, false, err
	}
	if !status.PGMap.IsEmpty() {
		return status.PGMap, true, nil
	}
	m, err := OSDDump(ctx, c)
	return pgs, err == nil && len(m.Pools) == 0, err
}

// HasActiveMDS reports whether some file system has an active metadata server.
func (s Status) HasActiveMDS() bool { return slices.Contains(s.FSMap.ByRank, Rank{"up:active"}) }

// HasSilentMDS reports whether the server of some rank sends no beacons, and no standby has replaced it. Ceph has no health check for that.
func (s Status) HasSilentMDS() bool {
	return slices.ContainsFunc(s.FSMap.ByRank, func(r Rank) bool {
		return strings.HasSuffix(r.Status, "(laggy or crashed)") && !strings.HasPrefix(r.Status, "up:standby-replay")
	})
}

// RanksServe reports whether all ranks of all file systems are stable, meaning that none is starting, recovering or stopping.
func (s Status) RanksServe() bool {
	return !slices.ContainsFunc(s.FSMap.ByRank, func(r Rank) bool { return r.Status != "up:active" && r.Status != "up:standby-replay" })
}

// PG is one placement group in the responses to "pg ls" and "pg ls-by-pool".
type PG struct {
	ID     string        `json:"pgid"`
	State  pgstate.State `json:"state"`
	Acting []int         `json:"acting"`
	// Reported is the epoch of the OSD map at the PG's last report. Some releases quote it.
	Reported json.Number `json:"reported_epoch"`
	Sum      struct {
		Bytes     int64 `json:"num_bytes"`
		Objects   int64 `json:"num_objects"`
		Misplaced int64 `json:"num_objects_misplaced"`
		Degraded  int64 `json:"num_objects_degraded"`
		Reads     int64 `json:"num_read"`
		Writes    int64 `json:"num_write"`
	} `json:"stat_sum"`
}

// PoolPGs returns the PGs of a pool that the manager knows.
func PoolPGs(ctx context.Context, c Conn, pool string) ([]PG, error) {
	return listPGs(ctx, c, "pg ls-by-pool", args{"poolstr": pool})
}

// LaggyPGs returns the PGs whose read lease has expired.
func LaggyPGs(ctx context.Context, c Conn) ([]PG, error) {
	return listPGs(ctx, c, "pg ls", args{"states": []string{"laggy"}})
}

func listPGs(ctx context.Context, c Conn, prefix string, a args) ([]PG, error) {
	list, err := mgrJSON[struct {
		PGs []PG `json:"pg_stats"`
	}](ctx, c, prefix, a)
	return list.PGs, err
}

// RepeerPG makes a PG peer again. Ceph refuses that while only one OSD is up.
func RepeerPG(ctx context.Context, c Conn, id string) error {
	return mon(ctx, c, "pg repeer", args{"pgid": id})
}

// Load is the manager's summary of the last few seconds. The rate is per second, and Total is 0 until an OSD has reported.
type Load struct {
	States []struct {
		Name pgstate.State `json:"name"`
	} `json:"num_pg_by_state"`
	RecoveryRate int64 `json:"recovering_objects_per_sec"`
	Used         int64 `json:"total_used_raw_bytes"`
	Total        int64 `json:"total_bytes"`
}

// GetLoad queries the manager.
func GetLoad(ctx context.Context, c Conn) (Load, error) {
	stat, err := mgrJSON[struct {
		Summary Load `json:"pg_summary"`
	}](ctx, c, "pg stat", nil)
	return stat.Summary, err
}

// RecoveryRate returns the number of objects that the cluster recovers per second, according to the manager.
func RecoveryRate(ctx context.Context, c Conn) (int64, error) {
	load, err := GetLoad(ctx, c)
	return load.RecoveryRate, err
}

// HealthDetail returns the details of one health check, or nothing if it is not raised.
func HealthDetail(ctx context.Context, c Conn, check string) (messages []string, err error) {
	health, err := monJSON[struct {
		Checks map[string]struct {
			Detail []struct {
				Message string `json:"message"`
			} `json:"detail"`
		} `json:"checks"`
	}](ctx, c, "health", args{"detail": "detail"})
	for _, d := range health.Checks[check].Detail {
		messages = append(messages, d.Message)
	}
	return messages, err
}
