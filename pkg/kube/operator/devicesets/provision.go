package devicesets

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"uuid"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

const dbSuffix = "-db"

// createClaims creates the missing data claims of a set.
func (p *pass) createClaims(ctx context.Context, set v1alpha1.DeviceSet) error {
	data, _ := set.Templates()
	for range set.Count - len(p.membersOf(set)) {
		o := &OSD{UUID: uuid.NewV4().String(), Set: set.Name}
		o.Data = p.newOSDClaim(o, fmt.Sprintf("%s-%s-%.8s", p.Objects.Name, set.Name, o.UUID), data)
		o.Data.Annotations[annotationState] = string(stateNew)
		if set.Encrypted || p.Encrypt {
			o.Data.Annotations[annotationEncrypted] = flag(true)
		}
		if err := p.API.Create(ctx, o.Data); err != nil {
			return fmt.Errorf("create a claim: %w", err)
		}
		p.Log.Info("created the claim of a new OSD", "claim", o.Claim())
		p.claims.OSDs = append(p.claims.OSDs, o)
	}
	return nil
}

func (p *pass) newOSDClaim(o *OSD, name string, t v1alpha1.ClaimTemplate) *corev1.PersistentVolumeClaim {
	claim := p.newClaim(name, config.OSD, t)
	claim.Labels[pods.LabelDeviceSet], claim.Annotations[annotationUUID] = o.Set, o.UUID
	return claim
}

// provision advances the creation of an OSD, and repairs the Secret, the annotations and the record of an existing one.
func (p *pass) provision(ctx context.Context, o *OSD) error {
	set, isInSpec := findSet(p.Sets, o.Set)
	if o.entry == nil && o.IsNew() && isInSpec && !o.isGone() {
		if err := p.register(ctx, o, set); err != nil {
			return err
		}
	}
	if o.entry == nil || o.Data == nil || o.state() == stateStopped {
		return nil
	}
	isEncrypted, err := p.syncKeys(ctx, o)
	if err != nil {
		return err
	}
	changes := p.guard()
	if o.IsNew() {
		err = p.observeFormatting(ctx, o, set, changes)
	} else {
		p.recoverLocation(o, changes)
	}
	if isEncrypted {
		changes[annotationEncrypted] = flag(true)
	}
	if isInSpec && err == nil {
		changes[annotationSettings], err = podSettingsOf(set)
	}
	if o.DB != nil && err == nil {
		err = annotate(ctx, p.API, o.DB, p.guard())
	}
	if err != nil {
		return err
	}
	if err := annotate(ctx, p.API, o.Data, changes); err != nil {
		return err
	}
	if err := p.updateRecord(ctx, o); err != nil || o.IsNew() {
		return err
	}
	return p.retainVolumes(ctx, o)
}

// register creates the DB claim first, because an OSD gets its pod as soon as Ceph has it.
func (p *pass) register(ctx context.Context, o *OSD, set v1alpha1.DeviceSet) error {
	isEncrypted := o.Devices().Encrypted
	if _, db := set.Templates(); db != nil && o.DB == nil && !isEncrypted {
		claim := p.newOSDClaim(o, o.Claim()+dbSuffix, *db)
		claim.Annotations[annotationDB] = flag(true)
		if err := p.API.Create(ctx, claim); err != nil {
			return fmt.Errorf("create the claim for the DB: %w", err)
		}
		o.DB = claim
	}
	id, err := osd.Register(ctx, p.Ceph, osd.Request{UUID: o.UUID, Class: o.annotation(annotationClass), Encrypt: isEncrypted})
	if err != nil {
		return fmt.Errorf("register it: %w", err)
	}
	o.entry = &commands.OSD{ID: id, UUID: o.UUID}
	return nil
}

// observeFormatting marks a claim as prepared, with its location, once the pod that formats it is ready.
func (p *pass) observeFormatting(ctx context.Context, o *OSD, set v1alpha1.DeviceSet, changes map[string]string) error {
	for _, pod := range p.podsOf(o) {
		if len(pod.Status.ContainerStatuses) == 0 {
			continue
		}
		i := slices.IndexFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == string(config.OSD) })
		if status := pod.Status.ContainerStatuses[max(i, 0)]; !status.Ready {
			if status.RestartCount > 0 && !slices.ContainsFunc(o.claims(), isPreexisting) { // only then, because it restarts the pod
				changes[annotationState] = string(stateFresh)
			}
			continue
		}
		var node corev1.Node
		if err := p.API.Get(ctx, client.ObjectKey{Name: pod.Spec.NodeName}, &node); err != nil {
			return fmt.Errorf("read its node: %w", err)
		}
		changes[annotationState], changes[annotationHost] = string(statePrepared), node.Name
		changes[annotationSize] = strconv.FormatInt(int64(Capacity(o.Data)), 10)
		if set.Portable {
			changes[annotationHost] = admin.ClaimHost(o.Claim())
			changes[annotationTopology] = labels.Set(pods.LabelsOfBuckets(pods.NodeLocation(node.Labels))).String()
		}
		return nil
	}
	return nil
}

// isPreexisting reports whether a claim's volume may be older than the claim. Provisioners name a new volume after the claim's UID. The
// StorageClass proves nothing, because a claim of any class can be bound to a retained volume.
func isPreexisting(claim *corev1.PersistentVolumeClaim) bool {
	return claim.UID == "" || !strings.Contains(claim.Spec.VolumeName, string(claim.UID))
}

// recoverLocation gives a claim that the user has recreated the location of its OSD in the CRUSH map, so that no data moves.
func (p *pass) recoverLocation(o *OSD, changes map[string]string) {
	buckets := p.bucketsOf(o)
	if o.annotation(annotationHost) != "" || len(buckets) == 0 {
		return
	}
	if !o.isLeaving() {
		changes[annotationState] = string(statePrepared)
	}
	changes[annotationHost] = buckets[0].Name
	if admin.IsClaimHost(buckets[0].Name) {
		location := slices.DeleteFunc(buckets, func(b admin.Bucket) bool { return !admin.Wider(b.Type, "host") })
		changes[annotationTopology] = labels.Set(pods.LabelsOfBuckets(location)).String()
	}
}
