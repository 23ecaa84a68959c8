package native

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

type outcome[T any] struct {
	value T
	err   error
}

// call runs fn, a blocking call into Ceph, and returns its result. If ctx is done first, call returns ctx.Err() and fn continues in the
// background, where the Dialer waits for it. The string argument describes the operation and its object for error messages.
func call[T any](ctx context.Context, c *cluster, what string, fn func() (T, error)) (T, error) {
	var zero T
	if err := ctx.Err(); err != nil {
		return zero, fmt.Errorf("%s: %w", what, err)
	}
	if !c.enter() {
		return zero, fault.New(fault.Unavailable, "%s: this connection to Ceph was blocklisted or replaced; the next call reconnects", what)
	}
	done := make(chan outcome[T], 1)
	c.dialer.calls.Go(func() {
		value, err := fn()
		done <- outcome[T]{value, err}
		c.leave()
		trimSoon()
	})
	select {
	case o := <-done:
		if o.err == nil {
			return o.value, nil
		}
		err := classify(o.err)
		if errno(err) == syscall.ESHUTDOWN {
			c.forget()
		}
		return zero, fmt.Errorf("%s: %w", what, err)
	case <-ctx.Done():
		return zero, fmt.Errorf("%s: %w", what, ctx.Err())
	}
}

func do(ctx context.Context, c *cluster, what string, fn func() error) error {
	_, err := call(ctx, c, what, func() (struct{}, error) { return struct{}{}, fn() })
	return err
}

// errno returns the error number in err's chain, or 0. go-ceph's errors return it from ErrorCode, as a negative number.
func errno(err error) syscall.Errno {
	var coded interface{ ErrorCode() int }
	if !errors.As(err, &coded) {
		return 0
	}
	code := coded.ErrorCode()
	if code < 0 {
		code = -code
	}
	return syscall.Errno(code)
}

var classes = map[syscall.Errno]error{
	syscall.ENOENT:       fault.NotFound,
	syscall.EEXIST:       fault.Exists,
	syscall.EBUSY:        fault.Busy,
	syscall.EUCLEAN:      fault.Busy,         // the image is being moved to the trash
	syscall.ENOTEMPTY:    fault.Busy,         // the image has snapshots
	syscall.EMLINK:       fault.Precondition, // the image is in an RBD group
	syscall.EINVAL:       fault.Invalid,
	syscall.EDOM:         fault.Invalid,
	syscall.ENAMETOOLONG: fault.Invalid,
	syscall.EROFS:        fault.Busy, // the holder of the image's lock does not release it
	syscall.EINPROGRESS:  fault.Busy,
	syscall.ERANGE:       fault.Range,
	syscall.EFBIG:        fault.Range,
	syscall.EPERM:        fault.Denied,
	syscall.EACCES:       fault.Denied,
	syscall.ENOSPC:       fault.Exhausted,
	syscall.EDQUOT:       fault.Exhausted,
	syscall.ETIMEDOUT:    fault.Unavailable,
	syscall.ENOTCONN:     fault.Unavailable,
	syscall.ESHUTDOWN:    fault.Unavailable, // this client is blocklisted; a new connection will work
	syscall.EHOSTUNREACH: fault.Unavailable,
	syscall.ECONNREFUSED: fault.Unavailable,
	syscall.ECONNRESET:   fault.Unavailable,
	syscall.ECONNABORTED: fault.Unavailable,
	syscall.EINTR:        fault.Unavailable,
	syscall.ESTALE:       fault.Unavailable, // the manager lost its session with the MDS
	syscall.ENXIO:        fault.Unavailable,
	syscall.EAGAIN:       fault.Unavailable,
	syscall.ECANCELED:    fault.Aborted,
	syscall.ENODATA:      fault.NotFound,
	syscall.EOPNOTSUPP:   fault.Unsupported,
	syscall.ENOSYS:       fault.Unsupported,
}

// classify adds the error class that corresponds to err's error number.
func classify(err error) error {
	if class, ok := classes[errno(err)]; ok {
		return fault.As(class, err)
	}
	return err
}
