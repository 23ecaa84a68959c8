package native

import (
	"syscall"
	"testing"
)

// number is an errno that implements ErrorCode, like go-ceph's errors.
type number syscall.Errno

func (n number) Error() string  { return syscall.Errno(n).Error() }
func (n number) ErrorCode() int { return -int(n) }

func TestARemovedSnapshotThatCannotBeFreedYetIsNoError(t *testing.T) {
	for code, want := range map[syscall.Errno]bool{syscall.EBUSY: true, syscall.EROFS: true, syscall.EPERM: false, syscall.ETIMEDOUT: false} {
		if got := isRemovalDeferred(number(code)); got != want {
			t.Errorf("%v: %v", code, got)
		}
	}
}
