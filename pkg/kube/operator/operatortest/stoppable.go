package operatortest

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// Stoppable is a fake Ceph cluster in which certain sets of OSDs are ok to stop.
type Stoppable struct {
	ceph.Cluster

	Without  []string // e.g. "0 1"
	Status   commands.Status
	NeedsAll bool  // not even one daemon may stop
	Err      error // if set, the result of every command
}

// Dial implements ceph.Dialer.
func (s *Stoppable) Dial(context.Context, ceph.Endpoint, ceph.Credentials) (ceph.Cluster, error) {
	return s, nil
}

// Mon implements ceph.Cluster.
func (s *Stoppable) Mon(ctx context.Context, command map[string]any, input []byte) ([]byte, error) {
	if command["prefix"] == "mgr dump" {
		return []byte(`{"available_modules": [{"name": "volumes", "can_run": true}]}`), nil
	}
	switch command["prefix"] {
	case "status":
		return json.Marshal(s.Status)
	case "osd dump":
		return []byte("{}"), nil
	}
	return s.Mgr(ctx, command, input)
}

// Mgr implements ceph.Cluster.
func (s *Stoppable) Mgr(_ context.Context, command map[string]any, _ []byte) ([]byte, error) {
	ids, _ := command["ids"].([]string)
	text := strings.Join(ids, " ")
	if s.Err != nil {
		return nil, s.Err
	}
	if slices.Contains(s.Without, text) || len(ids) == 1 && !s.NeedsAll {
		return []byte(`{"ok_to_stop": true}`), nil
	}
	return nil, fault.New(fault.Busy, "data needs them")
}

// Pools implements ceph.Cluster.
func (*Stoppable) Pools(context.Context) ([]ceph.PoolInfo, error) { return nil, nil }
