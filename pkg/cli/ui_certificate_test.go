package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme/acmetest"
)

// certificateRunner runs `ui certificate` on a cluster that is down, and returns its standard output or its error.
func certificateRunner(t *testing.T) func(line string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(config.StateFile(dir), fmt.Appendf(nil, `{"kind": %q}`, config.IdentityKind), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(line string) string {
		var out bytes.Buffer
		root := New(Streams{In: strings.NewReader(""), Out: &out, Err: io.Discard}, "test")
		root.SetArgs(append([]string{"--data-dir", dir, "ui", "certificate"}, strings.Fields(line)...))
		if err := root.ExecuteContext(t.Context()); err != nil {
			return "error: " + err.Error()
		}
		return out.String()
	}
}

func TestCertificateIsOrderedInTwoSteps(t *testing.T) {
	ca, run := acmetest.Start(t, false), certificateRunner(t)
	name := fmt.Sprintf("nas.example.org --acme-directory %s --acme-ca %s --resolver %s --name-server %[3]s ",
		ca.Settings.Directory, ca.Settings.CAFile, ca.Settings.Resolver)
	want := func(line, text string) {
		t.Helper()
		if got := run(line); !strings.Contains(got, text) {
			t.Fatalf("%s: want %q in\n%s", line, text, got)
		}
	}
	want(name, "repeat the command with --agree-tos")
	var printed struct{ Record acme.Record }
	if out := run(name + "--agree-tos --no-wait -o json"); json.Unmarshal([]byte(out), &printed) != nil {
		t.Fatal(out)
	}
	want(name+"--no-wait", "name:   _acme-challenge.nas.example.org.\n  value:  "+printed.Record.Value)
	want("", "nas.example.org is not finished")
	want("nas.example.org --dry-run", "from "+ca.Settings.Directory) // the flags are remembered
	ca.SetTXT(t, printed.Record)
	want(name, "renewal:  manual, due on")
	want(name+"--dry-run", "would use the current certificate")
	want("--remove --dry-run", "would switch the web page")
	want("-o json", `"acme_name": "nas.example.org"`)
	want("--remove", "default")
}

func TestBadCertificateFlagsAreRefusedBeforeAnyRequest(t *testing.T) {
	run, shared := certificateRunner(t), filepath.Join(t.TempDir(), "hook")
	if os.WriteFile(shared, nil, 0o700) != nil || os.Chmod(shared, 0o777) != nil {
		t.Fatal("cannot create the hook")
	}
	const name = "--dry-run --acme-directory https://127.0.0.1:1/dir --resolver 127.0.0.1:1 a.example.org "
	for line, want := range map[string]string{
		name + "--remove":         "exclude each other",
		"--key k":                 "--cert FILE",
		"--hook /bin/true":        "pass the host name as an argument",
		"--for rgw":               "must be ui, s3 or both",
		"--dry-run *.example.org": "not a full host name",
		name + "--for s3":         "up --s3",
		name + "--acme-directory http://127.0.0.1:1":  "must be an https URL",
		name + "--name-server ns":                     "want IP or IP:PORT",
		name + "--email ann":                          "expected an address",
		name + "--hook " + shared:                     "every user can change it",
		name + "--hook " + shared + "x":               "without arguments",
		name + "--cleanup-hook /bin/true":             "needs --hook",
		name + "--webhook http://a:hunter2@127.0.0.1": "--webhook-credentials",

		name + "--hook /bin/true --webhook http://127.0.0.1:1":        "use only one",
		name + "--webhook http://dns.invalid --webhook-credentials f": "use https",
	} {
		if got := run(line); !strings.HasPrefix(got, "error: ") || !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: want %q, got %s", line, want, got)
		}
	}
}
