package kube

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

var clientName = os.Getenv("HOLDFAST_KUBE_CLIENT")

// imageNamespace returns the RBD namespace of the driver's volumes.
func imageNamespace() string {
	if clientName == "" {
		return ""
	}
	return config.Client(clientName).Namespace()
}

// TestKubernetesAsAClient follows docs/guides/clients.md.
func TestKubernetesAsAClient(t *testing.T) {
	if clientName == "" {
		t.Skip("needs a cluster of its own: run `make test-long PARTS=kube-client`")
	}
	s := need(t)
	for _, secret := range []string{"holdfast-csi-rbd-provisioner", "holdfast-csi-rbd-node-encrypted"} {
		s.mustKubectl(t, "--namespace", cluster.SystemNamespace, "patch", "secret", secret, "--patch",
			`{"stringData": {"encryptionPassphrase": "the passphrase of a test cluster"}}`)
	}
	t.Run("volumes", func(t *testing.T) {
		for name, run := range map[string]func(*testing.T, *suite){
			"mount": testMountAndWrite, "registry": testRegistry, "grow": testGrow, "move": testMove, "capacity": testCapacity,
			"snapshot": testSnapshot, "clone": testClone,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				run(t, s)
			})
		}
	})
	t.Run("revocation", func(t *testing.T) { testRevocation(t, s) })
}

// testRevocation revokes the client under a pod, and exports it again.
func testRevocation(t *testing.T, s *suite) {
	sp := s.space(t, "revoked")
	claims := []claim{
		{name: "rbd", class: rbdClass, mode: "ReadWriteOnce", size: "512Mi"},
		{name: "cephfs", class: cephfsClass, mode: "ReadWriteMany", size: "512Mi"},
	}
	sp.apply(t, fmt.Sprint(claims[0], claims[1], pod{name: "writer", claims: claims}))
	sp.waitReady(t, "writer")
	want := sp.sh(t, "writer", "for v in rbd cephfs; do head -c 1048576 /dev/urandom > /$v/data; sync /$v/data /$v; sha256sum /$v/data; done")
	s.assertOnlyTheClientHasVolumes(t)

	s.mustClient(t, "revoke", clientName, "--yes")
	var clients []statusapi.ClientInfo
	if err := json.Unmarshal(s.mustClient(t, "list", "-o", "json"), &clients); err != nil || len(clients) != 1 || !clients[0].Revoked ||
		len(clients[0].Machines) > 0 {
		t.Errorf("the clients are %+v: %v", clients, err)
	}
	for _, c := range claims {
		got := sp.sh(t, "writer", fmt.Sprintf("dd if=/dev/zero of=/%s/data bs=4k count=1 conv=notrunc,fsync 2>&1 || echo refused", c.name))
		if !strings.HasSuffix(got, "refused") {
			t.Errorf("%s: a write after the revocation: %s", c.name, got)
		}
	}

	if err := s.cluster.DeployAsClient(t.Context(), clientName); err != nil {
		t.Fatal(err)
	}
	sp.deletePod(t, "writer")
	sp.apply(t, pod{name: "reader", claims: claims}.String())
	sp.waitReady(t, "reader")
	if got := sp.sh(t, "reader", "touch /rbd/new /cephfs/new && sha256sum /rbd/data /cephfs/data"); got != want {
		t.Errorf("with the new keys: %s\nwritten: %s", got, want)
	}
}

func (s *suite) assertOnlyTheClientHasVolumes(t *testing.T) {
	t.Helper()
	namespace := imageNamespace()
	var own, others []string
	var subvolumes []struct{ Name string }
	s.askCeph(t, &own, "rbd", "--pool", "rbd", "--namespace", namespace, "ls")
	s.askCeph(t, &others, "rbd", "--pool", "rbd", "ls")
	s.askCeph(t, &subvolumes, "ceph", "fs", "subvolume", "ls", "cephfs", namespace)
	if len(own) == 0 || len(subvolumes) == 0 || len(others) > 0 {
		t.Errorf("%s has the images %v and the subvolumes %v; other images: %v", namespace, own, subvolumes, others)
	}
}

func (s *suite) mustClient(t *testing.T, arguments ...string) []byte {
	t.Helper()
	out, err := s.cluster.Client(t.Context(), arguments...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}
