// Package fault defines Holdfast's error classes, and maps them to gRPC codes (see code.go). An error carries its class in its chain: wrap
// it with fmt.Errorf("...: %w", err) as usual, and test it with errors.Is. Text is never matched. The package imports nothing of this
// module.
package fault

import (
	"errors"
	"fmt"
)

// The classes. Each is a sentinel that errors.Is finds in a chain.
var (
	Invalid      = errors.New("invalid")       // the request can never succeed unchanged
	NotFound     = errors.New("not found")     // the named object does not exist
	Exists       = errors.New("exists")        // the object exists, but differs from the request
	Busy         = errors.New("busy")          // in use; succeeds after it is released
	Precondition = errors.New("precondition")  // the current state forbids it; the user or another call must change that
	Exhausted    = errors.New("exhausted")     // no space or no quota left
	Range        = errors.New("out of range")  // a size or an offset is out of range
	Unavailable  = errors.New("unavailable")   // the cluster does not respond in time; try again
	Unsupported  = errors.New("unsupported")   // this cluster, kernel or driver does not support the request
	Denied       = errors.New("denied")        // credentials are missing or wrong, or lack permission
	Aborted      = errors.New("aborted")       // lost a race (a lease expired, or there is a newer writer); try again
	Token        = errors.New("invalid token") // a pagination token that this service did not issue
)

// classifiedError is an error that belongs to a class but has its own message.
type classifiedError struct {
	class error
	err   error
}

func (c *classifiedError) Error() string   { return c.err.Error() }
func (c *classifiedError) Unwrap() []error { return []error{c.class, c.err} }

// New returns an error of class with a formatted message; %w works as in fmt.Errorf.
func New(class error, format string, args ...any) error {
	return &classifiedError{class: class, err: fmt.Errorf(format, args...)}
}

// As adds the class to err, keeping err's message and chain. As(class, nil) is nil.
func As(class, err error) error {
	if err == nil {
		return nil
	}
	return &classifiedError{class: class, err: err}
}
