package manifests

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
)

func TestASecondClusterLeavesStorageClassesWithTheFirst(t *testing.T) {
	const theirs = `[{"clusterID": "other", "monitors": ["10.9.9.9:6789"]}]`
	var data []byte
	for _, step := range []struct{ old, want string }{
		{theirs, "other"}, {"", "other"}, // repeat with the previous step's output
		{`[{"clusterID": "ceph", "monitors": ["10.0.0.1:3300"], "whenNamed": true}]`, "ceph"}, // the other cluster was removed
		// a user has since added the other cluster, and must specify which cluster each class uses
		{`[{"clusterID": "ceph", "monitors": ["10.0.0.1:3300"]}, ` + theirs[1:], "ceph other"},
		// an earlier cluster that still has volumes
		{`[{"clusterID": "ceph", "monitors": ["10.0.0.1:3300"]}, {"clusterID": "old", "whenNamed": true}]`, "ceph"},
	} {
		if step.old != "" {
			data = []byte(step.old)
		}
		var err error
		if data, err = Map(data, "ceph", []string{"10.0.0.1:3300"}); err != nil {
			t.Fatal(err)
		}
		var entries []struct {
			ClusterID string `json:"clusterID"`
			WhenNamed bool   `json:"whenNamed"`
		}
		if err := json.Unmarshal(data, &entries); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range entries {
			if !e.WhenNamed {
				got = append(got, e.ClusterID)
			}
		}
		if strings.Join(got, " ") != step.want || !strings.Contains(string(data), `"ceph"`) {
			t.Errorf("who names no cluster gets %v, want %s: %s", got, step.want, data)
		}
	}
}

func TestAGroupFollowsTheMonitorsOfItsCluster(t *testing.T) {
	data, err := Map([]byte(`[{"clusterID": "other", "monitors": ["10.9.9.9:6789"], "cephFS": {"subvolumeGroup": "csi"}}]`), "ceph",
		[]string{"10.0.0.1:3300"})
	for _, filesystem := range []string{"files", "files", "more"} {
		if err == nil {
			data, err = MapGroup(data, "team", []string{"10.0.0.1:3300"}, filesystem, "team")
		}
	}
	if err == nil {
		data, err = Map(data, "ceph", []string{"10.0.0.2:3300"})
	}
	if err != nil {
		t.Fatal(err)
	}
	clusters, err := clustermap.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, c := range clusters {
		got += string(c.ID) + " " + strings.Join(c.Monitors, ",") + " " + strings.Join(append(c.Filesystems, c.SubvolumeGroup), "/") + "\n"
	}
	if want := "other 10.9.9.9:6789 csi\nceph 10.0.0.2:3300 csi\nteam 10.0.0.2:3300 files/more/team\n"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if _, err := MapGroup(data, "other", []string{"10.0.0.2:3300"}, "files", "team"); err == nil ||
		!strings.Contains(err.Error(), "the clusterID other is already used by another cluster") {
		t.Error(err)
	}
}

func TestAnAliasOfCephCSISurvivesNewMonitors(t *testing.T) {
	listed, err := Map(nil, "f", []string{"10.0.0.1:3300"})
	for range 2 {
		if err == nil {
			listed, err = WithCephCSIAlias(listed, "f", "rook-ceph")
		}
		if err == nil {
			listed, err = Map(listed, "f", []string{"10.0.0.2:3300"})
		}
	}
	aliases, invalid := CephCSIAliases(listed)
	if err != nil || invalid != nil || len(aliases) != 1 || aliases["rook-ceph"] != "f" || strings.Count(string(listed), "rook-ceph") != 1 {
		t.Errorf("%s: %v, %v", listed, err, invalid)
	}
}
