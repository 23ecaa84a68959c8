package installation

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

// CephReport is Ceph's status, with the conditions that bring-up waits for.
type CephReport struct{ commands.Status }

// CephReport reads Ceph's status.
func (a *CephAccess) CephReport(ctx context.Context) (*CephReport, error) {
	c, err := a.Connect(ctx)
	if err != nil {
		return nil, err
	}
	status, err := commands.GetStatus(ctx, c)
	if err != nil {
		return nil, err
	}
	return &CephReport{status}, nil
}

// MDSActive reports whether the file system has an active MDS.
func (r *CephReport) MDSActive() bool { return r.HasActiveMDS() }

// Health returns Ceph's own verdict.
func (r *CephReport) Health() health.Level { return admin.Level(r.Status) }

// Settled reports whether Ceph is healthy and all PGs are clean. Ceph warns about new PGs only after a minute.
func (r *CephReport) Settled() bool {
	return r.Health() == health.OK && r.MgrMap.Available && r.PGMap.All(pgstate.State.Clean)
}

// Serving reports whether every placement group serves requests.
func (r *CephReport) Serving() bool {
	return r.MgrMap.Available && r.PGMap.All(pgstate.State.Serving)
}

// Summary returns Ceph's health checks as an error.
func (r *CephReport) Summary() error {
	var texts []string
	for code, check := range r.Status.Health.Checks {
		texts = append(texts, code+" ("+check.Summary.Message+")")
	}
	sort.Strings(texts)
	for _, p := range r.PGMap.ByState {
		texts = append(texts, fmt.Sprintf("%d placement groups %s", p.Count, p.State))
	}
	return fault.New(fault.Unavailable, "%s: %s", r.Health(), strings.Join(texts, "; "))
}

// OSDDump returns the OSD map.
func (a *CephAccess) OSDDump(ctx context.Context) (commands.OSDMap, error) {
	c, err := a.Connect(ctx)
	if err != nil {
		return commands.OSDMap{}, err
	}
	return commands.OSDDump(ctx, c)
}

type (
	// OSDMap is the output of `ceph osd dump`.
	OSDMap = commands.OSDMap
	// OSDEntry is one OSD in it.
	OSDEntry = commands.OSD
)
