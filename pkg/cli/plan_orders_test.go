package cli

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
)

// phase runs a command line and returns the plan's resulting phase.
func phase(t *testing.T, line string) plan.Phase {
	t.Helper()
	out, err := runLine(t, line+" -o json")
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	_, object, _ := strings.Cut(out, "{") // skip the human-readable text
	var row plancmd.PlanRow
	if err := json.NewDecoder(strings.NewReader("{" + object)).Decode(&row); err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return row.Status.Phase
}

func TestOrdersWithoutAnAgent(t *testing.T) {
	root, dir := fakeDisks(t, 8, 8), t.TempDir()
	global := " --images --root " + root + " --data-dir " + dir
	file := filepath.Join(dir, "new.json")
	if out, err := runLine(t, "plan new media --disk D1,D2 --mount /mnt/media --out "+file+global); err != nil {
		t.Fatal(err, out)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	id := string(p.ID)
	if got := phase(t, "plan propose "+file+global); got != plan.Proposed {
		t.Error(got)
	}
	fails(t, "plan pause "+id+global, "is not approved")
	if out, err := runLine(t, "plan approve "+id+global); !errors.Is(err, fault.Precondition) || !strings.Contains(out, "2 to take") {
		t.Error(err, out)
	}
	fails(t, "plan approve "+id+" --token D1"+global, "must be D1,D2")
	if got := phase(t, "plan approve "+id+" --token D1,D2"+global); got != plan.Waiting {
		t.Error(got)
	}
	for _, order := range []string{"pause", "resume", "cancel", "resume"} {
		if got := phase(t, "plan "+order+" "+id+global); got != plan.Waiting {
			t.Error(order, got)
		}
	}
	fails(t, "plan abandon "+id+" --token D1"+global, "must be D1,D2")
	if got := phase(t, "plan abandon "+id+" --token D1,D2"+global); got != plan.Abandoned {
		t.Error(got)
	}
	fails(t, "plan resume "+id+global, "already finished")
	fails(t, "plan watch "+id[:6]+global, "abandoned")
	if out, err := runLine(t, "plan run "+id+global); !errors.Is(err, fault.Precondition) || !strings.Contains(out, "2 to take") {
		t.Error("what was given up cannot be run anew:", err, out)
	}
	if got := phase(t, "plan propose "+file+global); got != plan.Proposed {
		t.Error("what was given up cannot be proposed anew:", got)
	}
	fails(t, "plan pause ffff"+global, "there is no plan ffff")
	fails(t, "osd list"+" --data-dir "+dir, "up --agent")
	fails(t, "agent status"+" --data-dir "+dir, "holdfastd agent")
}

// Once coordinators manage a node, local plan commands are refused even while the agent is stopped. Otherwise the agent would run them at
// its next start.
func TestLocalOrdersAreRefusedWithCoordinators(t *testing.T) {
	root, dir := fakeDisks(t, 8, 8), t.TempDir()
	global := " --images --root " + root + " --data-dir " + dir
	file := filepath.Join(dir, "new.json")
	if out, err := runLine(t, "plan new media --disk D1,D2 --mount /mnt/media --out "+file+global); err != nil {
		t.Fatal(err, out)
	}
	if got := phase(t, "plan propose "+file+global); got != plan.Proposed {
		t.Error(got)
	}
	term := ledger.Of(dir).TermFile()
	if err := os.WriteFile(term, []byte("7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	fails(t, "plan approve "+string(p.ID)+" --token D1,D2"+global, "managed by the coordinators (term 7)")
	fails(t, "plan run "+file+" --token D1,D2"+global, term)
}
