package survey_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// TestPGsAreWhereCephHasThem computes PG placement from a cluster's maps and compares it with the OSDs that the cluster reports.
func TestPGsAreWhereCephHasThem(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		p := mapsOf(t, c)
		if err := survey.ReadPGs(t.Context(), c, &p); err != nil {
			t.Fatal(err)
		}
		mapper, err := osdmap.NewMapper(p.OSDs, p.Crush)
		if err != nil {
			t.Fatal(err)
		}
		where := placesOf(t, c)
		if len(where) != 57 || len(p.PGs) != len(where) || len(p.OSDs.UpmapItems) != 1 {
			t.Errorf("%d PGs, %d with sizes, %d moved by hand", len(where), len(p.PGs), len(p.OSDs.UpmapItems))
		}
		for pg, want := range where {
			got, err := mapper.Map(pg)
			if err != nil || !cmp.Equal(got.Up, want.Up) || !cmp.Equal(got.Acting, want.Acting) {
				t.Errorf("PG %s is on %v and served by %v, got %+v, %v", pg, want.Up, want.Acting, got, err)
			}
		}
		if disk := p.Disks[0]; disk.Size != 4<<30 || disk.Used < 1<<20 || disk.Used > 1<<30 {
			t.Errorf("osd.0 is %+v", disk)
		}
	})
}

// place is a PG's placement as Ceph reports it.
type place struct{ Up, Acting []crush.ItemID }

func placesOf(t *testing.T, c recorded.Cluster) map[osdmap.PG]place {
	t.Helper()
	var dump struct {
		Map struct {
			PGs []struct {
				ID string `json:"pgid"`
				place
			} `json:"pg_stats"`
		} `json:"pg_map"`
	}
	if err := json.Unmarshal(c.Answer(t, "pg dump"), &dump); err != nil {
		t.Fatal(err)
	}
	where := map[osdmap.PG]place{}
	for _, p := range dump.Map.PGs {
		pg, err := osdmap.ParsePG(p.ID)
		if err != nil {
			t.Fatal(err)
		}
		where[pg] = p.place
	}
	return where
}

func mapsOf(t *testing.T, c recorded.Cluster) placement.Cluster {
	t.Helper()
	p, err := survey.ReadMaps(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPoolsAndOSDsAreRead(t *testing.T) {
	recorded.Each(t, "waiting", func(t *testing.T, c recorded.Cluster) {
		m := mapsOf(t, c).OSDs
		coded := m.Pools[len(m.Pools)-1]
		if coded.Name != "coded" || !coded.Erasure() || coded.Size != 3 || coded.PGs != 8 || m.DataShards(&coded) != 2 {
			t.Errorf("the erasure-coded pool is %+v", coded)
		}
		if m.Existing() != 5 || !m.OSDs[4].Up || m.OSDs[4].Weight != crush.One || !m.TakesUpmaps() {
			t.Errorf("OSDs are %+v, clients %s or newer", m.OSDs, m.MinCompatClient)
		}
		if len(m.Temp) == 0 {
			t.Error("PGs wait, and none is served by other OSDs")
		}
	})
}

// TestTheCRUSHMapIsOneInBothForms checks that the monitors' binary form and the JSON form decode to the same map.
func TestTheCRUSHMapIsOneInBothForms(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		want := textOf(t, c, "osd getcrushmap")
		if !strings.Contains(want, "step choose indep 0 type osd") {
			t.Errorf("the rule of the erasure-coded pool is not in\n%s", want)
		}
		if diff := cmp.Diff(want, textOf(t, c, "osd crush dump")); diff != "" {
			t.Error(diff)
		}
	})
}

func textOf(t *testing.T, c recorded.Cluster, form string) string {
	t.Helper()
	m, err := crush.Parse(c.Answer(t, form))
	if err != nil {
		t.Fatalf("%s: %v", form, err)
	}
	text, err := m.Text()
	if err != nil {
		t.Fatalf("%s: %v", form, err)
	}
	return text
}
