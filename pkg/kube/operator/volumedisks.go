package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
)

// volumeDisks finds the PersistentVolumes that may be disks of a node. An unused one looks like any other blank disk to an agent.
type volumeDisks struct {
	api   client.Reader
	local []corev1.PersistentVolume
	// names has the CSI volumes by their names in a Node's status.
	names map[corev1.UniqueVolumeName]string
}

func newVolumeDisks(ctx context.Context, api client.Reader) (volumeDisks, error) {
	v := volumeDisks{api: api, names: map[corev1.UniqueVolumeName]string{}}
	var list corev1.PersistentVolumeList
	if err := api.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return v, fmt.Errorf("list the PersistentVolumes, whose disks must not become OSDs: %w", err)
	}
	for _, pv := range list.Items {
		if source := pv.Spec.CSI; source == nil {
			v.local = append(v.local, pv)
		} else {
			v.names[corev1.UniqueVolumeName("kubernetes.io/csi/"+source.Driver+"^"+source.VolumeHandle)] = pv.Name
		}
	}
	return v, nil
}

// encode returns the content of agentapi.VolumesFile.
func (v volumeDisks) encode(ctx context.Context, name string) ([]byte, error) {
	var node corev1.Node
	if err := v.api.Get(ctx, client.ObjectKey{Name: name}, &node); err != nil {
		return nil, fmt.Errorf("read the node %s: %w", name, err)
	}
	found := []agentapi.Volume{}
	for _, pv := range v.local {
		var path string
		if pv.Spec.Local != nil {
			path = pv.Spec.Local.Path
		} else if pv.Spec.HostPath != nil && strings.HasPrefix(pv.Spec.HostPath.Path, "/dev/") {
			path = pv.Spec.HostPath.Path
		}
		if path != "" && mayBeOn(&node, pv.Spec.NodeAffinity) {
			found = append(found, agentapi.Volume{Name: pv.Name, Path: path})
		}
	}
	for _, attached := range node.Status.VolumesAttached {
		// Holdfast's own volumes are never disks, and change too often. One of a former in-tree plug-in has no spec.csi.
		if driver, handle, _ := strings.Cut(string(attached.Name), "^"); handle != "" && !strings.HasSuffix(driver, ".csi.holdfast.io") {
			found = append(found, agentapi.Volume{Name: cmp.Or(v.names[attached.Name], handle), Handle: handle})
		}
	}
	slices.SortFunc(found, func(a, b agentapi.Volume) int { return cmp.Compare(a.Name, b.Name) })
	return json.Marshal(found)
}

func mayBeOn(node *corev1.Node, affinity *corev1.VolumeNodeAffinity) bool {
	if affinity == nil || affinity.Required == nil {
		return true
	}
	matches, err := nodeaffinity.NewLazyErrorNodeSelector(affinity.Required).Match(node)
	return matches || err != nil
}
