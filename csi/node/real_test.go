package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/node/nodetest"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// nodeUser returns the node's Ceph user, whose caps are narrower than the provisioner's and partly different. It returns empty credentials
// if `holdfast up` did not create the cluster.
func nodeUser(t *testing.T, cluster realceph.Cluster) ceph.Credentials {
	t.Helper()
	const user = "hf-csi-node"
	keyring, err := os.ReadFile(filepath.Join(cluster.Dir, "keys", "client."+user+".keyring"))
	if errors.Is(err, os.ErrNotExist) {
		return ceph.Credentials{}
	}
	key := regexp.MustCompile(`key\s*=\s*(\S+)`).FindSubmatch(keyring)
	if err != nil || key == nil {
		t.Fatalf("keyring of %s: %v", user, err)
	}
	return ceph.Credentials{User: user, Key: storage.NewSecret(string(key[1]))}
}

// This runs the suite with only the user-space attachers, which work on any host with FUSE. tests/kernel runs it with the kernel clients.
func TestNodeSuiteOnThisHost(t *testing.T) {
	tier.SystemAsRoot(t)
	cluster := realceph.Need(t)
	dialer := native.NewDialer()
	t.Cleanup(dialer.Close)
	dir := scratch.Dir(t, "n")
	t.Cleanup(func() {
		if !t.Failed() {
			_ = os.RemoveAll(dir)
		}
	})
	env := nodetest.Env{
		Dialer: dialer, Entry: cluster.Entry, Credentials: cluster.Credentials, Dir: dir, Pool: "rbd", Filesystem: "cephfs",
		Node: nodeUser(t, cluster), RBDMounter: attach.FuseLoop, FSMounter: attach.UserFS, GrowsExt4: nodetest.MayGrowExt4(),
	}
	nodetest.Run(t, env)
	nodetest.RunUserSpace(t, env)
}
