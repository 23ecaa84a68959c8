package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestWhereThePersonsCertificateIs(t *testing.T) {
	dir := t.TempDir()
	own := filepath.Join(dir, "coordinator", "admin")
	look := func(args ...string) (string, bool, bool) {
		cmd := &cobra.Command{}
		cmd.PersistentFlags().String("data-dir", dir, "")
		addCoordinatorFlags(cmd)
		if err := cmd.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		return certsOf(cmd)
	}
	t.Setenv(certsVariable, "")
	if _, requested, _ := look(); requested {
		t.Error("nobody has asked for coordinators")
	}
	if err := os.MkdirAll(own, 0o700); err != nil {
		t.Fatal(err)
	}
	if got, requested, exists := look(); got != own || requested || !exists {
		t.Errorf("of `holdfast up`: %s, %v, %v", got, requested, exists)
	}
	if got, requested, exists := look("--endpoints", "10.0.0.1:1"); got != own || !requested || !exists {
		t.Errorf("with endpoints: %s, %v, %v", got, requested, exists)
	}
	t.Setenv(certsVariable, "/elsewhere")
	if got, requested, _ := look(); got != "/elsewhere" || !requested {
		t.Errorf("by the environment: %s, %v", got, requested)
	}
	if got, requested, _ := look("--certs", "/here"); got != "/here" || !requested {
		t.Errorf("by the flag: %s, %v", got, requested)
	}
}

// When the certificates from `holdfast up` exist, plans are requested from the coordinators.
func TestPlansAreAskedForWhereTheyAreKept(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "coordinator", "admin"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv(certsVariable, "")
	if _, err := runLine(t, "--data-dir "+dir+" plan list"); !errors.Is(err, fault.NotFound) { // there is no coordinator certificate
		t.Errorf("the coordinators are not asked: %v", err)
	}
}

// TestPlansOfThisMachineAloneNeedNoCoordinator uses a plan that predates the coordinators, while no coordinator responds.
func TestPlansOfThisMachineAloneNeedNoCoordinator(t *testing.T) {
	dir, root := t.TempDir(), fakeDisks(t, 4, 4)
	t.Setenv(certsVariable, "")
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

func TestTokensAreComparedInAnyOrder(t *testing.T) {
	if !sameToken("B,A", "A,B") || sameToken("A", "A,B") || sameToken("", "A") {
		t.Error("they are not")
	}
}
