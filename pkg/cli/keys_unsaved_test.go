//go:build linux

package cli

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// superviseUnsaved returns a data directory whose supervisor only responds to FindUnsaved.
func superviseUnsaved(t *testing.T, unsaved machineapi.Unsaved) string {
	t.Helper()
	dir, mux := t.TempDir(), http.NewServeMux()
	machineapi.FindUnsaved.Handle(mux, func(context.Context, jsonrpc.None) (machineapi.Unsaved, error) { return unsaved, nil })
	if err := os.MkdirAll(filepath.Dir(supervisorapi.Socket(dir)), 0o700); err != nil {
		t.Fatal(err)
	}
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", supervisorapi.Socket(dir))
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(mux)
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	t.Cleanup(server.Close)
	return dir
}

func TestKeyExportPrompt(t *testing.T) {
	onSystemDisk := filepath.Join(t.TempDir(), "keys")
	for name, c := range map[string]struct {
		unexported, redirected bool
		typed                  string
		prompts                int
	}{
		"the keys are exported": {typed: "\n"},
		"a script":              {unexported: true, redirected: true, typed: "\n"},
		"the user skips it":     {unexported: true, typed: "\n", prompts: 1},
		"the system disk":       {unexported: true, typed: onSystemDisk + "\n\n", prompts: 2},
	} {
		dir := superviseUnsaved(t, machineapi.Unsaved{EncryptedData: c.unexported})
		screen, err := onTerminal(t, c.typed, nil, func(root *cobra.Command) error {
			if c.redirected {
				root.SetOut(io.Discard)
			}
			create, _, err := root.Find([]string{"volume", "create"})
			if err != nil {
				return err
			}
			create.RunE = func(*cobra.Command, []string) error { return nil }
			root.SetArgs([]string{"volume", "create", "secret", "--data-dir", dir})
			return root.ExecuteContext(t.Context())
		})
		if err != nil || strings.Count(screen, "Export them") != c.prompts || strings.Contains(screen, "would be lost") != (c.prompts == 2) {
			t.Errorf("%s: %v\n%s", name, err, screen)
		}
	}
}

func TestWipeNamesUnsavedPasswords(t *testing.T) {
	for want, dir := range map[string]string{
		"backup target password usb":  superviseUnsaved(t, machineapi.Unsaved{Targets: []string{"cloud", "usb"}}),
		"backup target password NAME": t.TempDir(), // the cluster is down
		"":                            superviseUnsaved(t, machineapi.Unsaved{}),
	} {
		var out strings.Builder
		cmd := New(Streams{Out: io.Discard, Err: &out}, "test")
		cmd.SetContext(t.Context())
		connect.WarnOfBackupPasswords(cmd, dir)
		if got := out.String(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}
