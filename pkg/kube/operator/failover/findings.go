package failover

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

//holdfast:checks kubernetes

const (
	maxNames = 5
	turnOn   = "set spec.disruptionManagement.failover to " + v1alpha1.FailoverAutomatic
)

// Describe returns the text of status.failover.
func Describe(spec v1alpha1.CephClusterSpec, id identity.Identity) string {
	switch {
	case id.FailsOver(spec):
		return v1alpha1.FailoverAutomatic
	case spec.DisruptionManagement.Failover == v1alpha1.FailoverNever:
		return v1alpha1.FailoverNever
	}
	return v1alpha1.FailoverNever + ": to move the pods of a dead node, " + turnOn
}

// Findings is what the cluster's status says about nodes and mounts.
type Findings struct {
	Checks []health.Check
	Stalls string // see admin.Evidence
}

// Findings returns the last findings. A nil Watcher has none.
func (w *Watcher) Findings() Findings {
	if w == nil {
		return Findings{}
	}
	return *cmp.Or(w.findings.Load(), &Findings{})
}

// Checks returns the checks of the last findings. Before the first, those that the status has stay.
func (w *Watcher) Checks(last *v1alpha1.CephClusterStatus) []health.Check {
	if w != nil && w.findings.Load() == nil {
		return observe.LastChecks(last, codes.MachineDown, codes.VolumeDown, codes.VolumeEvicted)
	}
	return w.Findings().Checks
}

func (f *Findings) addLoss(l loss) {
	check := health.Check{
		Code: string(codes.MachineDown), Severity: health.Warn, Subjects: []string{l.node},
		Message: "node " + l.node + " does not respond", Action: "bring node " + l.node + " back",
	}
	switch claims := plural.List(l.waiting, maxNames); {
	case l.unread != nil:
		check.Message += "; its PVCs are unknown: " + l.unread.Error()
	case len(l.waiting) == 0:
		check.Message += "; no PVC waits for it"
	case l.isMoving:
		check.Message += "; these PVCs are moving: " + claims
	default:
		check.Message += fmt.Sprintf("; these PVCs wait for it: %s (%s)", claims, l.why)
		check.Action += fmt.Sprintf(". If it is powered off and its pods must move, run `%s`, and remove the taint when it is back",
			devicesets.OutOfServiceCommand(l.node))
		if !l.isFailover {
			check.Action += ". For the operator to move them, " + turnOn
		}
	}
	f.Checks = append(f.Checks, check)
	if l.blocksFS {
		f.Stalls = cmp.Or(f.Stalls, "CephFS may wait for the clients of node "+l.node)
	}
}

// kind says how a condition is reported. All are warnings, because an error would make the whole cluster not ready.
type kind struct {
	code   codes.Code
	reason string // of the Events
	state  string
}

var kinds = map[fence.Condition]kind{
	fence.Dead:       {codes.VolumeDown, "MountBroken", "has a dead mount"},
	fence.ReadOnly:   {codes.VolumeDown, "MountBroken", "is read-only after errors"},
	fence.Evicted:    {codes.VolumeEvicted, "MountEvicted", "has lost its CephFS client, and maybe its last changes"},
	fence.Full:       {codes.VolumeFull, "VolumeFull", "is full"},
	fence.NearlyFull: {codes.VolumeNearFull, "VolumeNearlyFull", "is nearly full"},
}

// addMounts adds one check for each condition.
func (f *Findings) addMounts(all []*mount) {
	for _, condition := range []fence.Condition{fence.Dead, fence.ReadOnly, fence.Evicted, fence.Full, fence.NearlyFull, fence.Waiting} {
		var claims, places []string
		var obstacle string
		for _, m := range all {
			if m.Condition != condition || m.volume == nil {
				continue
			}
			claims, places = append(claims, m.volume.String()), append(places, fmt.Sprintf("%s on %s", m.volume, m.node))
			if m.obstacle != "" {
				obstacle = cmp.Or(obstacle, fmt.Sprintf("delete all pods with %s on %s: %s", m.volume, m.node, m.obstacle))
			}
		}
		k, claims := kinds[condition], slices.Compact(slices.Sorted(slices.Values(claims)))
		check := health.Check{Code: string(k.code), Severity: health.Warn, Subjects: claims}
		switch {
		case len(claims) == 0:
			continue
		case condition == fence.Waiting:
			f.Stalls = cmp.Or(f.Stalls, "these mounts do not respond: "+plural.List(places, maxNames))
			continue
		case condition.IsBroken():
			check.Message, check.SelfClearing = "a PVC "+k.state+": "+plural.List(places, maxNames), obstacle == ""
			check.Action = cmp.Or(obstacle, "wait: the operator restarts its pods. `kubectl describe pvc` shows the cause")
		default:
			check.Message = "a PVC " + k.state + ": " + plural.List(claims, maxNames)
			check.Action = "delete files, or raise spec.resources.requests.storage of the PVC"
		}
		f.Checks = append(f.Checks, check)
	}
}
