package supervisor

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

// recordedCluster connects to a replay of a recorded cluster.
type recordedCluster struct{ recorded.Cluster }

func (r recordedCluster) Dial(context.Context, ceph.Endpoint, ceph.Credentials) (ceph.Cluster, error) {
	return r.Cluster, nil
}

// over returns a supervisor that manages a recorded cluster, with the administrator's key.
func over(t *testing.T, c recorded.Cluster) *Supervisor {
	t.Helper()
	s := supervisorOf(t.TempDir(), &installation.State{})
	s.in.Tools.Dialer = recordedCluster{c}
	path := s.in.Paths.Keyring(config.Admin)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	text := config.EncodeKeyring(config.Entity{Name: config.Admin, Key: storage.NewSecret(adminKey(t, c))})
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

func adminKey(t *testing.T, c recorded.Cluster) string {
	t.Helper()
	var has struct {
		Entities []struct{ Entity, Key string } `json:"auth_dump"`
	}
	if err := json.Unmarshal(c.Answer(t, "auth ls"), &has); err != nil {
		t.Fatal(err)
	}
	for _, e := range has.Entities {
		if e.Entity == config.Admin {
			return e.Key
		}
	}
	t.Fatal("the administrator has no key")
	return ""
}

// seenIn returns an observation of a recorded cluster.
func seenIn(t *testing.T, c recorded.Cluster) verdict.Observation {
	t.Helper()
	observer := &over(t, c).observer.ceph
	observer.OwnDisks = func(osds []installation.OSDEntry) map[int][]string { // the OSDs' files are not on this machine
		disks := map[int][]string{}
		for _, osd := range osds {
			disks[osd.ID] = []string{osd.UUID}
		}
		return disks
	}
	snapshot, err := observer.Observe(t.Context(), withoutPools{c})
	if err != nil {
		t.Fatal(err)
	}
	return verdict.Observation{Snapshot: snapshot, HostFree: 100 * storage.GiB, KnowsHostFree: true}
}

// withoutPools stubs out the Pools method, which is the only call that a cluster snapshot makes apart from Ceph commands.
type withoutPools struct{ recorded.Cluster }

func (withoutPools) Pools(context.Context) ([]ceph.PoolInfo, error) { return nil, nil }

func TestStatusOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		seen := seenIn(t, c)
		r := installation.CephReport{Status: seen.Status}
		if !r.Settled() || !r.MDSActive() || r.PGMap.PGs != 57 || r.PGMap.Total != 16<<30 || r.PGMap.Used == 0 ||
			r.PGMap.Avail+r.PGMap.Used != r.PGMap.Total {
			t.Errorf("the report is %+v", r)
		}
		for id, osd := range seen.OSDMap.OSDs {
			usage, in := seen.Usage[id], osd.In == 1
			if osd.ID != id || osd.Up != 1 || osd.UpFrom == 0 || osd.UUID == "" || in != (id != 4) || in != (usage.KB == 4<<20) ||
				in != (usage.Used > 0) {
				t.Errorf("osd.%d is %+v, and of its space is used %+v", id, osd, usage)
			}
		}
		f := verdict.Facts{Observed: seen}
		v := f.Report().Verdict
		// the pool "coded" tolerates one loss
		if !strings.HasPrefix(v.Data, "safe: all data has the copies and shards") || v.Writes != "work" ||
			v.Spare != "1 more OSD; data written during the outage has no redundancy" {
			t.Errorf("the verdict is %+v", v)
		}
	})
}

func TestCopiesOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		seen := seenIn(t, c)
		found, err := seen.Copies, seen.Copies.Err
		if err != nil || len(found.Raises) > 0 || len(found.Hosts) != len(seen.OSDMap.OSDs) {
			t.Fatalf("%+v, %v", found, err)
		}
		for _, p := range seen.OSDMap.Pools {
			if found.OnHost[p.ID] != p.Size { // there is one host
				t.Errorf("of %d copies of pool %s, %d are on one host", p.Size, p.Name, found.OnHost[p.ID])
			}
		}
	})
}

func TestTroubleOfEachRelease(t *testing.T) {
	recorded.Each(t, "waiting", func(t *testing.T, c recorded.Cluster) {
		r := installation.CephReport{Status: seenIn(t, c).Status}
		if r.Settled() || !r.Status.Health.Checks["OSDMAP_FLAGS"].Muted || r.Status.Health.Checks["OSDMAP_FLAGS"].Summary.Message == "" {
			t.Errorf("the report is %+v", r)
		}
	})
	recorded.Each(t, "full", func(t *testing.T, c recorded.Cluster) {
		f := verdict.Facts{Observed: seenIn(t, c)}
		if v := f.Report().Verdict; f.Report().Health != health.Err || v.Writes != "refused: no space" {
			t.Errorf("the health is %s and the verdict %+v", f.Report().Health, v)
		}
	})
}

func TestUsersOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		s := over(t, c)
		version, err := config.ParseVersion(string(c.Answer(t, "version")))
		if err != nil {
			t.Fatal(err)
		}
		s.in.Config.Ceph = version
		// The users already have the desired caps and the daemons the desired keys, so nothing is set.
		if _, err := s.access.EnsureUser(t.Context(), config.Node, config.NodeCaps(config.FirstVolumes())); err != nil {
			t.Error(err)
		}
		if err := s.startup.keys.FetchKeys(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestOSDsOfOtherMachinesAreToldByTheirAddress(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		s := over(t, c)
		for address, want := range map[string]bool{"127.0.0.1": false, "10.0.0.1": true} {
			s.in.State.Address = address
			away, err := s.startup.keys.RemoteOSDs(t.Context())
			if err != nil || slices.Contains(away, config.OSDRef(0)) != want {
				t.Errorf("on %s these are elsewhere: %v, %v", address, away, err)
			}
		}
	})
}
