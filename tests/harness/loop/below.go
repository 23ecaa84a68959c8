package loop

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// DetachBelow detaches all loop devices whose files are below dir, which must not contain symbolic links. The kernel defers this for a
// device in use, so DetachBelow calls release to drop the caller's references, and then waits until the devices are free.
func DetachBelow(dir string, release func()) error {
	devices, err := filepath.Glob("/sys/block/loop*")
	sequences := map[string]string{}
	for _, device := range devices {
		if !isBackedBelow(device, dir) {
			continue
		}
		// An open device keeps its file, so another test cannot get its number between the second check and the ioctl.
		file, openErr := os.Open(filepath.Join("/dev", filepath.Base(device)))
		if isBackedBelow(device, dir) {
			sequences[device] = readAttribute(device, "diskseq")
			if openErr == nil {
				_ = unix.IoctlSetInt(int(file.Fd()), unix.LOOP_CLR_FD, 0) // the wait below reports a failure
			}
		}
		_ = file.Close()
	}
	release()
	const limit = time.Minute
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for device, sequence := range sequences {
		if wait.Until(ctx, 20*time.Millisecond, func() (bool, error) {
			return readAttribute(device, "loop/backing_file") == "" || readAttribute(device, "diskseq") != sequence, nil
		}) != nil {
			err = errors.Join(err, fmt.Errorf("detach %s: still in use after %s", filepath.Base(device), limit))
		}
		if number, _ := strconv.Atoi(strings.TrimPrefix(filepath.Base(device), "loop")); number >= firstNumber {
			_ = control(unix.LOOP_CTL_REMOVE, number) // an unused device is harmless
		}
	}
	return err
}

func isBackedBelow(device, dir string) bool {
	return strings.HasPrefix(readAttribute(device, "loop/backing_file"), dir+"/")
}

// readAttribute returns a sysfs attribute, or "" if it does not exist.
func readAttribute(device, name string) string {
	value, _ := os.ReadFile(filepath.Join(device, name))
	return strings.TrimSpace(string(value))
}
