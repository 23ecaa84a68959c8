package rescue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// rebuild builds a monitor's store from the OSDs, when no store is left. Each node in turn adds the data from its OSDs to the database, and
// the last node builds the store. Each node records that it has finished, so an interrupted rebuild resumes.
func (r *rescuer) rebuild(ctx context.Context, found foundStores) error {
	claims := r.osdSites(func(o *devicesets.OSD) bool { return o.UUID != "" })
	if found.osds+len(claims) == len(found.lockedDisks) {
		return fault.New(fault.Precondition, "no node has a monitor store or a readable OSD of the cluster %s%s",
			r.objects.FSID, reasons(append(found.storeProblems(), found.lockedDisks...), found.unresponsive))
	}
	nodes, err := observe.Nodes(ctx, r.Client)
	if err != nil {
		return err
	}
	order := r.collectionOrder(found, nodes)
	if len(order) == 0 {
		return fault.New(fault.Precondition, "no node and no monitor's claim responds, so the new store has no place")
	}
	sites := slices.Concat(claims, order)
	known, err := observe.MonitorList(ctx, r.Client, client.ObjectKeyFromObject(r.cluster))
	if err != nil {
		return err
	}
	// The approval of an earlier rebuild must not apply if the monitors are lost again.
	token, err := approval.TokenOf([]any{r.objects.FSID, "rebuild", sites, found.unresponsive, r.cluster.UID, known.Last})
	if err != nil {
		return err
	}
	if found.keyless, err = (osdKeys{r.Client, client.ObjectKeyFromObject(r.cluster)}).recordMissing(ctx, found.unlocked); err != nil {
		return err
	}
	if !r.approved(token) {
		return fault.New(fault.Precondition, "your approval: %s. %s", r.describeRebuild(sites, found), approval.Command(r.cluster, token))
	}
	if claims, err = r.openOSDClaims(ctx, claims, found, token); err != nil {
		return err
	}
	return r.buildStore(ctx, found, slices.Concat(claims, order), token)
}

// buildStore reads the OSDs of the sites in the given order, and creates the store on the last one.
func (r *rescuer) buildStore(ctx context.Context, found foundStores, order []string, token string) error {
	exists, err := r.identity(ctx, found)
	if err != nil {
		return err
	}
	if !exists {
		created, err := r.newIdentity(ctx)
		if err != nil {
			return err
		}
		if err := r.Create(ctx, created, workloads.FieldOwner); err != nil {
			return fmt.Errorf("create the Secret with the cluster's fsid and keys: %w", err)
		}
	}
	id, err := identity.Read(ctx, r.Client, client.ObjectKeyFromObject(r.cluster), r.objects.FSID)
	if err != nil {
		return err
	}
	osds, from := 0, ""
	var left []string
	for _, node := range order {
		r.Log.Info("rebuilding the monitors' database from the OSDs", "node", node)
		done, err := found.nodes[node].Collect(ctx, rescue.Collection{Name: token, From: from})
		if err != nil {
			return fmt.Errorf("read the OSDs on %s: %w", node, err)
		}
		osds, left, from = osds+len(done.OSDs), append(left, done.Left...), found.at[node]
	}
	if osds == 0 {
		return fault.New(fault.Precondition, "no OSD of the cluster %s can be read: %s", r.objects.FSID, strings.Join(left, "; "))
	}
	if len(left) > 0 {
		r.Log.Warn("some OSDs cannot be read", "disks", left)
	}
	monitor, err := r.nextMonitor(ctx, found)
	if err != nil {
		return err
	}
	more, err := r.users(ctx)
	if err != nil {
		return err
	}
	keyring, err := id.CurrentKeyring()
	if err != nil {
		return err
	}
	if _, err := found.nodes[order[len(order)-1]].Rebuild(ctx,
		rescue.Rebuild{Name: token, Monitor: monitor, Keyring: append(keyring, more...)}); err != nil {
		return fmt.Errorf("create the store of mon.%s: %w", monitor, err)
	}
	return nil
}

// users returns a keyring of the metadata servers, gateways and Ceph users whose keys are in Secrets, so that those keys stay valid.
func (r *rescuer) users(ctx context.Context) ([]byte, error) {
	var servers appsv1.DeploymentList
	if err := r.List(ctx, &servers, client.InNamespace(r.objects.Namespace),
		client.MatchingLabels{pods.LabelCluster: r.objects.Name}); err != nil {
		return nil, fmt.Errorf("list the daemons: %w", err)
	}
	var clients v1alpha1.CephClientList
	if err := r.List(ctx, &clients, client.InNamespace(r.objects.Namespace)); err != nil {
		return nil, fmt.Errorf("list the Ceph users: %w", err)
	}
	entities := map[string]config.Entity{} // keyed by Secret name
	for _, d := range servers.Items {
		if ref := workloads.RefOf(&d); ref.Kind == config.MDS || ref.Kind == config.RGW {
			entities[d.Name] = config.Entity{Name: ref.Entity(), Caps: config.CapsOf(ref)}
		}
	}
	for i := range clients.Items {
		entities[identity.ClientSecretName(&clients.Items[i])] = config.Entity{Name: "client." + clients.Items[i].Name,
			Caps: clients.Items[i].Spec.Caps}
	}
	var list []config.Entity
	for _, name := range slices.Sorted(maps.Keys(entities)) {
		var secret corev1.Secret
		if err := r.Get(ctx, client.ObjectKey{Namespace: r.objects.Namespace, Name: name}, &secret); apierrors.IsNotFound(err) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("read the key of %s: %w", entities[name].Name, err)
		}
		e := entities[name]
		var err error
		if e.Key, err = config.ParseKeyring(secret.Data["keyring"], e.Name); err == nil { // an entity without a key gets a new one later
			list = append(list, e)
		}
	}
	return config.EncodeKeyring(list...), nil
}

// nextMonitor returns an ID that no monitor has had.
func (r *rescuer) nextMonitor(ctx context.Context, found foundStores) (string, error) {
	known, err := observe.MonitorList(ctx, r.Client, client.ObjectKeyFromObject(r.cluster))
	last := known.Last
	for _, m := range known.Monitors {
		last = decide.NewestID(last, m.ID)
	}
	for _, s := range found.stores {
		for _, id := range append([]string{s.ID}, s.Members...) {
			last = decide.NewestID(last, id)
		}
	}
	return decide.NextID(last), err
}

// reasons formats the problems and the unresponsive nodes.
func reasons(wrong, dark []string) string {
	if len(dark) > 0 {
		wrong = append(wrong, strings.Join(dark, ", ")+" does not respond")
	}
	if len(wrong) == 0 {
		return ": is the cluster ID correct?"
	}
	return ": " + strings.Join(wrong, "; ")
}

// describeRebuild describes the rebuild for the approval request.
func (r *rescuer) describeRebuild(order []string, found foundStores) string {
	text := fmt.Sprintf("no monitor store is intact, so the monitors' database is rebuilt from the OSDs on %s. "+
		"The OSDs are stopped during the rebuild", strings.Join(order, ", "))
	if wrong := found.storeProblems(); len(wrong) > 0 {
		text += " (" + strings.Join(wrong, "; ") + ")"
	}
	text += ". Data that was stored only on the monitors will be lost: settings from `ceph config`, and Ceph users that Holdfast did " +
		"not create"
	if len(found.lockedDisks) > 0 {
		text += "; the encrypted data on " + strings.Join(found.lockedDisks, ", ") + " is lost too, unless you apply the file of " +
			"`kubectl holdfast keys export` before approving"
	}
	if found.keyless > 0 {
		text += "; no Secret has the key of " + plural.Count(found.keyless, "open encrypted OSD") + ", so do not restart the nodes before you " +
			"have applied a key export or replaced these OSDs"
	}
	if len(found.nodesWithKeys) == 0 && r.cluster.Spec.Adopt != "" {
		text += fmt.Sprintf(
			"; the passphrase of encrypted volumes will also be lost, unless you apply your saved copy of the Secret %s before approving",
			pods.IdentityName(r.cluster.Name))
	}
	if len(found.unresponsive) > 0 {
		text += ". " + strings.Join(found.unresponsive,
			", ") + " does not respond, so its OSDs are skipped: they will rejoin when the node is back"
	}
	return text
}
