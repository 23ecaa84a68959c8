package devicesets

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// resize is the journal of an OSD's expansion.
type resize struct {
	Phase phase     `json:"phase,omitempty"`
	Since time.Time `json:"since,omitzero"` // the start of the phase
	// Size and DBSize are the approved sizes of the volumes. DBSize is 0 unless the DB must grow.
	Size   storage.Bytes `json:"size,omitempty"`
	DBSize storage.Bytes `json:"dbSize,omitempty"`
	// ExpandTo and ExpandDBTo are in the OSD's pod. They remain after the expansion, because their removal would restart the OSD again.
	ExpandTo   storage.Bytes `json:"expandTo,omitempty"`
	ExpandDBTo storage.Bytes `json:"expandDBTo,omitempty"`
	Stops      int           `json:"stops,omitempty"` // counts the attempts to expand the volume offline
	// Total and Used are the OSD's figures before its restart. Used omits the clients' data, which keeps growing.
	Total storage.Bytes `json:"total,omitempty"`
	Used  storage.Bytes `json:"used,omitempty"`
	// Failure explains why the last expansion, to Size and DBSize, has ended.
	Failure string `json:"failure,omitempty"`
}

type phase string

const (
	phaseNone     phase = ""
	phaseApproved phase = "approved"
	phaseVolume   phase = "volume"  // the driver is expanding the volume
	phaseOffline  phase = "offline" // the OSD stops with Ceph's consent, for a driver that expands only unused volumes
	phaseRestart  phase = "restart" // the OSD restarts with Ceph's consent, and its pod expands it
	phaseWeight   phase = "weight"
)

// Kubernetes does not show whether a driver can expand a volume in use, so the OSD is stopped if nothing has happened after onlineTimeout.
// offlineTimeout is below the 10 minutes after which Ceph copies the data of a stopped OSD.
const (
	onlineTimeout  = 5 * time.Minute
	offlineTimeout = 8 * time.Minute
	offlineRetry   = time.Hour
)

func (o *OSD) resize() (r resize) {
	_ = json.Unmarshal([]byte(o.annotation(annotationResize)), &r) // without a journal, the expansion is proposed again
	return r
}

// ended returns the part of a journal that outlives its expansion.
func (r resize) ended() resize { return resize{ExpandTo: r.ExpandTo, ExpandDBTo: r.ExpandDBTo} }

// revokedResize returns the journal after an expansion that ends early. A pod that was stopped for it must not expand the store later.
func (o *OSD) revokedResize() resize {
	r := o.resize()
	if r.Stops > 0 {
		r.ExpandTo = o.size()
	}
	return r.ended()
}

// size returns the part of its volume that the OSD uses.
func (o *OSD) size() storage.Bytes {
	size, _ := strconv.ParseInt(o.annotation(annotationSize), 10, 64)
	return cmp.Or(storage.Bytes(size), Capacity(o.Data))
}

// dbSize returns the part of its DB volume that the OSD uses.
func (o *OSD) dbSize() storage.Bytes {
	size, _ := strconv.ParseInt(o.annotation(annotationDBSize), 10, 64)
	return cmp.Or(storage.Bytes(size), Capacity(o.DB))
}

// resizeAnnotations returns the annotations that store a journal.
func (o *OSD) resizeAnnotations(r resize) map[string]string {
	changes := map[string]string{}
	if r.Phase != o.resize().Phase {
		r.Since = time.Now().UTC().Truncate(time.Second)
	}
	size, dbSize := o.size(), o.dbSize() // stored before the volumes grow, because they default to the capacities
	if r.Phase == phaseWeight {
		size, dbSize = Capacity(o.Data), Capacity(o.DB)
	}
	changes[annotationSize] = strconv.FormatInt(int64(size), 10)
	if dbSize > 0 {
		changes[annotationDBSize] = strconv.FormatInt(int64(dbSize), 10)
	}
	text, _ := json.Marshal(r) //nolint:errchkjson // only a year after 9999 fails
	changes[annotationResize] = string(text)
	return changes
}

func (o *OSD) hasVolumes(r resize) bool {
	return Capacity(o.Data) >= r.Size && Capacity(o.DB) >= r.DBSize
}

// isResizeRevocable reports whether the OSD has an approved expansion that has not changed its store yet.
func (o *OSD) isResizeRevocable() bool {
	r := o.resize()
	return r.Phase != phaseNone && r.Phase != phaseWeight && (r.Phase != phaseRestart || !o.hasVolumes(r))
}

// whyResizeFails returns why the OSD's volumes will never get their approved sizes, or "".
func (o *OSD) whyResizeFails() string {
	r := o.resize()
	for _, claim := range o.claims() {
		size := r.Size
		if claim == o.DB {
			size = r.DBSize
		}
		switch {
		case r.Phase == phaseApproved || Capacity(claim) >= size:
		case requested(claim) < size:
			return fmt.Sprintf("the request of the claim %s was lowered to %s", claim.Name, requested(claim))
		case isInfeasible(claim):
			return fmt.Sprintf("the driver cannot expand the claim %s to %s, and the claim's Events show why", claim.Name, requested(claim))
		}
	}
	return ""
}

const countsSpaceAsUsed = "has grown, but counts the new space as used, so its weight is not raised: see docs/guides/operator-claims.md"

// nextResize returns the OSD's next journal, and describes its state. total and used are 0 while the OSD does not report them.
func (o *OSD) nextResize(total, used storage.Bytes) (resize, string) {
	r := o.resize()
	was, hasVolume := r.Phase, o.hasVolumes(r)
	if r.Phase == phaseApproved && total > 0 {
		r.Phase, r.Total, r.Used = phaseVolume, total, used
	}
	needsMount := slices.ContainsFunc(o.claims(), isWaitingForMount)
	switch {
	case r.Phase == phaseApproved:
		return r, "must be up first"
	case r.Phase == phaseVolume && hasVolume, r.Phase == phaseOffline && (hasVolume || needsMount || time.Since(r.Since) > offlineTimeout):
		r.Phase = phaseRestart
	case was == phaseVolume && time.Since(r.Since) > onlineTimeout, was == phaseRestart && !hasVolume && time.Since(r.Since) > offlineRetry:
		r.Phase, r.Stops = phaseOffline, r.Stops+1
		r.ExpandTo = r.Size - storage.Bytes(r.Stops) // only a change of the pod waits for Ceph's consent
	}
	mayBeExpanding := was == phaseRestart && total == 0 // a change would kill that pod
	if r.Phase == phaseRestart && hasVolume && total <= r.Total && !mayBeExpanding {
		r.ExpandTo, r.ExpandDBTo = r.Size, cmp.Or(r.DBSize, r.ExpandDBTo)
	}
	dbGrowth := Capacity(o.DB) - o.dbSize() // Ceph counts the whole DB volume as used
	switch {
	case r.Phase == phaseOffline:
		return r, "stops for a while, because its volume has not grown while in use"
	case !hasVolume:
		return r, "is waiting for its larger volume; the claim's Events show any error"
	case total <= r.Total && total-Capacity(o.DB) < max(r.Size, o.size()):
		return r, fmt.Sprintf("must restart to grow to %s; if it has restarted, its device is smaller than its claim reports: check the "+
			"volume's driver, or undo the edit", r.Size)
	case total-dbGrowth > r.Total && used-dbGrowth-r.Used > (total-dbGrowth-r.Total)/2:
		return r, countsSpaceAsUsed
	}
	r.Phase, r.Total = phaseWeight, total
	return r, "has grown"
}

func isWaitingForMount(claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.Status.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool {
		return c.Type == corev1.PersistentVolumeClaimFileSystemResizePending
	})
}
