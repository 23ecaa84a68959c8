package devicesets

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// DescribeStuck names a volume that could move with its daemon, but is attached to a dead node. It returns "" if there is none.
func (c *Claims) DescribeStuck(ctx context.Context, api client.Reader, nodes []decide.Node) (string, error) {
	movable := map[string]string{} // claims, by volume
	for _, claim := range c.Monitors {
		movable[claim.Spec.VolumeName] = claim.Name
	}
	for _, o := range filter(c.OSDs, (*OSD).isPortable) {
		movable[o.Data.Spec.VolumeName] = o.Data.Name
	}
	if len(movable) == 0 {
		return "", nil
	}
	var list storagev1.VolumeAttachmentList
	if err := api.List(ctx, &list); err != nil {
		return "", fmt.Errorf("list the VolumeAttachments: %w", err)
	}
	for _, a := range list.Items {
		volume, node := a.Spec.Source.PersistentVolumeName, a.Spec.NodeName
		i := slices.IndexFunc(nodes, func(n decide.Node) bool { return n.Name == node })
		if volume == nil || movable[*volume] == "" || i >= 0 && nodes[i].Ready {
			continue
		}
		text := fmt.Sprintf("the claim %s cannot move while it is attached to %s (VolumeAttachment %s). ", movable[*volume], node, a.Name)
		if i < 0 {
			return text + "That node was deleted: make sure that it is powered off. Kubernetes detaches the volume within about 7 minutes", nil
		}
		return text + "That node is not ready: bring it back, or power it off and then run `" + OutOfServiceCommand(node) + "`", nil
	}
	return "", nil
}

// OutOfServiceCommand returns the command that makes Kubernetes detach the volumes of a dead node.
func OutOfServiceCommand(node string) string {
	return "kubectl taint nodes " + shell.Quote(node) + " " + shell.Quote(corev1.TaintNodeOutOfService+"=nodeshutdown:NoExecute")
}
