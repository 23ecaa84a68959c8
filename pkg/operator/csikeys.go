package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	cephcluster "github.com/holdfast-storage/holdfast/pkg/internal/admin/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/keys/csiuser"
)

// unusedKeyTime is how long no client must have been connected with a key before it is removed. It outlasts a client's search for another
// monitor, and kubelet's delay in updating a mounted Secret.
const unusedKeyTime = 2 * time.Minute

// unusedGenerations has the time since which each earlier generation of the CSI users has had no connection.
type unusedGenerations map[int64]time.Time

// renewCSIKeys creates the CSI users of the wanted generation, and removes those that are no longer needed.
func (k keyRenewal) renewCSIKeys(ctx context.Context, c cephcluster.ClientCluster, spec v1alpha1.CSIKeysSpec) (err error) {
	before := k.keys.unused
	k.keys.unused = nil // a failure restarts the wait
	var warnings []string
	defer func() { k.keys.warnings.set("spec.security.cephx.csi: ", warnings) }()
	if k.id, err = k.copyKeys(ctx, c, 0); err != nil || spec.KeyRotationPolicy != v1alpha1.KeyGenerationPolicy {
		return err
	}
	current, prior := k.id.csiGenerations()
	if spec.KeyGeneration > current {
		if err := k.addCSIUsers(ctx, c, current, spec); err != nil {
			return err
		}
		_, err = k.copyKeys(ctx, c, 0)
		return err
	}
	if len(prior) <= spec.KeepPriorKeyCountMax {
		return nil
	}
	if warnings, err = k.removeCSIUsers(ctx, c, prior[spec.KeepPriorKeyCountMax:], before); err != nil {
		return err
	}
	_, err = k.copyKeys(ctx, c, 0)
	return err
}

func (k keyRenewal) addCSIUsers(ctx context.Context, c cephadmin.Conn, current int64, spec v1alpha1.CSIKeysSpec) error {
	keyType, _ := daemon.ParseKeyType(spec.KeyType) // the API server allows only the known types, and ""
	types, err := cephcluster.ReadKeyTypes(ctx, c)
	if err != nil {
		return err
	}
	if keyType > min(types.OfDaemons(), k.Ceph.KeyType()) {
		return fault.New(fault.Precondition, "csi.keyType: %s needs Ceph 19.2.6 or 20.2.4 in the images of the daemons and of the operator: "+
			"upgrade first, or leave the field out", keyType)
	}
	return cephcluster.AddCSIUsers(ctx, c, current, spec.KeyGeneration, keyType)
}

// removeCSIUsers removes the generations that have been unused for long enough, and returns why each of the others stays. A mount whose
// user is removed hangs when it next connects to a monitor, and loses its unwritten data.
func (k keyRenewal) removeCSIUsers(
	ctx context.Context, c cephcluster.ClientCluster, generations []int64, before unusedGenerations,
) (kept []string, err error) {
	connected, err := cephcluster.ConnectedHosts(ctx, c)
	if err != nil {
		return nil, err
	}
	unknown, err := k.whyMountsAreUnknown(ctx)
	if err != nil {
		return nil, err
	}
	unused := unusedGenerations{}
	for _, generation := range generations {
		hosts := slices.Concat(connected[csiuser.Name(daemon.Node, generation)], connected[csiuser.Name(daemon.Provisioner, generation)])
		since, reason := before[generation], unknown
		if since.IsZero() {
			since = time.Now()
		}
		switch {
		case len(hosts) > 0:
			reason = "clients at " + listSome(slices.Compact(slices.Sorted(slices.Values(hosts)))) + " use them: drain these nodes one after another"
		case reason != "":
		case time.Since(since) < unusedKeyTime:
			unused[generation], reason = since, "clients may still reconnect: wait a few minutes"
		default:
			if err := cephcluster.RemoveCSIUsers(ctx, c, generation); err != nil {
				return kept, err
			}
			k.Log.Info("removed the unused keys of the CSI services", "generation", generation)
			continue
		}
		kept = append(kept, fmt.Sprintf("the keys of generation %d are still valid, because %s", generation, reason))
	}
	k.keys.unused = unused
	return kept, nil
}

// whyMountsAreUnknown names a node that may be cut off from the monitors, or returns "". Its mounts need their key when it returns.
func (k keyRenewal) whyMountsAreUnknown(ctx context.Context) (string, error) {
	nodes, err := k.nodes(ctx)
	for _, n := range nodes {
		if !n.Ready {
			return "the node " + n.Name + " is not ready, and may have mounts that use them: repair or delete the node", err
		}
	}
	return "", err
}

func listSome(names []string) string {
	const shown = 10
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
