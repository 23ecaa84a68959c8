package admin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

const silentRank = "up:active(laggy or crashed)"

func TestRankFailoverFreesOneFollowerForEachRank(t *testing.T) {
	const (
		first  = `"1": {"name": "a", "rank": 0, "state": "up:active"}, "2": {"name": "b", "rank": 0, "state": "up:standby-replay"}`
		silent = `, "3": {"name": "c", "rank": 1, "state": "up:active", "laggy_since": "2027-01-03T09:00:00.000000+0000"}`
	)
	for name, test := range map[string]struct {
		mdsmap string
		want   []string
	}{
		"a silent server":        {`"info": {` + first + silent + `}`, []string{"b"}},
		"a failed rank":          {`"failed": [1], "info": {` + first + `}`, []string{"b"}},
		"a damaged rank":         {`"damaged": [1], "info": {` + first + `}`, nil},
		"a rank that recovers":   {`"info": {` + first + `, "3": {"name": "c", "rank": 1, "state": "up:replay"}}`, nil},
		"a stopped file system":  {`"flags": 1, "failed": [1], "info": {` + first + `}`, nil},
		"its own follower lives": {`"info": {` + first + silent + `, "4": {"name": "d", "rank": 1, "state": "up:standby-replay"}}`, nil},
	} {
		c := newMonitors(map[string]string{"fs dump": `{"filesystems": [{"mdsmap": {"max_mds": 2, "in": [0, 1], ` + test.mdsmap + `}}]}`})
		c.refuse = func(line string) error { // as Ceph 18.2.5 does while a server is behind on trimming
			if !strings.HasSuffix(line, " true") {
				return fault.Denied
			}
			return nil
		}
		s, failover := Snapshot{At: time.Now()}, RankFailover{}
		s.Status.FSMap.ByRank = []commands.Rank{{Status: silentRank}}
		got, err := failover.Run(t.Context(), c, s)
		_, again := failover.Run(t.Context(), c, s)
		if err != nil || again != nil || !slices.Equal(got, test.want) || len(c.sent) != len(test.want) {
			t.Errorf("%s: failed %v, sent %q: %v, %v", name, got, c.sent, err, again)
		}
	}
}

func TestVerdictWithoutWorkingRank(t *testing.T) {
	for name, test := range map[string]struct {
		rank, check string
		want        health.Key
	}{
		"both ranks work":       {"up:active", "", health.WritesWork},
		"one is silent":         {silentRank, "", health.WritesRBDOnly},
		"and a third is wanted": {silentRank, "MDS_UP_LESS_THAN_MAX", health.WritesRBDOnly},
		"one is read-only":      {"up:active", "MDS_READ_ONLY", health.WritesRBDOnly},
	} {
		s := Snapshot{At: time.Now()}
		s.Status.MgrMap.Available, s.Status.FSMap.ByRank = true, []commands.Rank{{Status: "up:active"}, {Status: test.rank}}
		if test.check != "" {
			s.Status.Health.Checks = map[string]commands.Check{test.check: {Severity: "HEALTH_WARN"}}
		}
		r := Evidence{Snapshot: s, Probe: health.ProbeWritten}.Report()
		isReported := slices.ContainsFunc(r.Checks, func(c health.Check) bool { return c.Code == string(codes.MDSDown) })
		if got := r.Verdict.Findings[1].Key; got != test.want || isReported == (got == health.WritesWork) {
			t.Errorf("%s: the verdict is %s with the checks %v", name, got, r.Checks)
		}
	}
}
