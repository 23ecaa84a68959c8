package released

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
)

// librariesVariable, if it is "current", forces the current libraries. That is faster, because Go's cache has them compiled.
const librariesVariable = "HOLDFAST_RELEASED_LIBRARIES"

func goCommand(dir string, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOFLAGS=-tags=pacific,ceph_preview -buildvcs=false")
	return cmd
}

// whyNotOwnLibraries returns "" if the library versions that a commit's go.mod names are available.
func whyNotOwnLibraries(source string) string {
	if os.Getenv(librariesVariable) == "current" {
		return librariesVariable + " is set"
	}
	if out, err := goCommand(source, "mod", "download").CombinedOutput(); err != nil {
		return fmt.Sprintf("%v: %s", err, out)
	}
	return ""
}

// useCurrentLibraries changes a commit's go.mod to the versions in this checkout. It changes all of them, as they were tested together.
// A library that this checkout no longer uses keeps its version.
func useCurrentLibraries(source string) error {
	var current struct {
		Go      string
		Require []struct{ Path, Version string }
	}
	out, err := goCommand(checkout.Path("."), "mod", "edit", "-json").Output()
	if err == nil {
		err = json.Unmarshal(out, &current)
	}
	if err != nil {
		return fmt.Errorf("read go.mod: %w", err)
	}
	args := []string{"mod", "edit", "-go=" + current.Go}
	for _, library := range current.Require {
		args = append(args, "-require="+library.Path+"@"+library.Version)
	}
	if out, err := goCommand(source, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("edit go.mod: %w: %s", err, out)
	}
	var sums []byte
	for _, dir := range []string{checkout.Path("."), source} {
		data, err := os.ReadFile(filepath.Join(dir, "go.sum"))
		if err != nil {
			return err
		}
		sums = append(sums, data...)
	}
	return os.WriteFile(filepath.Join(source, "go.sum"), sums, 0o600)
}
