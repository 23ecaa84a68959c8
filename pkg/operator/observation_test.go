package operator

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
)

// observed is a healthy cluster without OSDs, with these monitors in its quorum.
func observed(quorum ...string) observe.Observation {
	o := observe.Observation{Probe: health.ProbeWritten}
	o.At, o.Status.Quorum, o.Status.MgrMap.Available = time.Now(), quorum, true
	return o
}

// withOSDs gives the cluster one running OSD on each of the nodes; "" is a node that is not known.
func withOSDs(o observe.Observation, nodes ...string) observe.Observation {
	o.OSDMap.OSDs, o.Nodes = nil, map[int]string{}
	for id, node := range nodes {
		o.OSDMap.OSDs = append(o.OSDMap.OSDs, cephadmin.OSD{ID: id, Up: 1, In: 1, UpFrom: 1})
		if node != "" {
			o.Nodes[id] = node
		}
	}
	return o
}

func withDown(o observe.Observation, ids ...int) observe.Observation {
	o.OSDMap.OSDs = slices.Clone(o.OSDMap.OSDs)
	for _, id := range ids {
		o.OSDMap.OSDs[id].Up = 0
	}
	return o
}

// withPGs gives the cluster one pool of three copies, whose PGs are all in one state.
func withPGs(o observe.Observation, state pgstate.State) observe.Observation {
	o.OSDMap.Pools = []cephadmin.Pool{{Name: "rbd", Type: 1, Size: 3, MinSize: 2}}
	o.Status.PGMap = cephadmin.PGSummary{PGs: 8, ByState: []cephadmin.PGCount{{State: state, Count: 8}}}
	return o
}

func withCheck(o observe.Observation, name string, severity health.Level, message string) observe.Observation {
	check := cephadmin.Check{Severity: string(severity)}
	check.Summary.Message = message
	checks := map[string]cephadmin.Check{name: check}
	maps.Copy(checks, o.Status.Health.Checks)
	o.Status.Health.Checks = checks
	return o
}

func withVersions(o observe.Observation, versions string) observe.Observation {
	o.Versions = versions
	return o
}
