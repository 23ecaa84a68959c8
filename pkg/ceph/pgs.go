package ceph

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// PGs summarizes the state of the cluster's PGs.
type PGs struct {
	// Restless describes how many PGs are moving data, waiting to move data, or inactive, such as "3 active+remapped+backfill_wait". It is
	// empty if there are none. It excludes PGs that need a repair, and PGs that lack copies because Ceph has no OSD to put them on.
	Restless  string
	Misplaced int64
	Degraded  int64
	// Lacking holds the fraction of all object copies that are missing.
	Lacking float64
	// Busy is true if a PG is peering, copying data or unknown. Unlike Restless, it excludes PGs that have too few copies to be active.
	Busy bool
	// Partial is true while a new manager waits for the first reports of the OSDs. The counts then omit the PGs of those OSDs.
	Partial bool
}

// LookAtPGs queries the manager for the PGs' states. The manager learns of a new map with a short delay.
func LookAtPGs(ctx context.Context, c interface {
	Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error)
}) (PGs, error) {
	data, err := c.Mgr(ctx, map[string]any{"prefix": "pg stat"}, nil)
	if err != nil {
		return PGs{}, err
	}
	var stat struct {
		Ready   *bool `json:"pg_ready"`
		Summary struct {
			ByState []struct {
				Name string `json:"name"`
				Num  int    `json:"num"`
			} `json:"num_pg_by_state"`
			Misplaced int64   `json:"misplaced_objects"`
			Degraded  int64   `json:"degraded_objects"`
			Lacking   float64 `json:"degraded_ratio"`
		} `json:"pg_summary"`
	}
	if err := json.Unmarshal(data, &stat); err != nil || len(stat.Summary.ByState) == 0 {
		return PGs{}, fault.New(fault.Unavailable, "parse the PG states in %.200q: %w", data, err)
	}
	var restless []string
	busy := false
	for _, s := range stat.Summary.ByState {
		busy = busy || s.Num > 0 && !pgstate.State(s.Name).Idle()
		if s.Num > 0 && !pgstate.State(s.Name).Settled() {
			restless = append(restless, fmt.Sprintf("%d %s", s.Num, s.Name))
		}
	}
	slices.Sort(restless)
	return PGs{
		Restless: strings.Join(restless, ", "), Misplaced: stat.Summary.Misplaced, Degraded: stat.Summary.Degraded, Lacking: stat.Summary.Lacking,
		Busy: busy, Partial: stat.Ready != nil && !*stat.Ready,
	}, nil
}

// Settled reports whether no PG is moving data.
func (p PGs) Settled() bool { return p.Restless == "" }
