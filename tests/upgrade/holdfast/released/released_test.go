package released

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// The long run starts this test before its parts, so that the programs are not compiled beside running clusters.
func TestTheReleasedProgramsBuild(t *testing.T) {
	tier.Long(t)
	for _, commit := range slices.Backward(All()) {
		for _, program := range []string{"holdfast", "holdfastd"} {
			if out, err := exec.Command(filepath.Join(ProgramsOf(t, commit), program), "--version").CombinedOutput(); err != nil {
				t.Errorf("%s of %.7s: %v\n%s", program, commit, err, out)
			}
		}
	}
}
