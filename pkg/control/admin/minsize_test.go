package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestSingleCopyWritesAreNeededOnlyWhereTheyHelp(t *testing.T) {
	const replicated, peered = `"type": 1, "min_size": 2`, "undersized+degraded+peered"
	for _, c := range []struct {
		pool, state string
		want        bool
	}{
		{replicated, peered, true},
		{replicated, "active+undersized+degraded", false},
		{replicated, "down", false},
		{replicated, "stale+" + peered, false},
		{`"type": 1, "min_size": 1`, peered, false},
		{`"type": 3, "min_size": 3`, peered, false},
	} {
		m := newMonitors(map[string]string{"osd dump": `{"epoch": 1, "pools": [{"pool": 1, "pool_name": "a", "size": 3, ` + c.pool + `}]}`})
		if got, err := FindBlockedPGs(t.Context(), pgList{m, []string{c.state}}); err != nil || (len(got) > 0) != c.want {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

// pgList is a cluster whose manager lists PGs with these states, numbered from 1.0.
type pgList struct {
	*monitors

	states []string
}

func (c pgList) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	var pgs []string
	for i, state := range c.states {
		pgs = append(pgs, fmt.Sprintf(`{"pgid": "1.%d", "state": %q}`, i, state))
	}
	return []byte(`{"pg_ready": true, "pg_stats": [` + strings.Join(pgs, ",") + `]}`), nil
}

func TestBlockedPGsServeOnlyWhenTheManagerReportsThemActive(t *testing.T) {
	const peered, active = "undersized+degraded+peered", "active+undersized+degraded"
	blocked := BlockedPGs{"a": {"1.0"}}
	for name, c := range map[string]struct {
		states []string
		want   error
	}{
		"active":                       {[]string{active, active}, nil},
		"another PG has no copy left":  {[]string{active, "down"}, nil},
		"an outdated report":           {[]string{peered, active}, fault.Busy},
		"peering":                      {[]string{"peering", active}, fault.Busy},
		"another PG was reported late": {[]string{active, peered}, fault.Busy},
		"the last OSD has died too":    {[]string{"stale+" + active, active}, fault.Busy},
		"a new manager":                {nil, fault.Busy},
	} {
		if err := blocked.CheckServing(t.Context(), pgList{states: c.states}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestMinSizeIsRestoredOnlyOnACurrentReport(t *testing.T) {
	const clean = `{"num_pgs": 1, "pgs_by_state": [{"state_name": "active+clean", "count": 1}]}`
	for name, c := range map[string]struct {
		up       int
		pgs      string
		restored bool
	}{
		"all copies are back":              {1, clean, true},
		"a new manager":                    {1, `{"num_pgs": 0}`, false},
		"a report from before the failure": {0, clean, false},
	} {
		m := newMonitors(map[string]string{
			"osd dump": fmt.Sprintf(`{"epoch": 1, "osds": [{"osd": 0, "in": 1, "up": %d, "up_from": 1}], "pools": [{"pool": 1, "pool_name": "a", `+
				`"type": 1, "size": 2, "min_size": 1}]}`, c.up),
			"status": `{"fsid": "f", "health": {"status": "HEALTH_OK"}, "mgrmap": {"available": true}, "pgmap": ` + c.pgs + `}`,
		})
		m.store[minSizesKey] = `{"1": 2}`
		waits, err := RestoreMinSizes(t.Context(), m)
		if err != nil || (waits == "") != c.restored || (len(m.sent) > 0) != c.restored {
			t.Errorf("%s: got %q, %v, and the commands %q", name, waits, err, m.sent)
		}
	}
}
