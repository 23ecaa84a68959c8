package steps

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/cephcsi"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// Outcome is the result for one volume or snapshot of ceph-csi.
type Outcome struct {
	Object string `json:"object"`
	Claim  string `json:"claim,omitempty"` // or the VolumeSnapshot, as NAMESPACE/NAME
	// Stays is the reason why ceph-csi keeps it. It is "" if it has moved, or would move.
	Stays string `json:"stays,omitempty"`
}

// movable is a PersistentVolume or a VolumeSnapshotContent. It is stored before its objects are deleted, and until they exist again.
type movable struct {
	Volume   json.RawMessage `json:"volume,omitempty"`
	Content  json.RawMessage `json:"content,omitempty"`
	Snapshot json.RawMessage `json:"snapshot,omitempty"`

	Outcome

	hasBegun bool
}

const (
	keyOriginal = "original"
	// The labels of the ConfigMaps with the original objects. Those of moved volumes allow a return to ceph-csi.
	labelMoving = "moving"
	labelMoved  = "moved"
)

func (m movable) savedName() string {
	return fmt.Sprintf("%s-volume-%.8x", state.Name, sha256.Sum256([]byte(m.Object)))
}

// isOwnHandle reports whether one of ceph-csi's handles belongs to this cluster.
func (t *Takeover) isOwnHandle(text string) bool {
	handle, err := volumeid.ParseForeign(text)
	return err == nil && t.isOwnClusterID(handle.Cluster)
}

func (t *Takeover) isOwnClusterID(id string) bool {
	return id == t.Namespace() || slices.ContainsFunc(t.planned("CephFilesystemSubVolumeGroup"), func(group fields) bool {
		spec, _ := group["spec"].(fields)
		return spec["clusterID"] == id
	})
}

// findMovable lists the interrupted moves first.
func (t *Takeover) findMovable(ctx context.Context) (all []movable, err error) {
	saved, err := list[configMap](ctx, t.client, "configmaps", "--selector="+state.Label+"="+labelMoving)
	if err != nil {
		return nil, err
	}
	for _, s := range saved {
		m := movable{hasBegun: true}
		if err := json.Unmarshal([]byte(s.Data[keyOriginal]), &m); err != nil {
			return nil, fmt.Errorf("read the ConfigMap %s: %w", s.Metadata.Name, err)
		}
		all = append(all, m)
	}
	volumes, err := t.findVolumes(ctx)
	if err != nil {
		return nil, err
	}
	snapshots, err := t.findSnapshots(ctx)
	for _, m := range slices.Concat(volumes, snapshots) {
		if !slices.ContainsFunc(all, func(started movable) bool { return started.Object == m.Object }) {
			all = append(all, m)
		}
	}
	return all, err
}

func (t *Takeover) findVolumes(ctx context.Context) (found []movable, err error) {
	volumes, err := list[json.RawMessage](ctx, t.client, "persistentvolumes")
	for _, text := range volumes {
		var pv cephcsi.PersistentVolume
		var state volumeState
		if err := errors.Join(json.Unmarshal(text, &pv), json.Unmarshal(text, &state)); err != nil {
			return nil, fmt.Errorf("read a PersistentVolume: %w", err)
		}
		if _, isCephCSI := pv.Driver(); !isCephCSI ||
			!t.isOwnHandle(pv.Spec.CSI.VolumeHandle) && !t.isOwnClusterID(pv.Spec.CSI.VolumeAttributes["clusterID"]) {
			continue
		}
		m := movable{Volume: text, Outcome: Outcome{Object: "persistentvolume/" + pv.Metadata.Name, Stays: pv.WhyNotAdoptable()}}
		if claim := pv.Spec.ClaimRef; claim != nil {
			m.Claim = claim.Namespace + "/" + claim.Name
		}
		if state.Metadata.DeletionTimestamp != "" || state.Status.Phase != "Bound" && pv.Spec.ReclaimPolicy == "Delete" {
			m.Stays = "it is being deleted, or waits for its claim"
		}
		found = append(found, m)
	}
	return found, err
}

type volumeState struct {
	Metadata metadata
	Spec     struct{ CSI struct{ Driver string } }
	Status   struct{ Phase string }
}

// Volumes moves the unused volumes and the snapshots from ceph-csi to Holdfast's drivers. If only is not empty, it names the objects or
// their claims.
func (t *Takeover) Volumes(ctx context.Context, only []string, dryRun bool) (outcomes []Outcome, r Remains, err error) {
	if !t.IsFinished() {
		return nil, r, fault.New(fault.Precondition, "Holdfast's drivers start with `kubectl holdfast takeover finish`: run that first")
	}
	all, err := t.choose(ctx, only)
	if err != nil {
		return nil, r, err
	}
	for _, m := range all {
		if m.Stays == "" && !dryRun {
			t.Progress("moving " + m.Object)
			if m.Stays, err = t.move(ctx, m); err != nil {
				return outcomes, r, fmt.Errorf("move %s: %w", m.Object, err)
			}
		}
		outcomes = append(outcomes, m.Outcome)
	}
	if !dryRun {
		r, err = t.remains(ctx)
	}
	return outcomes, r, err
}

// choose sets the reason for everything that cannot move now.
func (t *Takeover) choose(ctx context.Context, only []string) ([]movable, error) {
	all, err := t.findMovable(ctx)
	if err != nil {
		return nil, err
	}
	names := func(m movable) []string { return []string{m.Claim, path.Base(m.Object)} }
	for _, name := range only {
		if !slices.ContainsFunc(all, func(m movable) bool { return slices.Contains(names(m), name) }) {
			return nil, fault.New(fault.NotFound, "ceph-csi has no volume or snapshot %q: name it as NAMESPACE/CLAIM", name)
		}
	}
	all = slices.DeleteFunc(all, func(m movable) bool {
		return len(only) > 0 && !slices.ContainsFunc(names(m), func(name string) bool { return slices.Contains(only, name) })
	})
	if len(all) == 0 {
		return nil, nil
	}
	if err := t.checkNodesRespond(ctx); err != nil {
		return nil, err
	}
	known := map[storage.Driver][]volumeapi.Adoptable{}
	for i, m := range all {
		if m.Volume != nil && m.Stays == "" && !m.hasBegun {
			if all[i].Stays, err = t.whyVolumeStays(ctx, m, known); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// checkNodesRespond is needed because the pods of a silent node may still write, although Kubernetes shows none.
func (t *Takeover) checkNodesRespond(ctx context.Context) error {
	type condition struct{ Type, Status string }
	nodes, err := list[struct {
		Metadata metadata
		Status   struct{ Conditions []condition }
	}](ctx, t.client, "nodes")
	for _, n := range nodes {
		if !slices.Contains(n.Status.Conditions, condition{"Ready", "True"}) {
			return fault.New(fault.Precondition, "the node %s is not ready, so it may still use volumes: repair it, or power it off and remove it",
				n.Metadata.Name)
		}
	}
	return err
}

// whyVolumeStays checks that Holdfast's driver finds the volume in ceph-csi's journal. known caches the responses.
func (t *Takeover) whyVolumeStays(ctx context.Context, m movable, known map[storage.Driver][]volumeapi.Adoptable) (string, error) {
	var pv cephcsi.PersistentVolume
	if err := json.Unmarshal(m.Volume, &pv); err != nil {
		return "", err
	}
	driver, _ := pv.Driver()
	if known[driver] == nil {
		result, err := t.client.In("deployment/"+cephcsi.Service(driver), "csi").Run(ctx, command.Cmd{
			Name: "holdfast", Args: []string{"volume", "adopt", "list", "--admin-socket=/csi/admin.sock", "--output=json"},
		})
		var listed []volumeapi.Adoptable
		if invalid := json.Unmarshal(result.Stdout, &listed); invalid != nil { // it also fails if only some pools cannot be read
			return "", fmt.Errorf("list the volumes with Holdfast's driver, which may still be starting: %w", cmp.Or(err, invalid))
		}
		known[driver] = listed
	}
	i := slices.IndexFunc(known[driver], func(a volumeapi.Adoptable) bool { return a.ID == pv.Spec.CSI.VolumeHandle })
	if i < 0 {
		return "Holdfast's driver does not find it in ceph-csi's journal; it learns of the pools within minutes of `finish`", nil
	}
	if refused := known[driver][i].Refused; refused != "" {
		return refused, nil
	}
	return t.whyUsed(ctx, &pv)
}

// whyUsed also counts pods that have not started yet.
func (t *Takeover) whyUsed(ctx context.Context, pv *cephcsi.PersistentVolume) (string, error) {
	attachments, err := list[struct {
		Spec struct {
			NodeName string
			Source   struct{ PersistentVolumeName string }
		}
	}](ctx, t.client, "volumeattachments")
	if claim := pv.Spec.ClaimRef; err == nil && claim != nil {
		if user, err := t.podWithClaim(ctx, claim.Namespace, claim.Name); err != nil || user != "" {
			return "the pod " + user + " uses it: stop the workload, and repeat this command", err
		}
	}
	for _, a := range attachments {
		if a.Spec.Source.PersistentVolumeName == pv.Metadata.Name {
			return "it is still attached to " + a.Spec.NodeName + ": wait for ceph-csi; `kubectl describe volumeattachments` shows its errors", nil
		}
	}
	return "", err
}

func (t *Takeover) podWithClaim(ctx context.Context, namespace, claim string) (string, error) {
	pods, err := list[struct {
		Metadata metadata
		Spec     struct {
			Volumes []struct {
				Name                  string
				PersistentVolumeClaim struct{ ClaimName string }
				Ephemeral             *struct{}
			}
		}
	}](ctx, t.in(namespace), "pods", "--field-selector=status.phase!=Failed,status.phase!=Succeeded")
	for _, p := range pods {
		for _, v := range p.Spec.Volumes {
			if v.PersistentVolumeClaim.ClaimName == claim || v.Ephemeral != nil && p.Metadata.Name+"-"+v.Name == claim {
				return p.Metadata.Name, nil
			}
		}
	}
	return "", err
}

// move returns the reason if the object stays with ceph-csi after all.
func (t *Takeover) move(ctx context.Context, m movable) (stays string, err error) {
	if !m.hasBegun {
		text, err := json.Marshal(m)
		if err != nil {
			return "", err
		}
		saved := newConfigMap(m.savedName(), labelMoving, map[string]string{keyOriginal: string(text)})
		if _, err := t.client.Run(ctx, saved, "apply", "--server-side", "--force-conflicts"); err != nil {
			return "", err
		}
	}
	if m.Volume == nil {
		stays, err = t.moveSnapshot(ctx, m)
	} else if stays, err = t.moveVolume(ctx, m); stays != "" { // the next command continues
		return stays, err
	}
	if err != nil {
		return "", err
	}
	return stays, t.client.Patch(ctx, "configmap/"+m.savedName(),
		fields{"metadata": fields{"labels": fields{state.Label: labelMoved}}})
}

func (t *Takeover) moveVolume(ctx context.Context, m movable) (stays string, err error) {
	var pv cephcsi.PersistentVolume
	var before, now volumeState
	if err := errors.Join(json.Unmarshal(m.Volume, &pv), json.Unmarshal(m.Volume, &before), t.client.Get(ctx, &now, m.Object)); err != nil {
		return "", err
	}
	if now.Metadata.UID == before.Metadata.UID {
		if stays, err := t.deleteVolume(ctx, m.Object, &pv); err != nil || stays != "" {
			return stays, err
		}
	}
	driver, _ := pv.Driver()
	if err := t.client.Create(ctx, pv.AdoptedCopy(driver, t.Namespace())); err != nil || before.Status.Phase != "Bound" {
		return "", err
	}
	if err := t.awaitClaim(ctx, pv.Spec.ClaimRef.Namespace, pv.Spec.ClaimRef.Name); err != nil {
		return "", err
	}
	return "", t.client.Patch(ctx, m.Object, reclaimPolicy(pv.Spec.ReclaimPolicy))
}

func reclaimPolicy(policy string) fields {
	return fields{"spec": fields{"persistentVolumeReclaimPolicy": policy}}
}

// deleteVolume checks for users again once the deletion has started, because Kubernetes attaches no such volume.
func (t *Takeover) deleteVolume(ctx context.Context, target string, pv *cephcsi.PersistentVolume) (stays string, err error) {
	if stays, err := t.whyUsed(ctx, pv); err != nil || stays != "" {
		return stays, err
	}
	if err := t.client.Patch(ctx, target, reclaimPolicy("Retain")); err != nil {
		return "", err
	}
	if err := t.client.Delete(ctx, target, "--wait=false"); err != nil {
		return "", err
	}
	if stays, err := t.whyUsed(ctx, pv); err != nil || stays != "" {
		return stays, err
	}
	if err := removeFinalizers(ctx, t.client, target); err != nil {
		return "", err
	}
	return "", t.client.Delete(ctx, target)
}

func (t *Takeover) awaitClaim(ctx context.Context, namespace, name string) error {
	return await(ctx, func() error {
		var claim volumeState
		err := t.in(namespace).Get(ctx, &claim, "persistentvolumeclaim/"+name)
		if err == nil && claim.Metadata.Name != "" && claim.Status.Phase != "Bound" {
			err = fault.New(fault.Busy, "the claim %s/%s is %s", namespace, name, claim.Status.Phase)
		}
		return err
	})
}
