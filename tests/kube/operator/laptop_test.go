package operator

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/kernel"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// laptop is a machine outside of Kubernetes, with a kernel that has the file systems nfs and cifs.
type laptop struct{ address string }

func (b bed) bootLaptop(t *testing.T) laptop {
	t.Helper()
	l, dir := laptop{"10.199.0.100"}, filepath.Join(b.Dir, "laptop")
	network, err := b.AddTap(t.Context())
	must(t, err)
	_, err = command.System{}.Run(t.Context(), command.Cmd{
		Name: "go", Args: []string{"build", "-o", filepath.Join(dir, "init"), "./tests/kernel/guest"}, Dir: b.Repo,
		Env: []string{"CGO_ENABLED=0"},
	})
	must(t, err)
	guest, err := (&kernel.Machine{
		Init: filepath.Join(dir, "init"), Memory: 512, Dir: dir, Address: l.address + "/24", Modules: []string{"nfsv4", "cifs", "nls_utf8"},
		Network: &kernel.Network{Path: network},
	}).Boot(t.Context(), "laptop", []string{"socat", "-t", "3600", "TCP-LISTEN:1000,fork", "EXEC:sh"}, nil)
	must(t, err)
	t.Cleanup(func() {
		guest.Stop()
		if t.Failed() {
			t.Logf("the laptop:\n%s%s", guest.Output(), guest.Console())
		}
	})
	l.await(t, "true")
	return l
}

// try runs a script until a command fails.
func (l laptop) try(t *testing.T, script string) (ok bool, output string) {
	conn, err := cluster.DialBesideKubectl(t.Context(), "tcp", l.address+":1000")
	if err != nil {
		return false, err.Error()
	}
	defer conn.Close()
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	fmt.Fprintf(conn, "(set -e\n%s\necho passed) 2>&1 < /dev/null; exit 0\n", script)
	data, _ := io.ReadAll(conn) // the last word is missing after an error
	output, ok = strings.CutSuffix(string(data), "passed\n")
	return ok, strings.TrimSpace(output)
}

func (l laptop) run(t *testing.T, script string) string {
	t.Helper()
	ok, out := l.try(t, script)
	if !ok {
		t.Fatalf("the laptop: %s\n%s", script, out)
	}
	return out
}

func (l laptop) await(t *testing.T, script string) {
	t.Helper()
	eventually(t, script, func() (bool, string) { return l.try(t, script) })
}

func (l laptop) fails(t *testing.T, script, want string) {
	t.Helper()
	if ok, out := l.try(t, script); ok || !strings.Contains(strings.ToLower(out), strings.ToLower(want)) {
		t.Errorf("the laptop: %s did not fail with %s: %s", script, want, out)
	}
}
