package standalone

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/tests/long"
)

// TestALaggyPGWithReplicasPeersAgain freezes a replica that Ceph may not mark as down, so that the primary's read lease expires. The test
// shows that the PG starts a new interval without harm. The fault that this cures, a primary that stops renewing its lease, looks the same
// from outside, but cannot be produced on purpose.
func TestALaggyPGWithReplicasPeersAgain(t *testing.T) {
	long.Only(t)
	c := newCluster(t)
	c.must("up", "--osds", "3", "--osd-size", "1GiB", "--no-csi")
	c.put("object", "before")
	var pg struct {
		ID     string `json:"pgid"`
		Acting []int  `json:"acting"`
	}
	placement := c.tool(t, "", "ceph", "osd", "map", "rbd", "object", "--format=json")
	if err := json.Unmarshal([]byte(placement), &pg); err != nil || len(pg.Acting) < 2 {
		t.Fatalf("want a PG with replicas, got %s: %v", placement, err)
	}
	interval := func() int {
		var query struct {
			Info struct {
				History struct {
					Since int `json:"same_interval_since"`
				} `json:"history"`
			} `json:"info"`
		}
		if err := json.Unmarshal([]byte(c.tool(t, "", "ceph", "pg", pg.ID, "query", "--format=json")), &query); err != nil {
			t.Fatal(err)
		}
		return query.Info.History.Since
	}
	before := interval()
	c.tool(t, "", "ceph", "osd", "set", "nodown")
	replica := daemonNamed(c.status(), "osd."+strconv.Itoa(pg.Acting[1])).PID
	if err := unix.Kill(replica, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer unix.Kill(replica, unix.SIGCONT)

	repeered := regexp.MustCompile(`pgs="?\[(\S+ )*` + regexp.QuoteMeta(pg.ID) + `[ \]]`)
	c.awaitWithin("the PG peers again", 3*time.Minute, func(*localapi.Status) bool {
		// A PG becomes laggy only when a request arrives. The read fails from then on.
		_, _ = c.as("admin", "rados", "--rados-osd-op-timeout=3", "--pool=rbd", "get", "object", "-")
		log, _ := os.ReadFile(filepath.Join(c.dir, "log", "holdfastd.log"))
		return repeered.Match(log)
	})
	c.await("the PG has a new interval", func(*localapi.Status) bool { return interval() > before })

	_ = unix.Kill(replica, unix.SIGCONT)
	c.tool(t, "", "ceph", "osd", "unset", "nodown")
	if got := c.get("object"); got != "before" {
		t.Errorf("the object has %q", got)
	}
	c.put("object", "after")
	c.await("the PG has all its replicas, and counts its requests", func(*localapi.Status) bool {
		var list struct {
			PGs []struct {
				ID     string           `json:"pgid"`
				State  string           `json:"state"`
				Acting []int            `json:"acting"`
				Sum    map[string]int64 `json:"stat_sum"`
			} `json:"pg_stats"`
		}
		if err := json.Unmarshal([]byte(c.tool(t, "", "ceph", "pg", "ls", "--format=json")), &list); err != nil {
			t.Fatal(err)
		}
		for _, now := range list.PGs {
			if now.ID == pg.ID {
				return now.State == "active+clean" && len(now.Acting) == len(pg.Acting) && now.Sum["num_read"] > 0 && now.Sum["num_write"] > 0
			}
		}
		return false
	})
}
