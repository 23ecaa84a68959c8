package backupcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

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
