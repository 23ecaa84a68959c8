// Command run implements `make test`, `make test-long` and `make test-again`. It runs the parts defined in parts.go and long.go, as many at
// once as the CPUs allow. It prints each part's output when the part finishes, and a table of durations at the end.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	long := flag.Bool("long", false, "run parts of the long run, or list them without PART")
	again := flag.String("again", "", "repeat this test with all processors kept busy")
	times := flag.Int("times", 20, "how often -again repeats it")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "usage: run [-long] [PART ...] | run -again TEST [-times N]")
		flag.PrintDefaults()
	}
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, unix.SIGTERM)
	ok, err := run(ctx, *long, flag.Args(), *again, *times)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

// run reports whether all requested parts passed.
func run(ctx context.Context, long bool, names []string, again string, times int) (bool, error) {
	if long && len(names) == 0 {
		list(os.Stdout, longer())
		fmt.Println("\nrun some with PARTS=\"NAME NAME\", all with PARTS=all")
		return true, nil
	}
	if err := enterNamespaces(); err != nil {
		return false, err
	}
	parts, err := quick(), error(nil)
	switch {
	case again != "":
		parts, err = repeated(ctx, again, times)
		err = errors.Join(err, os.Setenv("HOLDFAST_TEST_LONG", "1"))
		defer keepBusy()()
	case long:
		parts, err = choose(longer(), names)
		err = errors.Join(err, os.Setenv("HOLDFAST_TEST_LONG", "1"))
	case len(names) > 0:
		parts, err = choose(parts, append(names, "build"))
	}
	if err != nil {
		return false, err
	}
	b, err := newBench()
	if err != nil {
		return false, err
	}
	started := time.Now()
	outcomes := carryOut(parts, float64(runtime.NumCPU()), func(p part) outcome { return b.do(ctx, p) })
	passed := report(os.Stdout, parts, outcomes, time.Since(started))
	if again != "" && passed {
		return true, repeats(outcomes[0].tests, again)
	}
	return passed, nil
}

// keepBusy loads every CPU until the returned function is called.
func keepBusy() (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	for range runtime.NumCPU() {
		go func() {
			for ctx.Err() == nil {
			}
		}()
	}
	return stop
}

// enterNamespaces re-executes this program in new mount and PID namespaces, unless it already runs in them. No mount or process then
// outlives the run. It also detaches dead mounts from earlier runs: a FUSE mount without its server, for example, makes every mkfs.btrfs
// fail.
func enterNamespaces() error {
	if os.Getuid() != 0 {
		return errors.New("the test run mounts file systems and makes networks: run it with sudo")
	}
	if os.Getppid() != 1 {
		program, err := os.Executable()
		if err != nil {
			return fmt.Errorf("find this program: %w", err)
		}
		unshare, err := exec.LookPath("unshare")
		if err != nil {
			return fmt.Errorf("%w: `make deps` installs what the test run needs", err)
		}
		// The shell is the init process, which must reap orphans.
		argv := append([]string{
			"unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "--", "bash", "-c", `"$@"; exit $?`, "-", program,
		}, os.Args[1:]...)
		return fmt.Errorf("start anew in namespaces: %w", unix.Exec(unshare, argv, os.Environ()))
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return fmt.Errorf("read what is mounted: %w", err)
	}
	for line := range strings.Lines(string(mounts)) {
		if fields := strings.Fields(line); len(fields) > 2 && strings.HasPrefix(fields[2], "fuse") {
			putAside(unescape(fields[1]))
		}
	}
	return nil
}
