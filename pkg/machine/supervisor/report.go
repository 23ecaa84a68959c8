package supervisor

import (
	"context"
	"fmt"
	"sort"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// cephReport is Ceph's status, with the conditions that bring-up waits for.
type cephReport struct{ commands.Status }

func (a *cephAccess) cephReport(ctx context.Context) (*cephReport, error) {
	c, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	status, err := commands.GetStatus(ctx, c)
	if err != nil {
		return nil, err
	}
	return &cephReport{status}, nil
}

func (r *cephReport) mdsActive() bool { return r.HasActiveMDS() }

func (r *cephReport) health() health.Level { return admin.Level(r.Status) }

// settled reports whether Ceph is healthy and all PGs are clean. Ceph warns about new PGs only after a minute.
func (r *cephReport) settled() bool {
	return r.health() == health.OK && r.MgrMap.Available && r.PGMap.All(pgstate.State.Clean)
}

// serving reports whether every placement group serves requests.
func (r *cephReport) serving() bool {
	return r.MgrMap.Available && r.PGMap.All(pgstate.State.Serving)
}

// summary returns Ceph's health checks as an error.
func (r *cephReport) summary() error {
	var texts []string
	for code, check := range r.Health.Checks {
		texts = append(texts, code+" ("+check.Summary.Message+")")
	}
	sort.Strings(texts)
	for _, p := range r.PGMap.ByState {
		texts = append(texts, fmt.Sprintf("%d placement groups %s", p.Count, p.State))
	}
	return fault.New(fault.Unavailable, "%s: %s", r.health(), strings.Join(texts, "; "))
}

func (a *cephAccess) osdDump(ctx context.Context) (commands.OSDMap, error) {
	c, err := a.connect(ctx)
	if err != nil {
		return commands.OSDMap{}, err
	}
	return commands.OSDDump(ctx, c)
}

type (
	osdMap   = commands.OSDMap
	osdEntry = commands.OSD
)
