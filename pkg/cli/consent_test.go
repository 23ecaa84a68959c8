package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func TestDestructionNeedsItsOwnToken(t *testing.T) {
	it := console.DestroyTarget{What: `volume "data" and its data`, PromptText: "data", Token: "id-1"}
	for _, c := range []struct {
		name    string
		consent console.DestroyConsent
		want    error
	}{
		{"nothing said", console.DestroyConsent{}, fault.Precondition},
		{"the token of another volume of that name", console.DestroyConsent{Token: "id-0"}, fault.Denied},
		{"another token, and --yes", console.DestroyConsent{Token: "id-0", Yes: true}, fault.Denied},
		{"its token", console.DestroyConsent{Token: "id-1"}, nil},
		{"--yes", console.DestroyConsent{Yes: true}, nil},
	} {
		cmd := New(Streams{In: &bytes.Buffer{}, Out: &bytes.Buffer{}, Err: &bytes.Buffer{}}, "test")
		err := c.consent.Confirm(cmd, it)
		if !errors.Is(err, c.want) || c.want != nil && !strings.Contains(err.Error(), "--token id-1") {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestDryRunOfDownPrintsTheTokenThatWipesTheCluster(t *testing.T) {
	dir := t.TempDir()
	const fsid = "6fb7c0a2-4c1f-4c0e-9c55-2f0f5f0c9a11"
	if err := os.WriteFile(filepath.Join(dir, "cluster.json"), []byte(`{"kind":"`+config.IdentityKind+`","fsid":"`+fsid+`"}`),
		0o600); err != nil {
		t.Fatal(err)
	}
	var output bytes.Buffer
	cmd := New(Streams{In: &bytes.Buffer{}, Out: &bytes.Buffer{}, Err: &output}, "test")
	cmd.SetArgs([]string{"down", "--wipe", "--dry-run", "--data-dir", dir})
	if err := cmd.Execute(); err != nil || !strings.Contains(output.String(), "--token "+fsid) {
		t.Errorf("%v: %s", err, output.String())
	}
	fails(t, "down --wipe --data-dir "+dir, "--token "+fsid)
	fails(t, "down --wipe --token x --data-dir "+dir, "--token "+fsid)
}

func TestPrintedCommandCanBePasted(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := filepath.Join(t.TempDir(), "<i>x</i> it's $HOME")
	cmd := New(Streams{Out: io.Discard, Err: io.Discard}, "test")
	cmd.SetArgs([]string{"volume", "list", "--data-dir", dir})
	message := fmt.Sprint(cmd.Execute())
	_, hint, _ := strings.Cut(message, "`")
	hint, _, _ = strings.Cut(hint, "`")
	words, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s|' `+hint).CombinedOutput()
	if want := "holdfast|up|--data-dir|" + dir + "|"; err != nil || string(words) != want {
		t.Errorf("a shell reads %q, %v in: %s", words, err, message)
	}
}
