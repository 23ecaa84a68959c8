package jsonrpc

import (
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Failure is the body of a response whose status is not 200.
type Failure struct {
	Class   string       `json:"class"` // the name of an error class in package fault
	Message string       `json:"message"`
	Steps   []fault.Step `json:"steps,omitempty"`
}

// classes are the error classes that a Failure can carry.
var classes = []error{
	fault.Invalid, fault.NotFound, fault.Exists, fault.Busy, fault.Precondition, fault.Exhausted, fault.Range,
	fault.Unavailable, fault.Unsupported, fault.Denied, fault.Aborted, fault.Token,
}

// FailureOf converts an error to its wire form.
func FailureOf(err error) Failure {
	for _, class := range classes {
		if errors.Is(err, class) {
			return Failure{Class: class.Error(), Message: err.Error(), Steps: fault.StepsOf(err)}
		}
	}
	return Failure{Message: err.Error(), Steps: fault.StepsOf(err)}
}

// Err converts the Failure back to an error.
func (f Failure) Err() error {
	for _, class := range classes {
		if class.Error() == f.Class {
			return fault.WithSteps(fault.New(class, "%s", f.Message), f.Steps)
		}
	}
	return fault.WithSteps(errors.New(f.Message), f.Steps)
}
