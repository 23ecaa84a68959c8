// Command record saves the responses of a cluster that runs one Ceph release. The tests of Holdfast's decoders read these responses; see
// pkg/ceph/cephtest/recorded.
//
//	make build && go run ./tests/harness/realceph/release/record 18
//
// It needs root. The recording has three parts: "states", "administration" and "operations". Each part creates a cluster in a new
// directory and removes it at the end. To record only one part and leave the other responses unchanged, pass its name after the release.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

const (
	rootScript = "tests/harness/realceph/release/root.sh"
	answers    = "pkg/ceph/cephtest/recorded/answers" // a directory for each release
	machine    = "node1"                              // the host name in the responses
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch {
	case len(args) == 3 && args[0] == "inside" && parts[args[2]] != nil:
		return inside(ctx, args[1], parts[args[2]])
	case len(args) == 2 && parts[args[1]] != nil:
		return enter(ctx, args[0], args[1])
	case len(args) == 1:
		return errors.Join(enter(ctx, args[0], "states"), enter(ctx, args[0], "administration"), enter(ctx, args[0], "operations"))
	default:
		return errors.New("usage, in the repository's root: " +
			"go run ./tests/harness/realceph/release/record RELEASE [states|administration|operations]")
	}
}

var parts = map[string]func(*cluster){
	"states": (*cluster).tell, "administration": (*cluster).administration, "operations": (*cluster).operations,
}

// enter re-runs this program in the root directory where the release is installed, with its own host name.
func enter(ctx context.Context, release, part string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	argv := []string{self, "inside", release, part}
	if here, err := config.Installed(ctx, command.System{}); err != nil || strconv.Itoa(here.Major) != release {
		if out, err := exec.CommandContext(ctx, rootScript, "make", release).CombinedOutput(); err != nil {
			return fmt.Errorf("fetch Ceph %s: %w\n%s", release, err, out)
		}
		argv = append([]string{rootScript, "enter", release}, argv...)
	}
	cmd := exec.Command(argv[0], argv[1:]...) // the child gets the interrupt directly and removes its cluster
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUTS}
	return cmd.Run()
}

// inside runs within the release's root directory. It creates the cluster, queries it and writes the responses.
func inside(ctx context.Context, release string, record func(*cluster)) error {
	if err := syscall.Sethostname([]byte(machine)); err != nil {
		return fmt.Errorf("set the host's name: %w", err)
	}
	dir, err := os.MkdirTemp("/var/tmp", "ans"+release+"-")
	if err != nil {
		return err
	}
	to := filepath.Join(answers, release)
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	c := &cluster{ctx: ctx, dir: dir, to: to}
	record(c)
	return errors.Join(c.err, c.remove())
}
