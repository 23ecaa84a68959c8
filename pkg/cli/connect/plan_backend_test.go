package connect

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
)

func TestUserCertificateLocation(t *testing.T) {
	dir := t.TempDir()
	own := filepath.Join(dir, "coordinator", "admin")
	look := func(args ...string) (string, bool, bool) {
		cmd := &cobra.Command{}
		cmd.PersistentFlags().String("data-dir", dir, "")
		AddCoordinatorFlags(cmd)
		if err := cmd.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		return CertsOf(cmd)
	}
	t.Setenv(CertsVariable, "")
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
	t.Setenv(CertsVariable, "/elsewhere")
	if got, requested, _ := look(); got != "/elsewhere" || !requested {
		t.Errorf("by the environment: %s, %v", got, requested)
	}
	if got, requested, _ := look("--certs", "/here"); got != "/here" || !requested {
		t.Errorf("by the flag: %s, %v", got, requested)
	}
}
