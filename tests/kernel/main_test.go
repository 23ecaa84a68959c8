package kernel_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

func TestMain(m *testing.M) {
	code := m.Run()
	_ = os.RemoveAll(programsDir())
	os.Exit(code)
}

// programsDir is where the programs for guests are built.
func programsDir() string {
	return filepath.Join(scratch.Root(), fmt.Sprint(scratch.Prefix, "programs", os.Getpid()))
}
