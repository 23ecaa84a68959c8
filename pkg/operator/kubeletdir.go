package operator

import (
	"os"
	"strings"

	"github.com/holdfast-storage/holdfast/deploy"
)

// findKubeletDir returns kubelet's directory on this pod's node.
func findKubeletDir() string {
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without it, the default applies
	return kubeletDirIn(string(mounts))
}

// kubeletDirIn recognises the distributions that do not use the default directory. Kubelet mounts DIR/pods/UID/etc-hosts into each
// container, but mountinfo has that path relative to its file system, so only its end can be trusted.
func kubeletDirIn(mountinfo string) string {
	const rootField = 3
	for line := range strings.Lines(mountinfo) {
		fields := strings.Fields(line)
		if len(fields) <= rootField || !strings.HasSuffix(fields[rootField], "/etc-hosts") {
			continue
		}
		switch dir, _, _ := strings.Cut(fields[rootField], "/pods/"); {
		case strings.HasSuffix(dir, "/k0s/kubelet"):
			return "/var/lib/k0s/kubelet"
		case strings.HasSuffix(dir, "/microk8s/common/var/lib/kubelet"):
			return "/var/snap/microk8s/common/var/lib/kubelet"
		}
	}
	return deploy.Kubelet
}
