// Package loop gives tests loop devices whose names no other test gets.
//
// `losetup --find` returns the lowest free device, so a test that detaches a disk would hand its name to the next caller, while its agent
// still watches that name. This package creates each device with a high random number, and removes the device when it is detached.
package loop

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// The range of device numbers. The kernel accepts numbers below 4096 with any value of the module's max_part.
const firstNumber, endNumber = 1000, 4096

// Disk returns a blank disk and its backing file. Both are removed when the test finishes.
func Disk(t testing.TB, size int64, flags ...string) (device, file string) {
	t.Helper()
	dir := scratch.Dir(t, "disk")
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	file = filepath.Join(dir, "disk")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, size)); err != nil {
		t.Fatal(err)
	}
	device, err := Attach(file, flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := Detach(device); err != nil {
			t.Error(err)
		}
	})
	return device, file
}

// Link gives a device a name in /dev/disk/by-id until the test finishes, as udev does for a real disk.
func Link(t testing.TB, device, name string) string {
	t.Helper()
	link := fmt.Sprintf("/dev/disk/by-id/holdfast-test-%d-%s", os.Getpid(), filepath.Base(t.TempDir())+name)
	_ = os.Remove(link) // of a killed test
	if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(device, link)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Remove(link) })
	return link
}

// Attach attaches a file to a new device. The flags are those of losetup.
func Attach(file string, flags ...string) (device string, err error) {
	for range 10 {
		number := firstNumber + rand.IntN(endNumber-firstNumber)
		if err = control(unix.LOOP_CTL_ADD, number); errors.Is(err, unix.EEXIST) {
			continue
		} else if err != nil {
			break
		}
		device = fmt.Sprint("/dev/loop", number)
		if err = losetup(append(flags, device, file)...); err == nil {
			return device, nil
		}
		// If all other devices are in use, `losetup --find` may have taken the new one. It then cannot be removed.
		if control(unix.LOOP_CTL_REMOVE, number) == nil {
			break
		}
	}
	return "", fmt.Errorf("attach %s to a loop device: %w", file, err)
}

// Replace attaches a file under the name of a device that the caller has attached and that is not in use.
func Replace(device, file string, flags ...string) error {
	if err := Detach(device); err != nil {
		return err
	}
	return losetup(append(flags, device, file)...) // losetup creates the device
}

// Detach detaches and removes a device. If the device is in use, the kernel detaches it on its last close, and it is not removed.
func Detach(device string) error {
	number, err := strconv.Atoi(strings.TrimPrefix(device, "/dev/loop"))
	if err != nil {
		return fmt.Errorf("%q is not a loop device", device)
	}
	if err := losetup("--detach", device); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second) // a scan of the disks may have opened the device
	defer cancel()
	_ = wait.Until(ctx, 20*time.Millisecond, func() (bool, error) {
		return !errors.Is(control(unix.LOOP_CTL_REMOVE, number), unix.EBUSY), nil
	})
	return nil
}

func losetup(args ...string) error {
	if out, err := exec.Command("losetup", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("losetup %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// control sends a request about a device number to the loop driver (loop(4)).
func control(request uint, number int) error {
	file, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.IoctlSetInt(int(file.Fd()), request, number)
}
