// Package devicesets manages the PersistentVolumeClaims of OSDs and monitors: it creates them, registers, grows and removes their OSDs,
// and describes their pods. No agent is involved, because a claim can leave its node at any time.
//
// The claims' annotations are the journal. Every pass derives its next steps from them and from Ceph, so the operator may crash anywhere.
//
// Invariants: only a claim that this package has created can be formatted, and only until its OSD first starts. A claim has no owner, and
// is deleted only after Ceph has removed its daemon. No VolumeAttachment or pod is ever deleted, because only the attachment keeps two
// nodes from writing to one volume.
//
// It must not import package operator.
package devicesets

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// The annotations of an OSD's data claim. A DB claim has annotationUUID and annotationDB.
const (
	annotationUUID      = "holdfast.io/osd-uuid"
	annotationDB        = "holdfast.io/osd-db"
	annotationState     = "holdfast.io/osd-state"
	annotationEncrypted = "holdfast.io/encrypted"
	annotationHost      = "holdfast.io/crush-host"
	annotationTopology  = "holdfast.io/topology"     // the labels of the nodes that a portable OSD may run on
	annotationSize      = "holdfast.io/osd-size"     // the volume's capacity in bytes when the OSD was created or last expanded
	annotationDBSize    = "holdfast.io/osd-db-size"  // the same for the DB's volume
	annotationEnded     = "holdfast.io/ended-plans"  // see pass.endedPlans
	annotationMoved     = "holdfast.io/moved"        // the time and the nodes of the last attempt to move a portable OSD
	annotationResize    = "holdfast.io/resize"       // an approved expansion, as JSON
	annotationSettings  = "holdfast.io/pod-settings" // the set's last settings, for an OSD whose set has left the spec
	annotationRemove    = "holdfast.io/remove"       // set to "yes" by the user
	annotationClass     = "crushDeviceClass"         // from the template
)

// state is the stage of an OSD's life.
type state string

const (
	stateNew      state = "new"   // the claim may be formatted if it is empty
	stateFresh    state = "fresh" // like stateNew, and the volume was created for this claim
	statePrepared state = ""      // also a claim that has lost its annotations
	stateDraining state = "draining"
	stateStopped  state = "stopped" // the OSD is about to be purged
	// stateReturning follows a removal that was withdrawn, until the OSD has its weight again.
	stateReturning state = "returning"
)

// OSD is an OSD with its claims.
type OSD struct {
	UUID string // "" for a claim that the user has created, until it is identified
	Set  string
	// Data is nil if the claim was deleted. DB is nil if there is no such claim.
	Data, DB *corev1.PersistentVolumeClaim

	entry  *commands.OSD // nil if the OSD map does not have the UUID
	record Record
}

// Claims are the claims that have a cluster's label.
type Claims struct {
	OSDs     []*OSD
	Monitors []corev1.PersistentVolumeClaim
	Foreign  []string // the names of claims that an earlier Ceph cluster of the same name has left
}

// List reads a cluster's claims. The reader must not have a cache, or claims would be created twice.
func List(ctx context.Context, api client.Reader, cluster pods.Cluster) (all Claims, err error) {
	var list corev1.PersistentVolumeClaimList
	if err := api.List(ctx, &list, client.InNamespace(cluster.Namespace), client.MatchingLabels{pods.LabelCluster: cluster.Name}); err != nil {
		return all, fmt.Errorf("list the claims of OSDs and monitors: %w", err)
	}
	slices.SortFunc(list.Items, func(a, b corev1.PersistentVolumeClaim) int { // a copy of a claim must not displace the original
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	for _, claim := range list.Items {
		switch {
		case cmp.Or(claim.Annotations[pods.AnnotationFSID], cluster.FSID) != cluster.FSID:
			all.Foreign = append(all.Foreign, claim.Name)
		case claim.Labels[pods.LabelDeviceSet] != "":
			all.addOSDClaim(&claim)
		case claim.Labels[pods.LabelKind] == string(config.Mon):
			all.Monitors = append(all.Monitors, claim)
		}
	}
	return all, nil
}

func (c *Claims) addOSDClaim(claim *corev1.PersistentVolumeClaim) {
	o := c.ensureOSD(claim.Annotations[annotationUUID], claim.Labels[pods.LabelDeviceSet])
	if claim.Annotations[annotationDB] != "" {
		o.DB = cmp.Or(o.DB, claim)
	} else {
		o.Data = cmp.Or(o.Data, claim)
	}
}

func (c *Claims) ensureOSD(uuid, set string) *OSD {
	if i := slices.IndexFunc(c.OSDs, func(o *OSD) bool { return o.UUID == uuid && uuid != "" }); i >= 0 {
		return c.OSDs[i]
	}
	c.OSDs = append(c.OSDs, &OSD{UUID: uuid, Set: set})
	return c.OSDs[len(c.OSDs)-1]
}

// Match finds the OSDs in Ceph's map, and adds the recorded ones whose claims were deleted.
func (c *Claims) Match(osds []commands.OSD, records map[int]Record) {
	for _, r := range slices.SortedFunc(maps.Values(records), func(a, b Record) int { return cmp.Compare(a.Claim, b.Claim) }) {
		c.ensureOSD(r.UUID, r.Set).record = r
	}
	for _, o := range c.OSDs {
		if i := slices.IndexFunc(osds, func(e commands.OSD) bool { return e.UUID == o.UUID && !e.Destroyed() }); i >= 0 {
			o.entry = &osds[i]
		}
	}
}

// ID returns the OSD's number. It returns false if Ceph does not have the OSD.
func (o *OSD) ID() (int, bool) {
	if o.entry == nil {
		return 0, false
	}
	return o.entry.ID, true
}

// Claim returns the name of the data claim, which is also that of the OSD's Secret.
func (o *OSD) Claim() string {
	if claim := cmp.Or(o.Data, o.DB); o.Data != nil || claim != nil && o.record.Claim == "" {
		return claim.Name
	}
	return o.record.Claim
}

func (o *OSD) String() string {
	if o.entry == nil {
		return "the OSD on claim " + o.Claim()
	}
	return fmt.Sprintf("osd.%d on claim %s", o.entry.ID, o.Claim())
}

func (o *OSD) annotation(key string) string {
	if o.Data == nil {
		return ""
	}
	return o.Data.Annotations[key]
}

func (o *OSD) state() state { return state(o.annotation(annotationState)) }

// IsNew reports whether the claim may be formatted. Ceph overrules an annotation that was restored from a backup.
func (o *OSD) IsNew() bool { return (o.state() == stateNew || o.state() == stateFresh) && !o.hasRun() }

func (o *OSD) hasRun() bool { return o.entry != nil && o.entry.UpFrom > 0 }

func (o *OSD) isUp() bool { return o.entry != nil && o.entry.Up == 1 }

func (o *OSD) isLeaving() bool { return o.state() == stateDraining || o.state() == stateStopped }

func (o *OSD) isPortable() bool { return admin.IsClaimHost(o.annotation(annotationHost)) }

// isGone reports whether a claim was deleted, or has lost its volume.
func (o *OSD) isGone() bool {
	return o.Data == nil || slices.ContainsFunc(o.claims(), func(c *corev1.PersistentVolumeClaim) bool {
		return !c.DeletionTimestamp.IsZero() || c.Status.Phase == corev1.ClaimLost
	})
}

// isUnbound reports whether a new OSD has no volume yet, so that its removal cannot lose anything.
func (o *OSD) isUnbound() bool {
	return o.IsNew() && !slices.ContainsFunc(o.claims(), func(c *corev1.PersistentVolumeClaim) bool {
		return c.Spec.VolumeName != "" || c.Status.Phase == corev1.ClaimBound
	})
}

// claims returns the existing claims. The data claim is last, because it has the journal.
func (o *OSD) claims() []*corev1.PersistentVolumeClaim {
	return slices.DeleteFunc([]*corev1.PersistentVolumeClaim{o.DB, o.Data}, func(c *corev1.PersistentVolumeClaim) bool { return c == nil })
}

func (o *OSD) topology() map[string]string {
	topology, _ := labels.ConvertSelectorToLabelsMap(o.annotation(annotationTopology)) // the volume's own affinity applies anyway
	return topology
}

// PortableZones counts the zones that have portable OSDs.
func (c *Claims) PortableZones() int {
	zones := map[string]bool{}
	for _, o := range c.OSDs {
		if zone := o.topology()[corev1.LabelTopologyZone]; zone != "" {
			zones[zone] = true
		}
	}
	return len(zones)
}

// Identify records on a claim that the user has created which OSD its volume contains.
func Identify(ctx context.Context, api client.Client, claim *corev1.PersistentVolumeClaim, label storage.OSD) error {
	return annotate(ctx, api, claim, map[string]string{
		annotationUUID: label.UUID, annotationDB: flag(label.DBOf != ""), annotationEncrypted: flag(label.Encrypted),
		pods.AnnotationFSID: cmp.Or(label.FSID, label.DBOf),
	})
}

// annotate changes an object's annotations; "" removes one. It fails if the object has changed since it was read.
func annotate(ctx context.Context, api client.Client, object client.Object, changes map[string]string) error {
	old, all := object.GetAnnotations(), map[string]string{}
	maps.Copy(all, old)
	for key, value := range changes {
		all[key] = value
		if value == "" {
			delete(all, key)
		}
	}
	if maps.Equal(all, old) {
		return nil
	}
	before, _ := object.DeepCopyObject().(client.Object)
	object.SetAnnotations(all)
	if err := api.Patch(ctx, object, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		object.SetAnnotations(old)
		return fmt.Errorf("annotate %s: %w", object.GetName(), err)
	}
	return nil
}

func flag(is bool) string {
	if is {
		return "true"
	}
	return ""
}

func filter(osds []*OSD, keep func(*OSD) bool) []*OSD {
	return slices.DeleteFunc(slices.Clone(osds), func(o *OSD) bool { return !keep(o) })
}
