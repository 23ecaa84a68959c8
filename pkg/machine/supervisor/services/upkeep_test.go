package services

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
)

// upgrading is a cluster in the middle of an upgrade. Its required release is Ceph 18, its monitor runs Ceph 20, and its map still lists a
// manager that runs Ceph 18.
type upgrading struct {
	ceph.Cluster

	osds []string // versions
	pgs  string   // the state of the PGs
	sent []string
}

func (*upgrading) Pools(context.Context) ([]ceph.PoolInfo, error) { return nil, nil }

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
	case "status":
		return fmt.Appendf(nil, `{"quorum_names": ["a"], "mgrmap": {"available": true},
			"pgmap": {"num_pgs": 1, "pgs_by_state": [{"state_name": %q, "count": 1}]}}`, u.pgs), nil
	case "mgr dump":
		return []byte(`{"available_modules": [{"name": "volumes", "can_run": true}]}`), nil
	case "config-key get":
		return nil, fault.NotFound
	case "config-key dump", "auth ls":
		return []byte("{}"), nil
	case "osd dump":
		return []byte(`{"require_osd_release": "reef"}`), nil
	case "mon dump":
		return []byte(`{"auth_service_cipher": {"value": 1}, "auth_preferred_cipher": {"value": 2}, "auth_allowed_ciphers": [{"value": 2}]}`), nil
	}
	u.sent = append(u.sent, fmt.Sprint(cmd["prefix"]))
	return nil, nil
}

func TestUpgradeIsFinalizedOnlyWhenAllOSDsHaveItAndWork(t *testing.T) {
	for want, u := range map[string]*upgrading{
		"not all of them 20.2.4": {osds: []string{"20.2.4", "18.2.7"}, pgs: "active+clean"},
		"some data is degraded":  {osds: []string{"20.2.4"}, pgs: "active+undersized"},
		"cannot be undone":       {osds: []string{"20.2.4"}, pgs: "active+clean"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := SingleMachine{ceph: u, installed: config.Version{Major: 20, Minor: 2, Patch: 4}, outdated: func() []string { return nil }}
			notes := ""
			err := m.Finalize(t.Context(), func(context.Context) bool { return false }, func(text string) { notes += text })
			if err != nil || !strings.Contains(notes, want) || (len(u.sent) > 0) != (want == "cannot be undone") {
				t.Errorf("want %q: sent %q with the notes %q, %v", want, u.sent, notes, err)
			}
			u.osds, u.pgs, u.sent, m.isUp = []string{"20.2.4"}, "active+clean", nil, true
			round := rollout.Round{Ceph: u, Runtime: m, Target: m.installed}
			upkeep := NewUpkeep(slog.New(slog.DiscardHandler), false)
			upkeep.Omitted[rollout.RecreateFilesystem] = "the fake has no pools"
			if err := upkeep.Run(t.Context(), round); err != nil || !slices.Equal(u.sent, []string{"osd require-osd-release", "mon set"}) {
				t.Errorf("later: sent %q, %v", u.sent, err)
			}
		})
	}
}
