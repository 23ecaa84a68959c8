package fault

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Code returns the gRPC code for the first class in the list below that err matches. It returns codes.OK for nil and codes.Internal for an
// error without a class. Busy maps to FAILED_PRECONDITION (CSI: "volume in use"). Concurrent calls for the same name do not fail with Busy;
// they wait for each other.
func Code(err error) codes.Code {
	if err == nil {
		return codes.OK
	}
	for _, m := range classCodes {
		if errors.Is(err, m.class) {
			return m.code
		}
	}
	if s, ok := status.FromError(err); ok {
		return s.Code()
	}
	return codes.Internal
}

var classCodes = []struct {
	class error
	code  codes.Code
}{
	{Invalid, codes.InvalidArgument},
	{NotFound, codes.NotFound},
	{Exists, codes.AlreadyExists},
	{Busy, codes.FailedPrecondition},
	{Precondition, codes.FailedPrecondition},
	{Exhausted, codes.ResourceExhausted},
	{Range, codes.OutOfRange},
	{Unsupported, codes.Unimplemented},
	{Denied, codes.PermissionDenied},
	{Aborted, codes.Aborted},
	{Token, codes.Aborted}, // CSI: an invalid starting_token is ABORTED
	{Unavailable, codes.Unavailable},
	{context.DeadlineExceeded, codes.DeadlineExceeded},
	{context.Canceled, codes.Canceled},
}

// Status turns err into the error that a gRPC handler returns.
func Status(err error) error {
	if err == nil {
		return nil
	}
	return status.Error(Code(err), err.Error())
}

// FromStatus converts the error of a gRPC call back to an error with a class. The conversion is lossy, because some classes share a code.
// FAILED_PRECONDITION always becomes Precondition, never Busy, and ABORTED always becomes Aborted, never Token.
func FromStatus(err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok {
		return err
	}
	for _, m := range classCodes {
		if m.code == s.Code() && m.class != Busy && m.class != Token { //nolint:errorlint // compares error classes, which are never wrapped
			return New(m.class, "%s", s.Message())
		}
	}
	return New(errInternal, "%s", s.Message())
}

// errInternal is the class for errors that have no other class.
var errInternal = errors.New("internal")
