package volumes

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/manual"
)

// TestTheFirstStepsOfTheManual runs the commands that the tutorial and docs/guides/volumes.md give a new user. Only the cluster and the
// mount directory are substituted.
func TestTheFirstStepsOfTheManual(t *testing.T) {
	b := newBed(t)
	mounts := t.TempDir()
	follow := func(t *testing.T, page, section, first string) {
		t.Helper()
		script := strings.ReplaceAll(manual.Script(t, page, section, first), "/mnt/", mounts+"/")
		script = regexp.MustCompile(`(?m)^holdfast .* delete \S+`).ReplaceAllString(script, "$0 --yes") // instead of the typed name
		shell := exec.CommandContext(t.Context(), "bash", "-euxo", "pipefail", "-c",
			fmt.Sprintf("holdfast() { '%s' --data-dir '%s' \"$@\"; }\n%s", b.program, b.Dir, script))
		if out, err := shell.CombinedOutput(); err != nil {
			t.Fatalf("%s, section %q: %v\n%s", page, section, err, out)
		}
	}
	clean := func() { // removes the leftovers of a failed command
		for _, args := range []string{
			"umount data-old", "delete data-old --yes", "snapshot delete before-upgrade --yes", "umount data", "delete data --yes",
		} {
			_, _, _ = b.try(strings.Fields(args)...)
		}
	}
	t.Cleanup(clean)
	follow(t, "docs/tutorials/one-machine.md", "Create the cluster", "holdfast up")
	follow(t, "docs/tutorials/one-machine.md", "Store a file", "holdfast volume create")
	clean()
	follow(t, "docs/guides/volumes.md", "A volume's life", "holdfast volume create data")
	follow(t, "docs/guides/volumes.md", "A volume's life", "holdfast volume umount data-old")
	if out := b.run(t, "list", "-o", "name"); strings.Contains("\n"+out, "\ndata") {
		t.Errorf("volumes are left:\n%s", out)
	}
}
