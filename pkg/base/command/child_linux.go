package command

import (
	"context"
	"os"
	"runtime"
	"syscall"
	"time"
)

// Child runs long-running programs that clean up after themselves. When ctx is done, the program gets SIGINT, and is killed ten seconds
// later. It is also killed if this process dies.
type Child struct{}

var _ Runner = Child{}

// Run starts the program and waits for it.
func (Child) Run(ctx context.Context, c Cmd) (Result, error) {
	runtime.LockOSThread() // the kernel sends Pdeathsig when the starting thread exits
	defer runtime.UnlockOSThread()
	return run(ctx, c, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}, 10*time.Second)
}

// Group is like Child for a script. When ctx is done, the programs that the script has started are killed with it.
type Group struct{}

var _ Runner = Group{}

// Run starts the program and waits for it.
func (Group) Run(ctx context.Context, c Cmd) (Result, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	return runWith(ctx, c, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}, time.Second,
		func(p *os.Process) error { return syscall.Kill(-p.Pid, syscall.SIGKILL) })
}
