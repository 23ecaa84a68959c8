package keyrotation

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/csiuser"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// unusedKeyTime is how long no client must have been connected with a key before it is removed. It outlasts a client's search for another
// monitor, and kubelet's delay in updating a mounted Secret.
const unusedKeyTime = 2 * time.Minute

// unusedGenerations has the time since which each earlier generation of the CSI users has had no connection.
type unusedGenerations struct {
	since     map[int64]time.Time
	checkedAt time.Time
}

// maxCheckGap is the longest time between two checks that counts as observed. After a loss of the quorum, clients are still reconnecting.
const maxCheckGap = observe.ResyncInterval + observe.CephTimeout + 15*time.Second

func (c *Controller) swapUnused(next unusedGenerations) (last unusedGenerations) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, c.unused = c.unused, next
	return last
}

// renewCSIKeys creates the CSI users of the wanted generation, and removes those that are no longer needed.
func (k Renewal) renewCSIKeys(ctx context.Context, c ceph.Cluster, spec v1alpha1.CSIKeysSpec) (err error) {
	before := k.swapUnused(unusedGenerations{}) // a failure restarts the wait
	var warnings []string
	defer func() { k.warnings.Set("spec.security.cephx.csi: ", warnings) }()
	if k.id, err = k.copyKeys(ctx, c, 0); err != nil || spec.KeyRotationPolicy != v1alpha1.KeyGenerationPolicy {
		return err
	}
	current, prior := k.id.CSIGenerations()
	if spec.KeyGeneration > current {
		if err := k.addCSIUsers(ctx, c, current, spec); err != nil {
			return err
		}
		_, err = k.copyKeys(ctx, c, 0)
		return err
	}
	if len(prior) <= spec.KeepPriorKeyCountMax || k.published.Load() != current {
		return nil
	}
	if warnings, err = k.removeCSIUsers(ctx, c, prior[spec.KeepPriorKeyCountMax:], before); err != nil {
		return err
	}
	_, err = k.copyKeys(ctx, c, 0)
	return err
}

func (k Renewal) addCSIUsers(ctx context.Context, c commands.Conn, current int64, spec v1alpha1.CSIKeysSpec) error {
	keyType, _ := config.ParseKeyType(spec.KeyType) // the API server allows only the known types, and ""
	types, err := admin.ReadKeyTypes(ctx, c)
	if err != nil {
		return err
	}
	if keyType > min(types.OfDaemons(), k.Ceph.KeyType()) {
		return fault.New(fault.Precondition, "csi.keyType: %s needs Ceph 19.2.6 or 20.2.4 in the images of the daemons and of the operator: "+
			"upgrade first, or leave the field out", keyType)
	}
	return admin.AddCSIUsers(ctx, c, current, spec.KeyGeneration, keyType)
}

// removeCSIUsers removes the generations that have been unused for long enough, and returns why each of the others stays. A mount whose
// user is removed hangs when it next connects to a monitor, and loses its unwritten data.
func (k Renewal) removeCSIUsers(
	ctx context.Context, c ceph.Cluster, generations []int64, before unusedGenerations,
) (kept []string, err error) {
	connected, err := admin.ConnectedHosts(ctx, c)
	if err != nil {
		return nil, err
	}
	unused := unusedGenerations{since: map[int64]time.Time{}, checkedAt: time.Now()}
	for _, generation := range generations {
		reason, err := k.whyMountsMayRemain(ctx, generation)
		if err != nil {
			return kept, err
		}
		hosts := slices.Concat(connected[csiuser.Name(config.Node, generation)], connected[csiuser.Name(config.Provisioner, generation)])
		since := before.since[generation]
		if since.IsZero() || time.Since(before.checkedAt) > maxCheckGap {
			since = time.Now()
		}
		switch {
		case len(hosts) > 0:
			reason = "clients at " + plural.List(slices.Compact(slices.Sorted(slices.Values(hosts))), maxAwaitedNames) +
				" use them: drain these nodes one after another"
		case reason != "":
		case time.Since(since) < unusedKeyTime:
			unused.since[generation], reason = since, "clients may still reconnect: wait a few minutes"
		default:
			if err := admin.RemoveCSIUsers(ctx, c, generation); err != nil {
				return kept, err
			}
			k.Log.Info("removed the unused keys of the CSI services", "generation", generation)
			continue
		}
		kept = append(kept, fmt.Sprintf("the keys of generation %d are still valid, because %s", generation, reason))
	}
	k.swapUnused(unused)
	return kept, nil
}

// whyMountsMayRemain names nodes that may use a generation although they are cut off from the monitors, or returns "". A volume that was
// attached before the next generation was created cannot have a newer key. One that was attached just after that may still have got the
// old key, so a node that is not ready counts too.
func (k Renewal) whyMountsMayRemain(ctx context.Context, generation int64) (string, error) {
	next, prior := k.id.CSIGenerations()
	for _, other := range prior {
		if other > generation && k.id.Renewed.Keys[csiuser.Name(config.Node, other)] != "" {
			next = other
		}
	}
	replaced, err := config.KeyCreated(k.id.Renewed.Keys[csiuser.Name(config.Node, next)])
	if err != nil {
		return "", err
	}
	var attachments storagev1.VolumeAttachmentList
	if err := k.List(ctx, &attachments); err != nil {
		return "", fmt.Errorf("list the attached volumes: %w", err)
	}
	var names []string
	for _, a := range attachments.Items {
		if observe.IsOwnDriver(a.Spec.Attacher) && !a.CreationTimestamp.After(replaced) {
			names = append(names, a.Spec.NodeName)
		}
	}
	slices.Sort(names)
	if len(names) > 0 {
		return "volumes on " + plural.List(slices.Compact(names), maxAwaitedNames) +
			" were attached before their renewal: drain these nodes one after another", nil
	}
	nodes, err := observe.Nodes(ctx, k.Client)
	for _, n := range nodes {
		if !n.Ready {
			return "the node " + n.Name + " is not ready, and may have mounts that use them: repair or delete the node", err
		}
	}
	return "", err
}

// RenewCSISecret updates the entries of a Secret that have one of the cluster's earlier keys.
func (k Renewal) RenewCSISecret(ctx context.Context, name string, users manifests.Users) error {
	if current, _ := k.id.CSIGenerations(); current == 0 {
		return nil
	}
	var secret corev1.Secret
	key := client.ObjectKey{Namespace: k.cluster.Namespace, Name: name}
	if err := k.Get(ctx, key, &secret); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the Secret %s: %w", name, err)
	}
	if renewed := k.id.RenewedEntries(secret.Data, users); len(renewed) > 0 {
		return workloads.AddToSecret(ctx, k.Client, key, renewed)
	}
	return nil
}

// maxAwaitedNames is how many of the nodes or daemons that a renewal waits for are listed by name.
const maxAwaitedNames = 10
