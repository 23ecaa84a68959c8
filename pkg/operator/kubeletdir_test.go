package operator

import (
	"testing"

	"github.com/holdfast-storage/holdfast/deploy"
)

func TestKubeletsDirectoryIsRecognisedInTheMounts(t *testing.T) {
	for root, want := range map[string]string{
		"/var/lib/kubelet": deploy.Kubelet, "/lib/kubelet": deploy.Kubelet, "/@/var/lib/k0s/kubelet": "/var/lib/k0s/kubelet",
		"/snap/microk8s/common/var/lib/kubelet": "/var/snap/microk8s/common/var/lib/kubelet",
	} {
		mounts := "1 0 0:5 / / rw - overlay overlay rw\n9 1 8:1 " + root + "/pods/0a/etc-hosts /etc/hosts rw - ext4 /dev/sda1 rw\n"
		if got := kubeletDirIn(mounts); got != want {
			t.Errorf("%s: got %s", root, got)
		}
	}
}
