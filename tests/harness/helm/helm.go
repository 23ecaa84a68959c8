// Package helm gives tests the pinned version of Helm.
package helm

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// Program returns the path of Helm, and installs it if necessary. repo is the root of the source tree.
func Program(t testing.TB, repo string) string {
	t.Helper()
	result, err := command.System{}.Run(t.Context(), command.Cmd{Name: filepath.Join(repo, "tests", "harness", "helm", "install.sh")})
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(result.Stdout))
}
