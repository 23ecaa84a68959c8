package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

//holdfast:checks one-machine members kubernetes

const (
	// scrubRecheck is the pause between two reads of a PG's errors.
	scrubRecheck = 10 * time.Minute
	// scrubRetry is the pause between two repairs of a PG, and between two deep scrubs. Both read the whole PG.
	scrubRetry = 24 * time.Hour
	// repairNotice is how long a repair is reported. It exceeds the longest delay of a notification.
	repairNotice = 2 * time.Hour
	// scrubBatch is the most PGs that one run examines.
	scrubBatch = 4
)

// ScrubRepair repairs the damage that scrubs have found, if it is proven which copies are bad. Ceph's osd_scrub_auto_repair does not
// require that, and may then overwrite the good copy. Checks may be called during Run.
type ScrubRepair struct {
	pgs map[string]scrubHistory

	mu      sync.Mutex
	notices map[int]repairedOSD
}

type scrubHistory struct{ read, scrubbed, repaired time.Time }

type repairedOSD struct {
	at     time.Time
	copies int
	disk   string
}

// Run starts the repairs that are due, and returns their PGs.
func (r *ScrubRepair) Run(ctx context.Context, c commands.Conn, s Snapshot) (repaired []string, failed error) {
	reader, canRead := c.(commands.ScrubReader)
	if !canRead || s.Status.PGMap.Count(pgstate.State.AwaitsRepair) == 0 {
		return nil, nil
	}
	pgs, err := commands.InconsistentPGs(ctx, c)
	if err != nil {
		return nil, err
	}
	if r.pgs == nil {
		r.pgs = map[string]scrubHistory{}
	}
	maps.DeleteFunc(r.pgs, func(_ string, h scrubHistory) bool { return time.Since(h.read) > scrubRetry })
	pgs = slices.DeleteFunc(pgs, func(pg commands.PG) bool {
		return !pg.State.AwaitsRepair() || time.Since(r.pgs[pg.ID].read) < scrubRecheck || time.Since(r.pgs[pg.ID].repaired) < scrubRetry
	})
	slices.SortStableFunc(pgs, func(a, b commands.PG) int { return r.pgs[a.ID].read.Compare(r.pgs[b.ID].read) })
	for _, pg := range pgs[:min(len(pgs), scrubBatch)] {
		isStarted, err := r.examine(ctx, c, reader, pg.ID, poolOfPG(s.OSDMap, pg.ID))
		failed = errors.Join(failed, err)
		if isStarted {
			repaired = append(repaired, pg.ID)
		}
	}
	return repaired, failed
}

func poolOfPG(m commands.OSDMap, pg string) commands.Pool {
	for _, pool := range m.Pools {
		if strings.HasPrefix(pg, strconv.FormatInt(pool.ID, 10)+".") {
			return pool
		}
	}
	return commands.Pool{}
}

func (r *ScrubRepair) examine(
	ctx context.Context, c commands.Conn, reader commands.ScrubReader, pg string, pool commands.Pool,
) (isStarted bool, _ error) {
	history := r.pgs[pg]
	history.read = time.Now()
	defer func() { r.pgs[pg] = history }()
	result, err := commands.ReadScrubResult(ctx, reader, pg)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, err
	}
	// Peering discards the results, and a shallow scrub may replace those of a deep one.
	if len(result.Objects) == 0 && time.Since(history.scrubbed) >= scrubRetry {
		history.scrubbed = time.Now()
		return false, commands.DeepScrubPG(ctx, c, pg)
	}
	bad := provenBadCopies(result, pool)
	if len(bad) == 0 {
		return false, nil
	}
	devices, err := commands.AllOSDDevices(ctx, c)
	if err == nil {
		err = commands.RepairPG(ctx, c, pg)
	}
	if err != nil {
		return false, err
	}
	history.repaired = time.Now()
	r.record(bad, devices)
	return true, nil
}

// provenBadCopies counts the bad copies on each OSD. It returns none unless they are proven for every object, because a repair covers the
// whole PG.
func provenBadCopies(result commands.ScrubResult, pool commands.Pool) map[int]int {
	if result.Snapsets > 0 || pool.Size == 0 {
		return nil
	}
	bad := map[int]int{}
	for _, object := range result.Objects {
		if !isProven(object, pool) {
			return nil
		}
		for _, shard := range object.Shards {
			if len(shard.Errors) > 0 {
				bad[shard.OSD]++
			}
		}
	}
	return bad
}

// isProven reports whether each bad copy has failed a read or its own checksum, and enough other copies agree. BlueStore reports a wrong
// checksum as a read error.
func isProven(object commands.InconsistentObject, pool commands.Pool) bool {
	hasOnly := func(list []string, allowed ...string) bool {
		return !slices.ContainsFunc(list, func(name string) bool { return !slices.Contains(allowed, name) })
	}
	var good []commands.Shard
	for _, shard := range object.Shards {
		if !hasOnly(shard.Errors, "read_error", "data_digest_mismatch_info", "omap_digest_mismatch_info", "ec_hash_error") {
			return false
		}
		if len(shard.Errors) == 0 {
			good = append(good, shard)
		}
	}
	if len(good) == 0 || len(good) == len(object.Shards) {
		return false
	}
	if pool.Type == crush.Erasure { // erasure-coded shards differ from each other, and min_size is at least the number of data shards
		return len(object.Errors) == 0 && len(good) >= pool.MinSize
	}
	return hasOnly(object.Errors, "data_digest_mismatch", "omap_digest_mismatch") && !slices.ContainsFunc(good, func(s commands.Shard) bool {
		return s.DataDigest == "" || s.DataDigest != good[0].DataDigest || s.OmapDigest != good[0].OmapDigest || s.Size != good[0].Size
	})
}

func (r *ScrubRepair) record(bad map[int]int, devices []commands.OSDDevices) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.notices == nil {
		r.notices = map[int]repairedOSD{}
	}
	maps.DeleteFunc(r.notices, func(_ int, n repairedOSD) bool { return time.Since(n.at) > repairNotice })
	for id, copies := range bad {
		disk := "an unknown disk"
		if i := slices.IndexFunc(devices, func(d commands.OSDDevices) bool { return d.ID == id }); i >= 0 {
			disk = "disk " + cmp.Or(devices[i].DeviceIDs, devices[i].Devices, devices[i].DataPath, "unknown") + " of " + devices[i].Host
		}
		r.notices[id] = repairedOSD{time.Now(), r.notices[id].copies + copies, disk}
	}
}

// Checks reports the disks whose copies were recently repaired.
func (r *ScrubRepair) Checks() (list []health.Check) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(r.notices)) {
		if n := r.notices[id]; time.Since(n.at) <= repairNotice {
			list = append(list, health.Check{
				Code: string(codes.DataRepaired), Severity: health.Warn, SelfClearing: true, Subjects: []string{fmt.Sprint("osd.", id)},
				Message: fmt.Sprintf("osd.%d on %s had %s, and a repair from the other OSDs was started", id, n.disk,
					plural.Count(n.copies, "damaged object")),
				Action: "check that disk, and replace it if this happens again; the warning clears after two hours",
			})
		}
	}
	return list
}
