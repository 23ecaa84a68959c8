package restic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRepository(t *testing.T) Repository {
	t.Helper()
	r := Repository{Runner: command.Child{}, Location: t.TempDir(), Password: storage.NewSecret(restictest.Password)}
	restictest.Create(t, r.Location)
	return r
}

type runner func(context.Context, command.Cmd) (command.Result, error)

func (r runner) Run(ctx context.Context, cmd command.Cmd) (command.Result, error) { return r(ctx, cmd) }

func TestUnlockSendsNoSignalToAProgramWithAReusedPID(t *testing.T) {
	other := exec.CommandContext(t.Context(), "sleep", "600")
	must(t, other.Start())
	t.Cleanup(func() { _ = other.Wait() }) // it was killed
	host, err := os.Hostname()
	must(t, err)
	for _, c := range []struct {
		pid        int
		host, want string
	}{
		{other.Process.Pid, host, "unlock --remove-all;"}, {1 << 30, host, "unlock;unlock --remove-all;"},
		{other.Process.Pid, "other", "unlock;"},
	} {
		var unlocks string
		r := Repository{Runner: runner(func(_ context.Context, cmd command.Cmd) (command.Result, error) {
			if cmd.Args[1] == "unlock" {
				unlocks += strings.Join(cmd.Args[1:], " ") + ";"
			}
			lock := fmt.Sprintf(`{"time": %q, "hostname": %q, "pid": %d}`, time.Now().Format(time.RFC3339), c.host, c.pid)
			return command.Result{Stdout: []byte(map[string]string{"list": "1", "cat": lock}[cmd.Args[1]])}, nil
		})}
		must(t, r.Unlock(t.Context()))
		if unlocks != c.want {
			t.Errorf("%+v: ran %q", c, unlocks)
		}
	}
	must(t, other.Process.Signal(syscall.Signal(0)))
}

func TestTheLocksOfAMachineWithTheSameHostNameStay(t *testing.T) {
	r := newRepository(t)
	r.Host = "nas-0123abcd"
	want, err := HostInLocks(r.Host)
	must(t, err)
	if isRoot := os.Geteuid() == 0; (want == r.Host) != isRoot {
		t.Fatalf("the host is %s", want)
	}
	input, writer := io.Pipe()
	done := make(chan error)
	go func() { done <- r.run(t.Context(), command.Cmd{Args: []string{"backup", "--stdin"}, Stdin: input}) }()
	_, err = writer.Write(make([]byte, 1<<20)) // restic reads only after it has taken its lock
	must(t, err)
	must(t, r.Unlock(t.Context()))
	locks, err := r.Locks(t.Context())
	must(t, errors.Join(err, writer.Close(), <-done))
	if own, _ := os.Hostname(); len(locks) != 1 || locks[0].Hostname != want || own == r.Host {
		t.Errorf("the locks are %+v, and this process has the host name %s", locks, own)
	}
}

// The messages are those of restic 0.18.1.
func TestAPermanentErrorIsNotRetried(t *testing.T) {
	for reason, want := range map[string]error{
		"The specified bucket does not exist": fault.NotFound, "The access key ID you provided does not exist in our records.": fault.Denied,
		"The request signature we calculated does not match the signature you provided.": fault.Denied,
		"x509: certificate signed by unknown authority":                                  nil,
		"dial tcp 127.0.0.1:1: connect: connection refused":                              context.Canceled,
	} {
		limited, giveUp := context.WithCancel(t.Context())
		_, err := Repository{Runner: runner(func(ctx context.Context, cmd command.Cmd) (command.Result, error) {
			fmt.Fprint(cmd.Stderr, "Stat(<config/>) returned error, ")
			fmt.Fprintln(cmd.Stderr, "retrying after 525.796746ms: Stat:", reason)
			if ctx.Err() == nil {
				giveUp()
			}
			return command.Result{}, ctx.Err()
		})}.ID(limited)
		hasWaited := limited.Err() != nil
		giveUp()
		if !strings.Contains(fmt.Sprint(err), reason) || want != nil && !errors.Is(err, want) ||
			hasWaited != errors.Is(want, context.Canceled) {
			t.Errorf("%s: %v", reason, err)
		}
	}
}

func TestABackupThatCrashesIsRepeatedOnce(t *testing.T) {
	const crash = "panic: a bug\n\ngoroutine 7 [running]:\narchiver.saveTree(0x1, 0x2)\n\tarchiver.go:1\n"
	for want, outputs := range map[string][]string{
		"restic backup: out of space: no space left on device": {crash, "Fatal: no space left on device\n"},
		"restic backup exited with 2: panic: a bug":            {crash, crash},
	} {
		r := newRepository(t)
		r.Runner = runner(func(ctx context.Context, cmd command.Cmd) (command.Result, error) {
			if !slices.Contains(cmd.Args, "backup") {
				return command.Child{}.Run(ctx, cmd)
			}
			output := outputs[0]
			outputs = outputs[1:]
			_, _ = io.WriteString(cmd.Stderr, output)
			return command.Result{}, &command.ExitError{Code: map[bool]int{true: exitPanic, false: 1}[output == crash]}
		})
		if _, err := r.Backup(t.Context(), Source{Dir: t.TempDir(), Name: "data"}, func(Progress) {}); fmt.Sprint(err) != want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}

func TestACacheWorksAgainAfterAPowerCut(t *testing.T) {
	r := newRepository(t)
	r.CacheDir = t.TempDir()
	backUp := func() (cached []string) {
		must(t, r.run(t.Context(), command.Cmd{Args: []string{"backup", "--stdin"}, Stdin: strings.NewReader(time.Now().String())}))
		cached, err := filepath.Glob(r.CacheDir + "/*/index/*/*")
		must(t, err)
		return cached
	}
	intact := backUp()
	must(t, RepairCache(r.CacheDir))
	_, err := os.Stat(intact[0])
	must(t, errors.Join(err, os.Truncate(intact[0], 1), os.Truncate(filepath.Join(intact[0], "../../../version"), 0), RepairCache(r.CacheDir)))
	if cached := backUp(); len(cached) != 2 || !isIntact(intact[0]) {
		t.Errorf("the cache has %q", cached)
	}
}

func TestAnUntrustedRepositoryCannotMakeResticWriteElsewhere(t *testing.T) {
	r, outside := newRepository(t), t.TempDir()
	r.CacheDir, r.IsUntrusted = t.TempDir(), true
	must(t, r.run(t.Context(), command.Cmd{Args: []string{"backup", "--stdin"}, Stdin: strings.NewReader("a")}))
	if cached, _ := filepath.Glob(r.CacheDir + "/*/index/*/*"); (len(cached) > 0) != r.usesCache("backup") {
		t.Errorf("the cache has %q", cached)
	}
	r.Runner = runner(func(ctx context.Context, cmd command.Cmd) (command.Result, error) { // as with a repository whose ID is a path
		cmd.Args[0] = strings.Replace(cmd.Args[0], r.CacheDir, outside, 1)
		return command.Child{}.Run(ctx, cmd)
	})
	_, err := r.Snapshots(t.Context())
	if written, _ := os.ReadDir(outside); err != nil || len(written) > 0 {
		t.Errorf("restic has written %v: %v", written, err)
	}
}

func FuzzRetryWatch(f *testing.F) {
	f.Add("Stat(<config/>) returned error, retrying after 1s: Access Denied\n")
	f.Fuzz(func(t *testing.T, text string) {
		stopped := false
		w := retryWatch{stop: func() { stopped = true }}
		if n, err := w.Write([]byte(text)); n != len(text) || err != nil || stopped != (w.permanent != nil) {
			t.Error(n, err)
		}
	})
}
