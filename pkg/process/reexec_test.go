package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/command"
)

const reexecVariable = "HOLDFAST_TEST_REEXEC"

func TestAProcessIsFoundWhileItExecutesItself(t *testing.T) {
	if os.Getenv(reexecVariable) != "" {
		runtime.LockOSThread() // often not the main thread, as in a manager
		t.Fatal(syscall.Exec("/proc/self/exe", os.Args, os.Environ()))
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), reexecVariable+"=1")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = child.Wait() })
	p, err := Identify(child.Process.Pid)
	for deadline := time.Now().Add(time.Minute); err != nil && time.Now().Before(deadline); {
		p, err = Identify(child.Process.Pid)
	}
	p.Args = child.Args
	record, cmd := filepath.Join(t.TempDir(), "pid"), command.Cmd{Name: child.Args[0], Args: child.Args[1:]}
	if err := p.Record(record); err != nil {
		t.Fatal(err)
	}
	for i := range 2000 {
		if _, err := Find(record, cmd); err != nil {
			t.Fatalf("search %d: %v", i, err)
		}
		h, err := Open(p)
		if err != nil {
			t.Fatalf("open %d: %v", i, err)
		}
		h.Close()
	}
}
