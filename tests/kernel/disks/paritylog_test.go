//go:build umlguest

package disks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
)

const loggedUUID = "11111111-2222-3333-4444-555555555555"

// loggedArray is a RAID5 with a partial parity log on disks that are as slow as hard disks. On fast disks, wrong sequences pass too.
type loggedArray struct {
	md.Tool

	t      *testing.T
	device *os.File
	writes atomic.Int64
}

func (l *loggedArray) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *loggedArray) run(line string, more ...string) {
	l.t.Helper()
	argv := append(strings.Fields(line), more...)
	_, err := l.Run.Run(context.Background(), command.Cmd{Name: argv[0], Args: argv[1:], Env: []string{"DM_DISABLE_UDEV=1"}})
	l.must(err)
}

func (l *loggedArray) find() md.Array {
	l.t.Helper()
	a, err := l.Find(loggedUUID)
	l.must(err)
	return a
}

func newLoggedArray(t *testing.T, flush time.Duration) *loggedArray {
	t.Helper()
	l := &loggedArray{Tool: md.Tool{Run: command.System{}, Sys: "/sys"}, t: t}
	for _, name := range []string{"a", "b", "c"} {
		table := fmt.Sprintf("0 131072 delay /dev/ubd%[1]s 0 10 /dev/ubd%[1]s 0 10 /dev/ubd%[1]s 0 %d", name, flush.Milliseconds())
		l.run("dmsetup create "+name+" --table", table)
	}
	l.run("mdadm --create /dev/md1 --run --level=5 --raid-devices=3 --chunk=64 --assume-clean --consistency-policy=ppl --uuid=" + loggedUUID +
		" /dev/mapper/a /dev/mapper/b /dev/mapper/c")
	var err error
	l.device, err = os.OpenFile(l.find().Path(), os.O_WRONLY|syscall.O_DIRECT, 0)
	l.must(err)
	t.Cleanup(func() {
		l.must(l.device.Close())
		l.run("mdadm --stop /dev/md1")
		l.run("dmsetup remove a b c")
	})
	return l
}

func (l *loggedArray) write() error {
	block, err := unix.Mmap(-1, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	_, err = l.device.WriteAt(block, rand.Int64N(16000)*4096)
	l.writes.Add(1)
	return errors.Join(err, unix.Munmap(block))
}

// load writes from several goroutines until the test ends.
func (l *loggedArray) load() {
	var writers errgroup.Group
	for range 8 {
		writers.Go(func() (err error) {
			for err == nil && l.t.Context().Err() == nil {
				err = l.write()
			}
			return err
		})
	}
	l.t.Cleanup(func() { l.must(writers.Wait()) })
	l.awaitWrites()
}

func (l *loggedArray) awaitWrites() {
	l.t.Helper()
	want := l.writes.Load() + 32
	l.must(wait.Within(l.t.Context(), time.Minute, "the writes do not resume", "", func(context.Context) (bool, error) {
		return l.writes.Load() >= want, nil
	}))
}

func (l *loggedArray) addBitmap() {
	l.t.Helper()
	l.must(wait.Within(l.t.Context(), time.Minute, "a killed process keeps its lock", "", func(ctx context.Context) (bool, error) {
		a, err := l.Settle(ctx, l.find())
		if err == nil {
			err = l.AddBitmap(ctx, a)
		}
		if errors.Is(err, fault.Busy) {
			return false, nil
		}
		return true, err
	}))
	if a := l.find(); a.WritesBlocked || a.Consistency != md.PolicyBitmap {
		l.t.Errorf("the array is %+v", a)
	}
}

// TestParityLogIsReplacedDuringWrites crashes the kernel unless the writes are drained first.
func TestParityLogIsReplacedDuringWrites(t *testing.T) {
	for round := range 8 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			l := newLoggedArray(t, 10*time.Millisecond)
			l.load()
			l.addBitmap()
			l.awaitWrites()
		})
	}
}

// TestParityLogNoLongerShortensFsync checks a lower bound, which no load on the machine can break.
func TestParityLogNoLongerShortensFsync(t *testing.T) {
	const flush = 300 * time.Millisecond
	l := newLoggedArray(t, flush)
	l.addBitmap()
	l.must(errors.Join(os.WriteFile("/sys/block/md1/md/safe_mode_delay", []byte("0"), 0), l.write()))
	for range 3 {
		l.must(l.write())
		start := time.Now()
		l.must(l.device.Sync())
		if took := time.Since(start); took < flush*9/10 { // the kernel's timers count in ticks
			t.Errorf("fsync returned after %s, on disks whose flush takes %s", took, flush)
		}
	}
}

// TestParityLogRemovalIsKilled kills a process at ever later points after it has blocked the writes.
func TestParityLogRemovalIsKilled(t *testing.T) {
	const child = "HOLDFAST_REMOVES_LOG"
	if os.Getenv(child) != "" {
		(&loggedArray{Tool: md.Tool{Run: command.System{}, Sys: "/sys"}, t: t}).addBitmap()
		return
	}
	for _, delay := range []time.Duration{0, 10, 30, 60, 120, 250, 500} {
		t.Run(fmt.Sprint(int(delay)), func(t *testing.T) {
			l := newLoggedArray(t, 30*time.Millisecond)
			l.load()
			remover := exec.Command(os.Args[0], "-test.run=^TestParityLogRemovalIsKilled$")
			remover.Env = append(os.Environ(), child+"=1")
			l.must(remover.Start())
			l.must(wait.Until(t.Context(), time.Millisecond, func() (bool, error) {
				a := l.find()
				return a.WritesBlocked || a.Consistency != md.PolicyPPL, nil
			}))
			time.Sleep(delay * time.Millisecond)
			_ = remover.Process.Kill()
			_ = remover.Wait()
			l.awaitWrites()
			l.must(wait.Within(t.Context(), time.Minute, "mdadm keeps running", "", func(context.Context) (bool, error) {
				return exec.Command("pgrep", "--runstates=R,S,D", "-x", "mdadm").Run() != nil, nil // nothing reaps it here
			}))
			l.addBitmap()
		})
	}
}

// TestParityLogRemovalIsKilledWithItsGuard starts from what that leaves.
func TestParityLogRemovalIsKilledWithItsGuard(t *testing.T) {
	l := newLoggedArray(t, 10*time.Millisecond)
	l.load()
	l.must(os.WriteFile("/sys/block/md1/md/suspend_hi", []byte("4611686018427387903"), 0))
	if !l.find().WritesBlocked {
		t.Error("the blocked writes are not reported")
	}
	l.must(l.ResumeWrites(l.find()))
	l.awaitWrites()
}
