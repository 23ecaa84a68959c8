// Package command is the only place that runs external programs. Arguments are slices, never a shell line. The locale is C, so that output
// can be parsed. A failure is an *ExitError with the exit code and stderr. Pass secrets on Stdin or in a file, never as an argument, which
// every user can see.
package command

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// Cmd is a program with its arguments.
type Cmd struct {
	Name  string
	Args  []string
	Stdin io.Reader
	Env   []string // added to the process's own environment
	Dir   string
	// Stdout and Stderr, if set, receive the program's output, which Run then omits from the Result. Use them for output that is too long
	// to keep, or that the user watches.
	Stdout, Stderr io.Writer
	// Files become the program's file descriptors from 3 on. A nil entry leaves its descriptor closed.
	Files []*os.File
}

// String returns the program and its arguments, for use in messages.
func (c Cmd) String() string { return strings.Join(append([]string{c.Name}, c.Args...), " ") }

// Result is a program's output.
type Result struct {
	Stdout, Stderr []byte
	Took           time.Duration
}

// Runner runs programs. If Run fails with an *ExitError, it still returns the result.
type Runner interface {
	Run(ctx context.Context, cmd Cmd) (Result, error)
}

// ExitError reports that a program ran and failed.
type ExitError struct {
	Cmd    string
	Code   int  // -1 if a signal killed it
	Killed bool // the program was killed by SIGKILL, so its input is not the cause
	Stderr string
}

func (e *ExitError) Error() string {
	text := strings.TrimSpace(e.Stderr)
	if text == "" {
		text = "no output"
	}
	return fmt.Sprintf("%s: exit status %d: %s", e.Cmd, e.Code, text)
}

// IsMissing reports whether Run failed because the program is not installed.
func IsMissing(err error) bool { return errors.Is(err, exec.ErrNotFound) }

// ExitCode returns the exit code in err's chain: 0 for nil, -1 for any other error.
func ExitCode(err error) int {
	if err == nil {
		return 0
	}
	if exit, ok := errors.AsType[*ExitError](err); ok {
		return exit.Code
	}
	return -1
}

// System runs real programs.
type System struct{}

var _ Runner = System{}

// Run starts the program and waits for it. It kills the program when ctx is done.
func (System) Run(ctx context.Context, c Cmd) (Result, error) { return run(ctx, c, nil, 0) }

// Steady runs programs that must not be interrupted. They run to completion even if ctx is done, and a terminal's Ctrl-C does not reach
// them. No program is started once ctx is done.
type Steady struct{}

var _ Runner = Steady{}

// Run starts the program and waits for it.
func (Steady) Run(ctx context.Context, c Cmd) (Result, error) {
	if err := ctx.Err(); err != nil {
		return Result{}, fmt.Errorf("%s: %w", c, err)
	}
	return run(context.WithoutCancel(ctx), c, ownProcessGroup(), 0)
}

// run interrupts the program when ctx is done, and kills it after the grace period. Without a grace period, it kills it at once.
func run(ctx context.Context, c Cmd, attributes *syscall.SysProcAttr, grace time.Duration) (Result, error) {
	return runWith(ctx, c, attributes, grace, func(p *os.Process) error { return p.Signal(os.Interrupt) })
}

func runWith(
	ctx context.Context, c Cmd, attributes *syscall.SysProcAttr, grace time.Duration, interrupt func(*os.Process) error,
) (Result, error) {
	cmd := exec.CommandContext(ctx, c.Name, c.Args...)
	cmd.Env = append(append(os.Environ(), "LC_ALL=C"), c.Env...)
	cmd.Dir, cmd.Stdin, cmd.ExtraFiles, cmd.SysProcAttr = c.Dir, c.Stdin, c.Files, attributes
	cmd.WaitDelay = max(grace, 2*time.Second)
	if grace > 0 {
		cmd.Cancel = func() error { return interrupt(cmd.Process) }
	}
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = cmp.Or[io.Writer](c.Stdout, &stdout), cmp.Or[io.Writer](c.Stderr, &stderr)
	start := time.Now()
	err := cmd.Run()
	result := Result{Stdout: stdout.Bytes(), Stderr: stderr.Bytes(), Took: time.Since(start)}
	var exit *exec.ExitError
	switch {
	case err == nil:
		return result, nil
	case ctx.Err() != nil:
		return result, fmt.Errorf("%s: %w", c, ctx.Err())
	case errors.As(err, &exit):
		status, _ := exit.Sys().(syscall.WaitStatus)
		return result, &ExitError{Cmd: c.String(), Code: exit.ExitCode(), Killed: status.Signal() == syscall.SIGKILL, Stderr: stderr.String()}
	default:
		return result, fmt.Errorf("%s: %w", c, err)
	}
}

// Path returns the file that running a program of this name would execute.
func Path(name string) (string, error) { return exec.LookPath(name) }
