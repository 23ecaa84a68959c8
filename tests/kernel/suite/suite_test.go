//go:build umlguest

// Package suite runs inside the guest. Package kernel builds and starts it.
package suite

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/node/nodetest"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/kernel/handover"
)

func env(t *testing.T, dir string) nodetest.Env {
	t.Helper()
	data, err := os.ReadFile(os.Getenv(handover.Variable))
	if err != nil {
		t.Fatal(err)
	}
	var h handover.Cluster
	if err := json.Unmarshal(data, &h); err != nil {
		t.Fatal(err)
	}
	dialer := native.NewDialer()
	t.Cleanup(dialer.Close)
	return nodetest.Env{
		Dialer:      dialer,
		Entry:       clustermap.Cluster{ID: storage.ClusterID(h.FSID), Monitors: h.Monitors, SubvolumeGroup: clustermap.DefaultSubvolumeGroup},
		Credentials: ceph.Credentials{User: h.Provisioner.User, Key: storage.NewSecret(h.Provisioner.Key)},
		Node:        ceph.Credentials{User: h.Node.User, Key: storage.NewSecret(h.Node.Key)},
		Dir:         dir, Pool: "rbd", Filesystem: "cephfs", RBDMounter: attach.Auto, FSMounter: attach.Auto, GrowsExt4: true,
		Session: session,
	}
}

// session queries the MDS for a client's address. Other kernels expose the address in debugfs, but the guest's kernel is built without that
// support.
func session(t *testing.T, number string) ceph.ClientAddress {
	t.Helper()
	conf := filepath.Join(os.Getenv(handover.Keep), "c", "ceph.conf")
	out, err := exec.CommandContext(t.Context(), "ceph", "--conf", conf, "--format", "json", "tell", "mds.*", "session", "ls").Output()
	if err != nil {
		t.Fatalf("list sessions: %v", err)
	}
	instance := regexp.MustCompile(`"client\.` + strings.TrimPrefix(number, "client") + ` (v1:[^"]+|[0-9][^"]+)"`).FindSubmatch(out)
	if instance == nil {
		t.Fatalf("%s has no session: %s", number, out)
	}
	client, err := ceph.ParseClient(string(instance[1]))
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestTheKernelsClientsAreChosen(t *testing.T) {
	cfg := attach.Config{Runner: command.System{}}
	if got := attach.NewDevices(cfg).Describe(t.Context()); got != attach.Krbd {
		t.Errorf("images are attached by %s", got)
	}
	if got := attach.NewDirectories(cfg).Describe(t.Context()); got != attach.KernelFS {
		t.Errorf("CephFS is mounted by %s", got)
	}
}

func TestNodeSuite(t *testing.T) { nodetest.Run(t, env(t, "/run/hf")) }

// TestPrepareCrash never returns: the host kills the guest when the mark is printed.
func TestPrepareCrash(t *testing.T) {
	nodetest.CrashPrepare(t, env(t, filepath.Join(os.Getenv(handover.Keep), "crash")))
	fmt.Println(handover.Ready)
	select {}
}

func TestRecoverFromCrash(t *testing.T) {
	nodetest.CrashRecover(t, env(t, filepath.Join(os.Getenv(handover.Keep), "crash")))
}

func TestReadAffinity(t *testing.T) {
	e := env(t, "/run/hf")
	e.Entry.ReadLocations = map[string]string{"n1": "host:n1|zone:a"}
	nodetest.WhileMounted(t, e, func() {
		for _, file := range []string{"/sys/bus/rbd/devices/0/config_info", "/proc/mounts"} {
			data, err := os.ReadFile(file) // not printed: config_info can contain the key
			for _, option := range []string{"crush_location=host:n1|zone:a", "read_from_replica=localize"} {
				if !strings.Contains(string(data), option) {
					t.Errorf("%s lacks %s (%v)", file, option, err)
				}
			}
		}
	})
}

// TestSecureMode needs a cluster whose network is encrypted. The kernel reaches its daemons only if it is given an ms_mode.
func TestSecureMode(t *testing.T) {
	nodetest.WhileMounted(t, env(t, "/run/hf"), func() {
		for _, file := range []string{"/sys/bus/rbd/devices/0/config_info", "/proc/mounts"} {
			if data, err := os.ReadFile(file); !strings.Contains(string(data), "ms_mode=") { // config_info can contain the key
				t.Errorf("%s has no ms_mode (%v)", file, err)
			}
		}
	})
}
