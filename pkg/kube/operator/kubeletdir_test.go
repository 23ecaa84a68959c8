package operator

import (
	"testing"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/deploy"
)

func TestKubeletsDirectoryIsRecognisedInTheMounts(t *testing.T) {
	for root, want := range map[string]string{
		"/var/lib/kubelet": deploy.Kubelet, "/lib/kubelet": deploy.Kubelet, "/@/var/lib/k0s/kubelet": "/var/lib/k0s/kubelet",
		"/snap/microk8s/common/var/lib/kubelet": "/var/snap/microk8s/common/var/lib/kubelet",
	} {
		mounts := []*mountinfo.Info{{Root: "/"}, {Root: root + "/pods/0a/etc-hosts"}}
		if got := kubeletDirIn(mounts); got != want {
			t.Errorf("%s: got %s", root, got)
		}
	}
}
