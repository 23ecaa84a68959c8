package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
)

// When the certificates from `holdfast up` exist, plans are requested from the coordinators.
func TestPlansAreAskedForWhereTheyAreKept(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "coordinator", "admin"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv(connect.CertsVariable, "")
	if _, err := runLine(t, "--data-dir "+dir+" plan list"); !errors.Is(err, fault.NotFound) { // there is no coordinator certificate
		t.Errorf("the coordinators are not asked: %v", err)
	}
}

// TestPlansOfThisMachineAloneNeedNoCoordinator uses a plan that predates the coordinators, while no coordinator responds.
func TestPlansOfThisMachineAloneNeedNoCoordinator(t *testing.T) {
	dir, root := t.TempDir(), fakeDisks(t, 4, 4)
	t.Setenv(connect.CertsVariable, "")
	file := filepath.Join(t.TempDir(), "p.json")
	if out, err := runLine(t,
		"--data-dir "+dir+" plan --images --root "+root+" new media --disk D1,D2 --mount /mnt/media --out "+file); err != nil {
		t.Fatal(err, out)
	}
	id := string(finish(t, dir, file).ID)
	if err := os.MkdirAll(filepath.Join(dir, "coordinator", "admin"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, form := range []string{"", " -o json"} {
		if out, err := runLine(t, "--data-dir "+dir+" plan list"+form); err == nil ||
			!strings.Contains(err.Error(), "cannot list the coordinators' plans") || !strings.Contains(out, id) {
			t.Errorf("%v: %s", err, out)
		}
	}
	if out, err := runLine(t, "--data-dir "+dir+" plan show "+id[:6]); err != nil || !strings.Contains(out, "media") {
		t.Errorf("%v: %s", err, out)
	}
}
