//go:build linux

package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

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
	if _, err := (&notifyAddFlags{caFile: image}).target(nil, "x"); err == nil || !strings.Contains(err.Error(), "larger than the limit of") {
		t.Errorf("notify add --ca-file: %v", err)
	}
}

func TestSecretsByteOrderMark(t *testing.T) {
	for name, read := range map[string]func(*cobra.Command) (storage.Secret, error){
		"a target's password": func(cmd *cobra.Command) (storage.Secret, error) { return readSecret(cmd, "password", "-") },
		"a passphrase":        func(cmd *cobra.Command) (storage.Secret, error) { return readNewPassphrase(cmd, "-") },
		"an account's password": func(cmd *cobra.Command) (password storage.Secret, err error) {
			err = readNewPassword(cmd, func(typed storage.Secret) error { password = typed; return nil })
			return password, err
		},
	} {
		for _, content := range []string{"\ufeffpw", "\xff\xfep\x00w\x00"} {
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetIn(strings.NewReader(content))
			if got, err := read(cmd); err != nil || got.Reveal() != "pw" {
				t.Errorf("%s: %q is read as %q: %v", name, content, got.Reveal(), err)
			}
		}
	}
}

func TestTargetEnvFileByteOrderMark(t *testing.T) {
	for location, content := range map[string]string{
		"s3:host/bucket":   "AWS_ACCESS_KEY_ID=a\r\nAWS_SECRET_ACCESS_KEY=b\r\n",
		"rest:http://host": "RESTIC_REST_USERNAME=a\r\nRESTIC_REST_PASSWORD=b",
	} {
		o := targetOptions{envFile: filepath.Join(t.TempDir(), "env")}
		if err := os.WriteFile(o.envFile, []byte("\ufeff"+content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := o.complete(&cobra.Command{}, "x", location); err != nil || strings.Join(o.Access.Env, "\r\n") != strings.TrimSpace(content) {
			t.Errorf("%s: %q, %v", location, o.Access.Env, err)
		}
	}
}
