package kernel

import (
	"context"
	_ "embed"
	"os"
	"path/filepath"

	"golang.org/x/sys/cpu"
)

//go:embed testdata/xstate.c
var xstateSource []byte

// preloadFor returns the environment that a kernel needs on this processor, and builds its library in dir.
//
// Debian 12's kernel saves a process's registers in a buffer that has no room for Intel's AMX. The host refuses to restore a short buffer,
// so the guest panics with "ptrace set fp regs failed, errno = 14". No guest uses AMX, so the library pads the buffer with zeros.
func preloadFor(ctx context.Context, kernel, dir string) ([]string, error) {
	if kernel != hostKernel || !cpu.X86.HasAMXTile {
		return nil, nil
	}
	source, library := filepath.Join(dir, "xstate.c"), filepath.Join(dir, "xstate.so")
	if err := os.WriteFile(source, xstateSource, 0o600); err != nil {
		return nil, err
	}
	return []string{"LD_PRELOAD=" + library}, run(ctx, []string{"gcc", "-O2", "-shared", "-fPIC", "-Wl,-z,now", "-o", library, source})
}
