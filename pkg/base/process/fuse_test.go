package process

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Newer kernels let a killed server exit, so the test of the whole deadlock (csi/attach/attachd) does not reach the abort there.
func TestAbortingAFUSEConnectionReleasesAWaitingProgram(t *testing.T) {
	tier.System(t)
	point := t.TempDir()
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0) // nobody reads it, so each request waits
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.Mount("test", point, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", fd)); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(point, unix.MNT_FORCE|unix.MNT_DETACH)
	mounts, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(point))
	if err != nil || len(mounts) != 1 {
		t.Fatal(mounts, err)
	}
	result := make(chan error, 1)
	go func() { result <- unix.Mkdir(point+"/a", 0o700) }()
	select {
	case err := <-result:
		t.Fatalf("the program did not wait: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	if err := abortConnection(connectionOf("/proc/self", fmt.Sprintf("%d:%d", mounts[0].Major, mounts[0].Minor))); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-result:
		if !errors.Is(err, unix.ENOTCONN) && !errors.Is(err, unix.ECONNABORTED) {
			t.Errorf("the program got %v", err)
		}
	case <-time.After(time.Minute):
		t.Error("the program still waits")
	}
}
