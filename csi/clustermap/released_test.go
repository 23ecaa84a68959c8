package clustermap

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/csi/cephcsi"
)

// TestTheMapOfTheReleasedVersionIsRead reads the files that the released version's `holdfast up` wrote for the services. Never edit the
// files.
func TestTheMapOfTheReleasedVersionIsRead(t *testing.T) {
	m, err := Open("testdata/released/config.json", "testdata/released/credentials")
	if err != nil {
		t.Fatal(err)
	}
	list, err := m.Clusters()
	if err != nil {
		t.Fatal(err)
	}
	want := []Cluster{{
		ID: "66383b5f-f61b-4a93-b7e6-319ece2d09ed", Monitors: []string{"[v2:127.0.0.1:24400,v1:127.0.0.1:24401]"}, SubvolumeGroup: "csi",
		CephCSI: CephCSI{Instance: cephcsi.DefaultInstance, Namespace: cephcsi.DefaultNamespace},
	}}
	if diff := cmp.Diff(want, list); diff != "" {
		t.Error(diff)
	}
	own, err := m.Credentials(want[0].ID)
	if err != nil || own.User != "hf-csi-provisioner" || own.Key.Reveal() != "AQABIilrWcKcFRAASgs+2dzbkSOKwLB/MOB+YQ==" {
		t.Errorf("the credentials are of the user %q: %v", own.User, err)
	}
}
