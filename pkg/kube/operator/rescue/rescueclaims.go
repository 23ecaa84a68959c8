package rescue

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// A rescue searches sites, each with a pod of its own. A site is a node, or a claim that the pod mounts on any node.

// claimSitePrefix starts the name of a site that is a claim. No node's name has a space.
const claimSitePrefix = "claim "

func claimOfSite(site string) (string, bool) { return strings.CutPrefix(site, claimSitePrefix) }

// claimSites returns the bound claims of the monitors, and those of OSDs that the user has recreated and that must be identified.
func (r *rescuer) claimSites(ctx context.Context) (sites []string, err error) {
	if r.claims, err = devicesets.List(ctx, r.Client, r.objects); err != nil {
		return nil, err
	}
	for _, claim := range r.claims.Monitors {
		if claim.Spec.VolumeName != "" && claim.DeletionTimestamp.IsZero() {
			sites = append(sites, claimSitePrefix+claim.Name)
		}
	}
	return append(sites, r.osdSites(func(o *devicesets.OSD) bool { return o.UUID == "" })...), nil
}

func (r *rescuer) osdSites(is func(*devicesets.OSD) bool) (sites []string) {
	for _, o := range r.claims.OSDs {
		if o.Data != nil && !o.IsNew() && is(o) {
			sites = append(sites, claimSitePrefix+o.Claim())
		}
	}
	return sites
}

// osdAt returns the OSD whose data claim is the site, or nil.
func (r *rescuer) osdAt(site string) *devicesets.OSD {
	if i := slices.IndexFunc(r.claims.OSDs, func(o *devicesets.OSD) bool { return claimSitePrefix+o.Claim() == site }); i >= 0 {
		return r.claims.OSDs[i]
	}
	return nil
}

// podFor returns the Deployment that searches a site.
func (r *rescuer) podFor(site string) *appsv1.Deployment {
	if o := r.osdAt(site); o != nil {
		return r.objects.RescueOSDClaim(o.Devices(), o.Settings(r.cluster.Spec.Storage.DeviceSets))
	}
	if claim, is := claimOfSite(site); is {
		return r.objects.RescueMonitorClaim(claim)
	}
	return r.objects.Rescue(site, r.DevicesOf(site))
}

// identifyClaims annotates the recreated claims with the OSDs that their pods have found, and removes those pods. It returns fault.Busy
// after a change, so that the next run starts from the new annotations.
func (r *rescuer) identifyClaims(ctx context.Context, found foundStores) (busy error) {
	for site, label := range found.labels {
		o := r.osdAt(site)
		if o == nil || label.UUID == "" || cmp.Or(label.FSID, label.DBOf) != r.objects.FSID {
			continue
		}
		if err := workloads.DeleteOwn(ctx, r.Client, r.podFor(site)); err != nil {
			return fmt.Errorf("stop the search of %s: %w", site, err)
		}
		if err := devicesets.Identify(ctx, client.WithFieldOwner(r.Client, string(workloads.FieldOwner)), o.Data, label); err != nil {
			return err
		}
		busy = fault.New(fault.Busy, "the OSDs on the claims have been identified")
	}
	return busy
}

// openOSDClaims stops the OSDs on the given claims, and connects to the pods that read them instead. It returns the sites that respond.
// The user has approved the rebuild, whose token is given, from all these claims. Skipping one needs another approval.
func (r *rescuer) openOSDClaims(ctx context.Context, sites []string, found foundStores, rebuild string) ([]string, error) {
	if len(sites) == 0 {
		return nil, nil
	}
	nodes, err := r.readyNodes(ctx)
	if err != nil {
		return nil, err
	}
	isOnClaim := func(labels map[string]string) bool { return labels[pods.LabelOSDUUID] != "" }
	if err := r.stopDaemons(ctx, nodes, isOnClaim); err != nil {
		return nil, err
	}
	as, err := r.startRescuePods(ctx, sites)
	if err != nil {
		return nil, err
	}
	more, err := r.queryNodes(ctx, sites, as)
	if err != nil {
		return nil, err
	}
	unread := append(slices.DeleteFunc(slices.Clone(sites), func(site string) bool { return more.nodes[site] != nil }), more.lockedDisks...)
	token, err := approval.TokenOf([]any{rebuild, unread})
	if len(unread) > 0 && !r.approved(token) {
		return nil, fault.New(fault.Precondition, "your approval: these OSDs cannot be read, and the rebuild continues without their maps, "+
			"which may be the newest: %s. %s", strings.Join(unread, ", "), approval.Command(r.cluster, rebuild+","+token))
	}
	maps.Copy(found.nodes, more.nodes)
	maps.Copy(found.at, more.at)
	return slices.Sorted(maps.Keys(more.nodes)), err
}

// collectionOrder returns the responding sites that a rebuild visits after the OSDs' claims. The last one gets the new monitor's store, so
// it is a monitor's claim if there is one.
func (r *rescuer) collectionOrder(found foundStores, nodes []decide.Node) []string {
	var onNodes, last []string
	for _, site := range slices.Sorted(maps.Keys(found.nodes)) {
		if _, isClaim := claimOfSite(site); !isClaim {
			onNodes = append(onNodes, site)
		} else if r.osdAt(site) == nil {
			last = []string{site}
		}
	}
	return append(decide.CollectOver(onNodes, nodes), last...)
}
