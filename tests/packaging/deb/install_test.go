package deb

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const module = "github.com/holdfast-storage/holdfast"

// output runs a program in a directory and returns what it prints.
func output(t *testing.T, dir string, env []string, name string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// must is like output but fails the test on an error.
func must(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	out, err := output(t, dir, env, name, args...)
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return out
}

// TestGoInstallsACommitFromALocalRepository builds both programs in the same way as a user who has only the module's name and a commit. Git
// takes the module from the local repository, and Go takes the other modules from the cache, so no network is needed. The checksum database
// is not used, because it would need the network. The cached modules were verified against this repository's go.sum when the repository was
// built.
func TestGoInstallsACommitFromALocalRepository(t *testing.T) {
	tier.Long(t)
	here := repository(t)
	commit, err := output(t, here, nil, "git", "rev-parse", "HEAD")
	if err != nil {
		tier.Missing(t, "needs a git repository: "+commit)
	}
	cache, bin := must(t, here, nil, "go", "env", "GOMODCACHE"), t.TempDir()
	env := []string{
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + here + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
		"GIT_ALLOW_PROTOCOL=file",
		"GOPRIVATE=" + module, "GOPROXY=file://" + filepath.Join(cache, "cache", "download"), "GOMODCACHE=" + t.TempDir(), "GOSUMDB=off",
		"GOFLAGS=-modcacherw", "GOBIN=" + bin,
	}
	must(t, bin, env, "go", "install", module+"/cmd/holdfast@"+commit, module+"/cmd/holdfastd@"+commit)
	for _, program := range []string{"holdfast", "holdfastd"} {
		if out := must(t, bin, nil, filepath.Join(bin, program), "--version"); !strings.Contains(out, commit[:12]) {
			t.Errorf("%s does not know its commit: %s", program, out)
		}
	}
	// Without build tags the program has no Ceph library, and reports that.
	out, err := output(t, bin, nil, filepath.Join(bin, "holdfastd"), "standalone", "--data-dir", t.TempDir())
	if err == nil || strings.Contains(out, "\n") || !strings.Contains(out, "built without librados and librbd") {
		t.Errorf("%v: %s", err, out)
	}
}
