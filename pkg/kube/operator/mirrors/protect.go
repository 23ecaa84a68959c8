package mirrors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/backups"
)

func stateOf(d mirrorapi.Details) *v1alpha1.ClaimMirror {
	state := &v1alpha1.ClaimMirror{ID: d.ID, Claim: d.Claim, Peer: d.Peer, Role: d.Role, Percent: d.Percent, UnsentSnapshot: d.Unsent}
	if !d.Complete.IsZero() {
		state.Complete = new(metav1.NewTime(d.Complete).Rfc3339Copy())
	}
	switch {
	case d.IsStopped:
		state.Message = "the mirror has stopped; only its snapshots are left"
	case d.Replaced == statusapi.ReplacedHere:
		state.Reason, state.Message = v1alpha1.ReasonMirrorDiverged, "the claim "+d.Divergence()+". Stop its pods to make it the copy, or see "+
			"`holdfast explain HF-MIRROR-DIVERGED`"
	case d.Diverged:
		state.Reason, state.Message = v1alpha1.ReasonMirrorDiverged, "both clusters have a primary: see `holdfast explain HF-MIRROR-DIVERGED`"
	case d.Error != "":
		state.Reason, state.Message = v1alpha1.ReasonMirrorFailed, d.Error
	case d.Late:
		state.Reason, state.Message = v1alpha1.ReasonMirrorLate, cmp.Or(d.Note, "the update of the copy is overdue")
	case d.Locked:
		state.Reason, state.Message = v1alpha1.ReasonMirrorLocked, "the copy needs spec.passphraseSecretName of the MirrorPeer"
	case d.Complete.IsZero():
		state.Reason, state.Message = v1alpha1.ReasonFirstCopyPending, "there is no complete copy yet"
	case d.Omitted > 0:
		state.Message = fmt.Sprintf("the copy lacks the device files (%d)", d.Omitted)
	default:
		state.Message = d.Note
	}
	return state
}

// inNamespace is the only way from a tenant's object to the mirrors.
func (s *service) inNamespace(namespace string) []mirrorapi.Details {
	return slices.DeleteFunc(s.mirrors.Details(), func(d mirrorapi.Details) bool { return d.Of == nil || d.Of.Namespace != namespace })
}

// Protect starts the mirror that a VolumeProtection specifies. It returns the claim's mirror, also that of another object, or nil.
func (c *Controller) Protect(
	ctx context.Context, p *v1alpha1.VolumeProtection, claim *corev1.PersistentVolumeClaim,
) (*v1alpha1.ClaimMirror, error) {
	s, err := c.running()
	if err != nil || p.Spec.Mirror == nil && (s == nil || len(s.inNamespace(p.Namespace)) == 0) {
		return nil, err
	}
	if s == nil {
		err = fault.New(fault.NotFound, "the MirrorPeer %s or its CephCluster does not exist in the namespace %s",
			p.Spec.Mirror.Peer, c.Namespace)
		return &v1alpha1.ClaimMirror{Peer: p.Spec.Mirror.Peer, Reason: v1alpha1.ReasonMirrorFailed, Message: err.Error()}, nil
	}
	var volume corev1.PersistentVolume
	if err := c.API.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &volume); err != nil {
		return nil, fmt.Errorf("read the volume of the claim %s: %w", claim.Name, err)
	}
	name := s.nameOf(&volume)
	find := func() (found mirrorapi.Details) {
		for _, d := range s.inNamespace(p.Namespace) {
			if d.Volume == name && !d.IsStopped {
				found = d
			}
		}
		return found
	}
	if p.Spec.Mirror != nil {
		err = s.ensureMirror(ctx, p, claim, &volume, find())
	}
	var state *v1alpha1.ClaimMirror
	if d := find(); d.ID != "" {
		state = stateOf(d)
	}
	if err != nil {
		state = cmp.Or(state, &v1alpha1.ClaimMirror{Peer: p.Spec.Mirror.Peer})
		state.Reason, state.Message = v1alpha1.ReasonMirrorFailed, err.Error()
	}
	return state, nil
}

// nameOf returns the CSI name of a volume that Holdfast has created in its own cluster, or "".
func (s *service) nameOf(volume *corev1.PersistentVolume) string {
	source := cmp.Or(volume.Spec.CSI, &corev1.CSIPersistentVolumeSource{})
	h, err := volumeid.Parse(source.VolumeHandle)
	name := source.VolumeAttributes["name"]
	if err == nil && string(h.Cluster) == s.fsid && h.NameHash == volumeid.Hash(h.Driver, "volume", name) {
		return name
	}
	return ""
}

func (s *service) ensureMirror(
	ctx context.Context, p *v1alpha1.VolumeProtection, claim *corev1.PersistentVolumeClaim, volume *corev1.PersistentVolume,
	d mirrorapi.Details,
) error {
	if err := s.checkAllowed(ctx, p.Spec.Mirror.Peer, p.Namespace); err != nil {
		return err
	}
	request := mirrorapi.VolumeRequest{
		Volume: s.nameOf(volume), Peer: p.Spec.Mirror.Peer,
		Claim: &mirrorapi.Claim{Namespace: p.Namespace, Name: claim.Name, Claim: backups.Describe(claim)},
		Protection: mirrorapi.Protection{
			Owner: p.Name, IsSuspended: p.Spec.Suspend, Trigger: p.Annotations[v1alpha1.MirrorNow],
			Schedule: cmp.Or(backups.RuleOf(p.Spec.Snapshots).Shortest(), retention.Rule{Hourly: 1}),
		},
	}
	if request.Volume == "" {
		return fault.New(fault.Unsupported, "only volumes that Holdfast has created in the operator's Ceph cluster can be mirrored, "+
			"outside of a subvolume group of their own")
	}
	if chosen, err := retention.Parse(p.Spec.Mirror.Schedule + "=1"); err == nil {
		request.Protection.Schedule = chosen
	}
	if !request.Claim.IsValid() {
		request.Claim.Claim = backup.Claim{}
	}
	request.Driver, request.Protection.Trigger = storage.Driver(volume.Spec.CSI.Driver), fmt.Sprintf("%.100s", request.Protection.Trigger)
	isCurrent := d.Protection == request.Protection && fmt.Sprint(d.Of) == fmt.Sprint(request.Claim)
	if d.Peer == request.Peer && (isCurrent || d.Protection.Owner != "" && d.Protection.Owner != p.Name) {
		return nil
	}
	_, err := s.commands.Protect(ctx, request)
	return err
}

func (s *service) checkAllowed(ctx context.Context, peer, namespace string) error {
	object, err := s.peer(ctx, peer)
	if err == nil && !slices.Contains(object.Spec.Namespaces, namespace) {
		err = fault.New(fault.Denied, "spec.namespaces of the MirrorPeer %s does not list %s", peer, namespace)
	}
	return err
}

// stopUnprotected stops the primaries that their VolumeProtection or their peer no longer specifies. The peer keeps its copies.
func (s *service) stopUnprotected(ctx context.Context) (err error) {
	if s.passes++; s.passes%6 != 0 { // each mirror costs three requests
		return nil
	}
	for _, d := range s.mirrors.Details() {
		if d.Role != statusapi.MirrorPrimary || d.IsStopped || d.Of == nil {
			continue
		}
		isWanted, failed := s.isWanted(ctx, d)
		if failed == nil && !isWanted {
			_, failed = s.commands.Protect(ctx, mirrorapi.VolumeRequest{Volume: d.Volume, Peer: mirrorapi.NoPeer})
		}
		err = errors.Join(err, failed)
	}
	return err
}

func (s *service) isWanted(ctx context.Context, d mirrorapi.Details) (bool, error) {
	if err := s.checkAllowed(ctx, d.Peer, d.Of.Namespace); errors.Is(err, fault.Denied) {
		return false, nil
	} else if err != nil || d.Protection.Owner == "" { // a promoted copy is sent back without a VolumeProtection
		return true, nil //nolint:nilerr // the mirrors of a removed peer stop anyway
	}
	var p v1alpha1.VolumeProtection
	var claim corev1.PersistentVolumeClaim
	for name, object := range map[*string]client.Object{&d.Protection.Owner: &p, &d.Of.Name: &claim} {
		if err := s.API.Get(ctx, client.ObjectKey{Namespace: d.Of.Namespace, Name: *name}, object); err != nil {
			return false, client.IgnoreNotFound(err)
		}
	}
	selector, err := metav1.LabelSelectorAsSelector(p.Spec.Selector)
	return p.Spec.Mirror != nil && p.Spec.Mirror.Peer == d.Peer && (err != nil || selector.Matches(labels.Set(claim.Labels))), nil
}
