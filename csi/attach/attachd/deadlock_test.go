package attachd

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

var fuseMount = flag.String("fuse-mount", "", "the mount point on which the test's child serves FUSE")

// serveAndInvalidate serves one file, and never responds to the first write. It invalidates the page that the writer has locked instead.
func serveAndInvalidate(t *testing.T, point string) {
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR, 0)
	if err == nil {
		err = unix.Mount("test", point, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=100000,user_id=0,group_id=0", fd))
	}
	if err != nil {
		t.Fatal(err)
	}
	send := func(words ...uint32) { // see struct fuse_out_header
		message, _ := binary.Append(nil, binary.LittleEndian, append([]uint32{uint32(4 + 4*len(words))}, words...))
		unix.Write(fd, message)
	}
	request := make([]byte, 1<<20)
	unix.Read(fd, request)
	send(0, binary.LittleEndian.Uint32(request[8:]), 0, 7, 22, 0, 0, 0, 4096) // the response to FUSE_INIT
	const write, notImplemented = 16, 1<<32 - uint64(unix.ENOSYS)
	for unix.Read(fd, request); request[4] != write; unix.Read(fd, request) {
		send(uint32(notImplemented), binary.LittleEndian.Uint32(request[8:]), 0)
	}
	for range 2 { // as in ceph-fuse, the first thread is not the one that hangs
		go func() {
			runtime.LockOSThread()
			if unix.Gettid() != os.Getpid() {
				send(2, 0, 0, 1, 0, 0, 0, 0, 0) // FUSE_NOTIFY_INVAL_INODE
			}
			select {}
		}()
	}
	time.Sleep(time.Minute)
}

func TestProgramsGetAnErrorIfAKilledFUSEServerHangsInTheKernel(t *testing.T) {
	if *fuseMount != "" {
		serveAndInvalidate(t, *fuseMount)
		return
	}
	tier.System(t)
	k, point := newServer(t), filepath.Join(t.TempDir(), "file")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	must("create the mount point", os.WriteFile(point, nil, 0o600))
	program, _ := os.Executable()
	p, err := launch([]string{program, "-test.run", t.Name(), "-fuse-mount", point}, nil, filepath.Join(t.TempDir(), "log"))
	must("start the server", err)
	defer unix.Unmount(point, unix.MNT_FORCE|unix.MNT_DETACH)
	r := record{Spec: Spec{ID: testID, Kind: KindCephFS}, Process: p}
	must("wait for the mount", wait.Until(ctx, 10*time.Millisecond, func() (bool, error) {
		mounts, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(point))
		for _, m := range mounts {
			r.Device = fmt.Sprintf("%d:%d", m.Major, m.Minor)
		}
		return r.Device != "", err
	}))
	must("save the record", errors.Join(os.Mkdir(k.dir(testID), 0o700), k.save(r)))
	result := make(chan error, 1)
	fd, err := unix.Open(point, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	must("open the file", err)
	go func() {
		_, err := unix.Write(fd, []byte("x"))
		unix.Close(fd)
		result <- err
	}()
	var stack []byte
	must("wait for the invalidation", wait.Until(ctx, 10*time.Millisecond, func() (bool, error) {
		stacks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stack", p.PID))
		return slices.ContainsFunc(stacks, func(file string) bool {
			stack, _ = os.ReadFile(file)
			return bytes.Contains(stack, []byte("fuse_reverse_inval"))
		}), err
	}))
	k.abortIfHung(r) // must not affect a running server
	mustHang := func(when string) {
		select {
		case err := <-result:
			t.Fatalf("the program did not hang %s: %v", when, err)
		case <-time.After(time.Second):
		}
	}
	mustHang("while the server runs")
	must("kill the server", p.stop(ctx, syscall.SIGKILL))
	if bytes.Contains(stack, []byte("_killable")) {
		t.Log("this kernel lets the killed server exit, so the sweep has nothing to abort")
	} else {
		mustHang("after the kill")
	}
	go k.sweep(ctx, nil)
	select {
	case err := <-result:
		if !errors.Is(err, unix.ECONNABORTED) {
			t.Errorf("the program got %v", err)
		}
	case <-ctx.Done():
		t.Error("the program still hangs")
	}
}
