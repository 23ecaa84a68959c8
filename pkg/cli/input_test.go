//go:build linux

package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestFileArgumentsOversize(t *testing.T) {
	dir := t.TempDir()
	image := filepath.Join(dir, "disk.img")
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, int64(2*storage.GiB)); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"convert -f FILE", "policy apply FILE --dry-run", "policy apply - --dry-run", "plan show FILE", "plan propose FILE", "plan run FILE",
		"volume adopt manifest FILE", "coordinator restore FILE --dry-run", "client import FILE", "mirror unlock data --keys FILE",
		"backup target add x rest:http://127.0.0.1:9/ --env-file FILE", "backup target add x /x --cacert FILE",
		"backup target add x /x --password-file FILE", "join",
	} {
		input, err := os.Open(image)
		if err != nil {
			t.Fatal(err)
		}
		cmd := New(Streams{In: input, Out: io.Discard, Err: io.Discard}, "test")
		cmd.SetArgs(append(strings.Fields(strings.ReplaceAll(line, "FILE", image)), "--data-dir", dir))
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "larger than the limit of") {
			t.Errorf("%s: %v", line, err)
		}
		input.Close()
	}
}
