package ceph

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestAFileSystemIsRecoveredWithItsDataPools deletes the only monitor's store twice. The second time, the metadata pool has the inode table
// of a second rank.
func TestAFileSystemIsRecoveredWithItsDataPools(t *testing.T) {
	releases := []int{20}
	if tier.IsLong() {
		releases = []int{18, 20}
	}
	for _, number := range releases {
		t.Run(fmt.Sprintf("Ceph %d", number), func(t *testing.T) {
			m := release.With(t, number)
			c := newCluster(t)
			tool := func(line string) string {
				t.Helper()
				return m.Must(t, append(strings.Fields(line), "--conf", c.dir+"/ceph.conf")...)
			}
			c.last = &m
			c.holdfast(m, "up", "--osds", "1", "--no-csi", "--agent=false")
			tool("ceph osd pool create more 8")
			tool("ceph fs add_data_pool cephfs more")
			if out, err := c.loseMonitorAndRescue(m); err != nil {
				t.Fatalf("rescue: %v\n%s", err, out)
			}
			if out := tool("ceph fs ls"); !strings.Contains(out, "cephfs.data more") {
				t.Errorf("after the rescue: %s", out)
			}

			tool("rados --pool cephfs.meta cp mds0_inotable mds1_inotable")
			if out, err := c.loseMonitorAndRescue(m); err == nil || !strings.Contains(out, "several active metadata servers") {
				t.Fatalf("the rescue of a file system with two ranks: %v\n%s", err, out)
			}
			if out := tool("ceph fs get cephfs"); strings.Contains(out, "joinable") || !strings.Contains(out, "up\t{}") {
				t.Errorf("the file system must stay stopped:\n%s", out)
			}
			tool("ceph fs set cephfs joinable true")
			c.holdfast(m, "down")
			c.up(m)
		})
	}
}

func (c *cluster) loseMonitorAndRescue(m release.Machine) (string, error) {
	c.t.Helper()
	c.holdfast(m, "down")
	if err := os.RemoveAll(c.dir + "/mon.a"); err != nil {
		c.t.Fatal(err)
	}
	preview := c.holdfast(m, "rescue", "--dry-run", "--output", "json")
	token := regexp.MustCompile(`"token": *"(\w+)"`).FindStringSubmatch(preview)
	if token == nil {
		c.t.Fatalf("no token in\n%s", preview)
	}
	return m.Run(c.t.Context(), c.argv("rescue", "--token", token[1])...)
}
