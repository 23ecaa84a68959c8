package operator

import (
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/deploy"
)

// findKubeletDir returns kubelet's directory on this pod's node.
func findKubeletDir() string {
	mounts, _ := mountinfo.GetMounts(nil) // without it, the default applies
	return kubeletDirIn(mounts)
}

// kubeletDirIn recognises the distributions that do not use the default directory. Kubelet mounts DIR/pods/UID/etc-hosts into each
// container, but mountinfo has that path relative to its file system, so only its end can be trusted.
func kubeletDirIn(mounts []*mountinfo.Info) string {
	for _, m := range mounts {
		if !strings.HasSuffix(m.Root, "/etc-hosts") {
			continue
		}
		switch dir, _, _ := strings.Cut(m.Root, "/pods/"); {
		case strings.HasSuffix(dir, "/k0s/kubelet"):
			return "/var/lib/k0s/kubelet"
		case strings.HasSuffix(dir, "/microk8s/common/var/lib/kubelet"):
			return "/var/snap/microk8s/common/var/lib/kubelet"
		}
	}
	return deploy.Kubelet
}
