package operator

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// observed is a healthy cluster without OSDs, with these monitors in its quorum.
func observed(quorum ...string) observation {
	o := observation{Probe: health.ProbeWritten}
	o.At, o.Status.Quorum, o.Status.MgrMap.Available = time.Now(), quorum, true
	return o
}

// withOSDs gives the cluster one running OSD on each of the nodes; "" is a node that is not known.
func (o observation) withOSDs(nodes ...string) observation {
	o.OSDMap.OSDs, o.Nodes = nil, map[int]string{}
	for id, node := range nodes {
		o.OSDMap.OSDs = append(o.OSDMap.OSDs, cephadmin.OSD{ID: id, Up: 1, In: 1, UpFrom: 1})
		if node != "" {
			o.Nodes[id] = node
		}
	}
	return o
}

func (o observation) withDown(ids ...int) observation {
	o.OSDMap.OSDs = slices.Clone(o.OSDMap.OSDs)
	for _, id := range ids {
		o.OSDMap.OSDs[id].Up = 0
	}
	return o
}

// withPGs gives the cluster one pool of three copies, whose PGs are all in one state.
func (o observation) withPGs(state pgstate.State) observation {
	o.OSDMap.Pools = []cephadmin.Pool{{Name: "rbd", Type: 1, Size: 3, MinSize: 2}}
	o.Status.PGMap = cephadmin.PGSummary{PGs: 8, ByState: []cephadmin.PGCount{{State: state, Count: 8}}}
	return o
}

func (o observation) withCheck(name string, severity health.Level, message string) observation {
	check := cephadmin.Check{Severity: string(severity)}
	check.Summary.Message = message
	checks := map[string]cephadmin.Check{name: check}
	maps.Copy(checks, o.Status.Health.Checks)
	o.Status.Health.Checks = checks
	return o
}

func (o observation) withVersions(versions string) observation {
	o.Versions = versions
	return o
}
