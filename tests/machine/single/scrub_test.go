package single

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestScrubErrorOfAnUnreadableCopyIsRepaired(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	c.must("up", "--osds", "3", "--osd-size", "2GiB", "--no-csi")
	c.put("object", "content")
	var pg struct {
		ID     string `json:"pgid"`
		Acting []int  `json:"acting"`
	}
	placement := c.tool(t, "", "ceph", "osd", "map", "rbd", "object", "--format=json")
	if err := json.Unmarshal([]byte(placement), &pg); err != nil || len(pg.Acting) < 2 {
		t.Fatalf("want a PG with replicas, got %s: %v", placement, err)
	}
	replica := "osd." + strconv.Itoa(pg.Acting[1])
	c.tool(t, "", "ceph", "tell", replica, "config", "set", "bluestore_debug_inject_read_err", "true")
	c.tool(t, "", "ceph", "tell", replica, "injectdataerr", "rbd", "object")
	c.tool(t, "", "ceph", "pg", "deep-scrub", pg.ID)
	c.awaitWithin("the copy is repaired, and its OSD is named", 4*time.Minute, func(s *statusapi.Status) bool {
		return slices.ContainsFunc(s.Checks, func(c health.Check) bool {
			return c.Code == string(codes.DataRepaired) && strings.HasPrefix(c.Message, replica+" on disk")
		}) && !slices.ContainsFunc(s.Checks, func(c health.Check) bool { return c.Code == string(codes.DataDamaged) })
	})
	if got := c.get("object"); got != "content" {
		t.Errorf("the object has %q", got)
	}
}
