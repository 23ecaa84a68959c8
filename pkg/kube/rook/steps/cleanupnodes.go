package steps

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// eraseTimeout includes the download of the image.
const eraseTimeout = 5 * time.Minute

// rookFiles returns Rook's dataDirHostPath, and the entries in it that belong to this cluster. They have the keys of the administrator,
// the monitors and the OSDs. Other entries stay, because Holdfast may use the same directory.
func rookFiles(p state.Plan, namespace string) (dir string, entries []string) {
	for _, d := range p.Daemons {
		if d.Dir != "" {
			dir = path.Dir(d.Dir)
		}
	}
	entries = []string{namespace, "exporter", "mon-a"}
	for id := "a"; id != p.LastMonitor && len(id) <= len(p.LastMonitor); { // a node may still have a monitor that Rook has replaced
		id = decide.NextID(id)
		entries = append(entries, "mon-"+id)
	}
	return dir, entries
}

func erasedKey(node string) string { return fmt.Sprintf("erased-%.8x", sha256.Sum256([]byte(node))) }

// findNodeFiles lists every node that has not been cleaned, because Rook's jobs leave the administrator's key also on nodes without OSDs.
func (c *cleanup) findNodeFiles(ctx context.Context) (found []Remnant, err error) {
	type condition struct{ Type, Status string }
	nodes, err := list[struct {
		Metadata metadata
		Status   struct{ Conditions []condition }
	}](ctx, c.client, "nodes", "--selector=kubernetes.io/os=linux")
	dir, entries := rookFiles(c.Plan, c.Namespace())
	isErased := func(hostPath string) bool {
		return slices.ContainsFunc(entries, func(entry string) bool {
			return strings.HasPrefix(path.Clean(hostPath)+"/", path.Join(dir, entry)+"/")
		})
	}
	for _, n := range nodes {
		node := n.Metadata.Name
		if c.entries[erasedKey(node)] != "" {
			continue
		}
		r := Remnant{Kind: NodeFiles, Name: "node/" + node, Detail: "Rook's keys, logs and old monitor stores in " + dir, stage: ofOthers}
		r.remove = func(ctx context.Context) error {
			return c.once(ctx, erasedKey(node), func() error { return c.erase(ctx, node, dir, entries) })
		}
		r.UsedBy = c.podsThat(func(p pod) bool {
			for _, v := range p.Spec.Volumes {
				if p.Spec.NodeName == node && isErased(v.HostPath.Path) {
					return true
				}
			}
			return false
		})
		if !slices.Contains(n.Status.Conditions, condition{"Ready", "True"}) {
			r.Stays = "the node is not ready: repeat the command when it is"
		}
		found = append(found, r)
	}
	return found, err
}

// erase runs a pod with the monitors' image.
func (c *cleanup) erase(ctx context.Context, node, dir string, entries []string) error {
	i := slices.IndexFunc(c.pods, func(p pod) bool {
		return p.Metadata.Namespace == c.Namespace() && p.Metadata.Labels["holdfast.io/kind"] == "mon"
	})
	if i < 0 {
		return fault.New(fault.Unavailable, "no monitor is running: see `kubectl holdfast status`")
	}
	name := state.Name + "-" + erasedKey(node)
	if err := c.client.Delete(ctx, "pod/"+name); err != nil { // of an interrupted command
		return err
	}
	if _, err := c.client.Run(ctx, eraser(name, node, dir, entries, c.pods[i]), "create"); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, eraseTimeout)
	defer cancel()
	var now struct{ Status struct{ Phase string } }
	err := wait.Until(limited, time.Second, func() (bool, error) {
		err := c.client.Get(limited, &now, "pod/"+name)
		return now.Status.Phase == "Succeeded" || now.Status.Phase == "Failed", err
	})
	if now.Status.Phase != "Succeeded" {
		return fault.New(fault.Unavailable,
			"the pod %s has not succeeded (%s): `kubectl describe` shows why. To skip the node, add --keep %s",
			name, cmp.Or(now.Status.Phase, fmt.Sprint(err)), shell.Quote("node/"+node))
	}
	return c.client.Delete(ctx, "pod/"+name)
}

func eraser(name, node, dir string, entries []string, like pod) fields {
	command := []string{"rm", "--recursive", "--force", "--one-file-system", "--preserve-root=all"}
	for _, entry := range entries {
		command = append(command, "/rook/"+entry)
	}
	size := fields{"cpu": "100m", "memory": "64Mi"} // a ResourceQuota may require them
	return fields{"apiVersion": "v1", "kind": "Pod", "metadata": metadata{Name: name}, "spec": fields{
		"nodeName": node, "restartPolicy": "Never", "tolerations": []fields{{"operator": "Exists"}}, "automountServiceAccountToken": false,
		"imagePullSecrets": like.Spec.ImagePullSecrets,
		"volumes":          []fields{{"name": "rook", "hostPath": fields{"path": dir, "type": "DirectoryOrCreate"}}},
		"containers": []fields{{
			"name": "erase", "image": like.Spec.Containers[0].Image, "imagePullPolicy": "IfNotPresent", "command": command,
			"volumeMounts": []fields{{"name": "rook", "mountPath": "/rook"}}, "terminationMessagePolicy": "FallbackToLogsOnError",
			"resources": fields{"limits": size, "requests": fields{"cpu": "0", "memory": "0"}},
			"securityContext": fields{
				"runAsUser": 0, "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "seLinuxOptions": fields{"type": "spc_t"},
				"capabilities": fields{"drop": []string{"ALL"}, "add": []string{"DAC_OVERRIDE", "FOWNER"}},
			},
		}},
	}}
}
