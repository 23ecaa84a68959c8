package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// scrubbedCeph has the inconsistent PG 1.0, and records the commands for it.
type scrubbedCeph struct {
	objects, snapsets string // "" for objects means that the results are discarded
	sent              []string
}

func (*scrubbedCeph) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	return []byte(`[{"id": 1, "hostname": "m2", "devices": "sdb", "device_ids": "sdb=WDC_WD40_WX12"}]`), nil
}

func (c *scrubbedCeph) Mgr(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	if cmd["prefix"] != "pg ls" {
		c.sent = append(c.sent, fmt.Sprint(cmd["prefix"], " ", cmd["pgid"]))
	}
	return []byte(`{"pg_stats": [{"pgid": "1.0", "state": "active+clean+inconsistent"}]}`), nil
}

func (c *scrubbedCeph) ListInconsistent(_ context.Context, kind, _ string) ([]byte, error) {
	if c.objects == "" {
		return nil, fault.NotFound
	}
	return []byte(`{"epoch": 9, "inconsistents": [` + map[string]string{"obj": c.objects, "snapset": c.snapsets}[kind] + `]}`), nil
}

// scrubbedObject takes each copy as its digest, followed by its error.
func scrubbedObject(differences string, copies ...string) string {
	object := commands.InconsistentObject{Errors: strings.Fields(differences)}
	for id, text := range copies {
		digest, errors, _ := strings.Cut(text, " ")
		object.Shards = append(object.Shards, commands.Shard{OSD: id, DataDigest: digest, Errors: strings.Fields(errors)})
	}
	data, _ := json.Marshal(object)
	return string(data)
}

func inconsistentCluster(pool commands.Pool) (s Snapshot) {
	pool.ID, pool.Size = 1, 3
	s.Status.PGMap.ByState = []commands.PGCount{{State: "active+clean+inconsistent", Count: 1}}
	s.OSDMap.Pools = []commands.Pool{pool}
	return s
}

func TestScrubRepairNeedsProofForEveryObject(t *testing.T) {
	const differ = "data_digest_mismatch"
	unreadable, coded := scrubbedObject("", "a", " read_error", "a"), commands.Pool{Type: crush.Erasure, MinSize: 2}
	for name, c := range map[string]struct {
		ceph scrubbedCeph
		pool commands.Pool
		want bool
	}{
		"an unreadable copy":            {ceph: scrubbedCeph{objects: unreadable}, want: true},
		"a wrong checksum, two copies":  {ceph: scrubbedCeph{objects: scrubbedObject(differ, "a", "b "+differ+"_info")}, want: true},
		"copies that only differ":       {ceph: scrubbedCeph{objects: scrubbedObject(differ, "a", "b", "a")}},
		"the other copies differ":       {ceph: scrubbedCeph{objects: scrubbedObject(differ, "a", " read_error", "b")}},
		"the other copies are not read": {ceph: scrubbedCeph{objects: scrubbedObject("", "", " read_error", "")}},
		"other attributes":              {ceph: scrubbedCeph{objects: scrubbedObject("attr_value_mismatch", "a", " read_error", "a")}},
		"no good copy":                  {ceph: scrubbedCeph{objects: scrubbedObject("", " read_error", " read_error")}},
		"a missing copy":                {ceph: scrubbedCeph{objects: scrubbedObject("", "a", " missing", "a")}},
		"a second object without proof": {ceph: scrubbedCeph{objects: unreadable + "," + scrubbedObject(differ, "a", "b")}},
		"damaged snapshots":             {ceph: scrubbedCeph{objects: unreadable, snapsets: `{"name": "x"}`}},
		"one bad shard":                 {scrubbedCeph{objects: scrubbedObject("", "a", " ec_hash_error", "b")}, coded, true},
		"too many bad shards":           {scrubbedCeph{objects: scrubbedObject("", "a", " read_error", " read_error")}, coded, false},
	} {
		var r ScrubRepair
		_, err := r.Run(t.Context(), &c.ceph, inconsistentCluster(c.pool))
		if err != nil || (len(c.ceph.sent) > 0) != c.want || (len(r.Checks()) > 0) != c.want {
			t.Errorf("%s: sent %q, reported %+v, %v", name, c.ceph.sent, r.Checks(), err)
		}
	}
}

func TestScrubRepairScrubsAgainRepairsOnceAndNamesTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r ScrubRepair
		c := &scrubbedCeph{}
		run := func(minutes int, want ...string) {
			t.Helper()
			for c.sent = nil; minutes > 0; minutes-- {
				if _, err := r.Run(t.Context(), c, inconsistentCluster(commands.Pool{})); err != nil {
					t.Fatal(err)
				}
				<-time.After(time.Minute)
			}
			if !slices.Equal(c.sent, want) {
				t.Errorf("sent %q, want %q", c.sent, want)
			}
		}
		run(60, "pg deep-scrub 1.0")
		c.objects = scrubbedObject("", "a", " read_error", "a")
		run(60, "pg repair 1.0")
		if got := r.Checks(); len(got) != 1 || !strings.Contains(got[0].Message, "osd.1 on disk sdb=WDC_WD40_WX12 of m2") {
			t.Errorf("got %+v", got)
		}
		run(120)
		if got := r.Checks(); got != nil {
			t.Errorf("later: %+v", got)
		}
	})
}
