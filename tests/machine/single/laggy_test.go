package single

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestALaggyPGWithReplicasPeersAgain freezes a replica that Ceph may not mark as down, so that the primary's read lease expires. The test
// shows that the PG starts a new interval without harm. The fault that this cures, a primary that stops renewing its lease, looks the same
// from outside, but cannot be produced on purpose.
func TestALaggyPGWithReplicasPeersAgain(t *testing.T) {
	tier.Long(t)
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
	c.awaitWithin("the PG peers again", 3*time.Minute, func(*statusapi.Status) bool {
		// A PG becomes laggy only when a request arrives. The read fails from then on.
		_, _ = c.as("admin", "rados", "--rados-osd-op-timeout=3", "--pool=rbd", "get", "object", "-")
		log, _ := os.ReadFile(filepath.Join(c.dir, "log", "holdfastd.log"))
		return repeered.Match(log)
	})
	c.await("the PG has a new interval", func(*statusapi.Status) bool { return interval() > before })

	_ = unix.Kill(replica, unix.SIGCONT)
	c.tool(t, "", "ceph", "osd", "unset", "nodown")
	if got := c.get("object"); got != "before" {
		t.Errorf("the object has %q", got)
	}
	c.put("object", "after")
	c.await("the PG has all its replicas, and counts its requests", func(*statusapi.Status) bool {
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

// TestALaggyPGWithOneCopyServesRequestsAgain pauses an OSD while it receives writes, so that they arrive after the read lease has expired.
// On Ceph 16 the PG then blocks until it peers again. A second OSD is up, so Ceph would accept a `pg repeer` and do nothing.
func TestALaggyPGWithOneCopyServesRequestsAgain(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	c.must("up", "--osds", "2", "--osd-size", "1GiB", "--no-csi")
	for _, command := range []string{
		"tell mon.a config set mon_allow_pool_size_one true", "osd pool create single 16 --autoscale-mode=off",
		"osd pool application enable single test", "osd pool set single size 1 --yes-i-really-mean-it",
	} {
		c.tool(t, "", "ceph", strings.Fields(command)...)
	}
	osd := daemonNamed(c.status(), "osd.0").PID
	writer := c.commandWithin(10*time.Minute, "rados", "--conf", filepath.Join(c.dir, "ceph.conf"), "--pool=single",
		"bench", "600", "write", "-b", "4096", "-t", "64", "--no-cleanup")
	if err := writer.Start(); err != nil {
		t.Fatal(err)
	}
	stopWriter := sync.OnceFunc(func() { _, _ = writer.Process.Kill(), writer.Wait() })
	defer stopWriter()
	c.await("the writer has started", func(*statusapi.Status) bool {
		return strings.Count(c.tool(t, "", "rados", "--pool=single", "ls"), "\n") > 64
	})
	// After a pause, the writes race with the renewal of the lease. A lease of 0.1 seconds allows many pauses in a short time. A PG reads
	// the option with the next OSD map.
	c.tool(t, "", "ceph", "tell", "osd.0", "config", "set", "osd_pool_default_read_lease_ratio", "0.005")
	c.tool(t, "", "ceph", "osd", "set", "nodown")
	c.awaitWithin("a PG is laggy", 3*time.Minute, func(*statusapi.Status) bool {
		for range 5 {
			_ = unix.Kill(osd, unix.SIGSTOP)
			time.Sleep(200 * time.Millisecond)
			_ = unix.Kill(osd, unix.SIGCONT)
			time.Sleep(100 * time.Millisecond)
		}
		return strings.Contains(c.tool(t, "", "ceph", "pg", "ls-by-pool", "single", "--format=json"), "laggy")
	})
	stopWriter()
	c.tool(t, "", "ceph", "tell", "osd.0", "config", "unset", "osd_pool_default_read_lease_ratio")

	c.awaitWithin("the supervisor marks osd.0 down", 3*time.Minute, func(*statusapi.Status) bool {
		audit := c.tool(t, "", "ceph", "log", "last", "1000", "info", "audit")
		return regexp.MustCompile(`"ids": ?\["0"\], ?"prefix": ?"osd down"`).MatchString(audit)
	})
	c.awaitWithin("every PG of the pool serves requests", 3*time.Minute, func(*statusapi.Status) bool {
		_, err := c.as("admin", "rados", "--rados-osd-op-timeout=10", "--pool=single", "ls")
		return err == nil
	})
	if now := daemonNamed(c.status(), "osd.0").PID; now != osd {
		t.Errorf("osd.0 has restarted: PID %d, then %d", osd, now)
	}
}
