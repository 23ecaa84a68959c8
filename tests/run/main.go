// Command run implements `make test`, `make test-system`, `make test-long` and `make test-again`. It runs the parts defined in parts.go,
// system.go and long.go, as many at once as the CPUs allow. It prints each part's output when the part finishes, and a table of durations
// at the end.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

func main() {
	system := flag.Bool("system", false, "run the system tests")
	long := flag.Bool("long", false, "run parts of the long run, or list them without PART")
	again := flag.String("again", "", "repeat this test with all processors kept busy")
	times := flag.Int("times", 20, "how often -again repeats it")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "usage: run [-system | -long] [PART ...] | run -again TEST [-times N]")
		flag.PrintDefaults()
	}
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, unix.SIGTERM)
	var err error
	switch {
	case *again != "":
		err = runAgain(ctx, *again, *times)
	case *long && flag.NArg() == 0:
		list(os.Stdout, longParts())
		fmt.Println("\nrun some with PARTS=\"NAME NAME\", all with PARTS=all")
	case *long:
		err = runChosen(ctx, longTier(), flag.Args())
	case *system:
		err = runChosen(ctx, systemTier(), flag.Args())
	default:
		err = runChosen(ctx, quickTier(), flag.Args())
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// runChosen runs the named parts of a tier, or all of its parts if there are no names.
func runChosen(ctx context.Context, t suite, names []string) error {
	t, err := t.only(names)
	if err != nil {
		return err
	}
	_, err = run(ctx, t)
	return err
}

// runAgain repeats one test under load.
func runAgain(ctx context.Context, name string, times int) error {
	parts, err := repeated(ctx, name, times)
	if err != nil {
		return err
	}
	defer keepBusy()()
	outcomes, err := run(ctx, suite{command: "make test-again", parts: parts, env: longTier().env})
	if err != nil {
		return err
	}
	return repeats(outcomes[0].tests, name)
}

// run runs the parts of a tier and prints the report. It returns an error unless all parts passed.
func run(ctx context.Context, t suite) ([]outcome, error) {
	if err := enterNamespaces(); err != nil {
		return nil, err
	}
	b := &bench{state: scratch.Root(), env: t.env, started: time.Now()}
	unlock, err := lockState(b.state, t.command)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := removeLeftovers(ctx, b.state, cacheDir()); err != nil {
		fmt.Println("warning: files of an earlier run remain:", err)
	}
	if err := checkSpace(ctx, t.space, b.state); err != nil && t.space.warns {
		fmt.Println("warning:", err)
	} else if err != nil {
		return nil, err
	}
	if t.checkout != "" {
		if err := moveCheckout(t.checkout); err != nil {
			return nil, err
		}
	}
	if t.deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.deadline, fmt.Errorf("%w of %.0f minutes", errDeadline, t.deadline.Minutes()))
		defer cancel()
	}
	outcomes := carryOut(t.parts, float64(runtime.NumCPU()), func(p part) outcome { return b.do(ctx, p) })
	if !report(os.Stdout, t.parts, outcomes, time.Since(b.started), t.aim) {
		return nil, fmt.Errorf("`%s` failed; the output of each part is in %s/PART.log", t.command, b.state)
	}
	return outcomes, nil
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
