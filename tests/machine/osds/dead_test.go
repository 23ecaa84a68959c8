package osds

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

// smartctl is a fake smartctl. It reports a disk as failing if the disk is listed in a file next to the script.
const smartctl = `#!/bin/sh
for device; do :; done
if grep -qx "$device" "$(dirname "$0")/failing" 2>/dev/null; then
  echo '{"smartctl": {"exit_status": 8}, "smart_status": {"passed": false}}'
  exit 8
fi
echo '{"smartctl": {"exit_status": 0}, "smart_status": {"passed": true}}'
`

// TestTheEndOfAnOSDIsProposedWhenItsDiskDies makes a disk fail, cancels the resulting plan, and then removes the disk.
func TestTheEndOfAnOSDIsProposedWhenItsDiskDies(t *testing.T) {
	b := newBench(t)
	disk := b.disk("first", 4*gib)
	file := strings.TrimPrefix(string(disk), "serial.")
	tools := t.TempDir()
	if err := executable.Write(filepath.Join(tools, "smartctl"), []byte(smartctl)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	b.agent(t, "--health-every", "1s")
	b.holdfast(t, "osd", "prepare", string(disk), "--yes")
	b.healthy(t)
	b.awaitStatistics(t, 3)

	if err := os.WriteFile(filepath.Join(tools, "failing"), []byte(b.loops[file]+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := b.proposed(t, "remove osd.3: its disk ")
	if !strings.Contains(p.Plan.What, file) || !strings.Contains(p.Plan.What, "fails (it says itself that it is failing)") {
		t.Errorf("the plan says %q", p.Plan.What)
	}
	if p.Plan.Sync <= 0 || p.Plan.Sync > storage.GiB || p.Plan.Forecast <= 0 {
		t.Errorf("the plan moves %s in %d s", p.Plan.Sync, p.Plan.Forecast)
	}
	t.Log(b.holdfast(t, "plan", "cancel", string(p.Plan.ID)))

	b.ceph.Commands(t, "osd out 3") // as Ceph does after ten minutes
	if err := b.daemons().Stop(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	b.detach(file)
	p = b.proposed(t, "is not in the node any more")
	if !strings.Contains(p.Plan.What, file) || len(p.Plan.Disks) > 0 {
		t.Errorf("the plan says %q, for %+v", p.Plan.What, p.Plan.Disks)
	}
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		safe, err := osd.OutAndSafe(t.Context(), b.cluster, 3)
		if err != nil {
			t.Fatal(err)
		}
		if safe {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("Ceph does not call the OSD safe to destroy")
		}
	}
	b.holdfast(t, "plan", "approve", string(p.Plan.ID), "--token", p.Plan.Token())
	t.Log(b.holdfast(t, "plan", "watch", string(p.Plan.ID)))
	if _, ok := b.tree(t, 3); ok {
		t.Error("the OSD is still in the tree")
	}
	b.healthy(t)
}

// awaitStatistics waits until the manager knows how much data an OSD has. A cluster can be healthy before a new OSD's first report.
func (b *bench) awaitStatistics(t *testing.T, id int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	err := wait.Until(ctx, time.Second, func() (bool, error) {
		var usage struct {
			Summary struct {
				DataKB int64 `json:"total_kb_used_data"`
			} `json:"summary"`
		}
		err := json.Unmarshal([]byte(b.ceph.Tool(t, "ceph", "osd", "df", config.OSDRef(id).Name(), "-f", "json")), &usage)
		return usage.Summary.DataKB > 0, err
	})
	if err != nil {
		t.Fatalf("the manager has no statistics of osd.%d: %v", id, err)
	}
}

// proposed waits for a proposed plan that contains the text, and fails the test if any other plan is proposed.
func (b *bench) proposed(t *testing.T, message string) agentapi.Plan {
	t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		list, err := agentapi.NewClient(b.ceph.Dir).Plans(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var found []agentapi.Plan
		for _, p := range list {
			if p.Status.Phase == plan.Proposed {
				found = append(found, p)
			}
		}
		if len(found) > 0 && strings.Contains(found[0].Plan.What, message) {
			if len(found) > 1 {
				t.Fatalf("%d plans are proposed", len(found))
			}
			return found[0]
		}
		if time.Now().After(deadline) {
			text, _ := os.ReadFile(filepath.Join(b.dir, "agent.log"))
			t.Fatalf("nobody proposes what says %q: %s", message, text)
		}
	}
}
