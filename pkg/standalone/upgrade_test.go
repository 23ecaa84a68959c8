package standalone

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/answertest"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
)

// upgrading is a cluster in the middle of an upgrade. Its required release is Ceph 18, its monitor runs Ceph 20, and its map still lists a
// manager that runs Ceph 18.
type upgrading struct {
	ceph.Cluster

	osds []string // versions
	sent []string
}

func (u *upgrading) Dial(context.Context, ceph.Endpoint, ceph.Credentials) (ceph.Cluster, error) {
	return u, nil
}

func (u *upgrading) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	count := func(versions ...string) map[string]int {
		all := map[string]int{}
		for _, v := range versions {
			all["ceph version "+v+" (abc) name (stable)"]++
		}
		return all
	}
	switch cmd["prefix"] {
	case "versions":
		return json.Marshal(map[string]any{
			"mon": count("20.2.4"), "mgr": count("18.2.7"), "osd": count(u.osds...), "overall": count(append(u.osds, "20.2.4", "18.2.7")...),
		})
	case "osd dump":
		return []byte(`{"require_osd_release": "reef"}`), nil
	case "mon dump":
		return []byte(`{"auth_service_cipher": {"value": 1}, "auth_preferred_cipher": {"value": 2}, "auth_allowed_ciphers": [{"value": 2}]}`), nil
	}
	u.sent = append(u.sent, fmt.Sprint(cmd["prefix"]))
	return nil, nil
}

func TestAnUpgradeWaitsForTheOSDsOfOtherMachines(t *testing.T) {
	u := &upgrading{osds: []string{"20.2.4", "18.2.7"}}
	s := over(t, answertest.Cluster{Release: "20"})
	s.tools.Dialer, s.config.Ceph = u, daemon.Version{Major: 20, Minor: 2, Patch: 4}
	if err := s.enableNewFeatures(t.Context()); err != nil || len(u.sent) > 0 {
		t.Fatalf("while an OSD runs Ceph 18: sent %q, %v", u.sent, err)
	}
	u.osds = []string{"20.2.4", "20.2.4"}
	for range 2 {
		if err := s.resumeUpgrade(t.Context()); err != nil || !slices.Equal(u.sent, []string{"osd require-osd-release", "mon set"}) {
			t.Errorf("after its upgrade: sent %q, %v", u.sent, err)
		}
	}
}
