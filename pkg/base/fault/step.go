package fault

import (
	"fmt"
	"slices"
)

// Step is what a user can do about an error.
type Step struct {
	// Remedy names the step for the web page, which has a text "remedy.NAME" and a control for it.
	Remedy string `json:"remedy"`
	// Text is the step on the command line. It is the part of the error's message that the web page leaves out.
	Text string `json:"text"`
}

// CommandLine is the remedy for which the web page has no control.
const CommandLine = "command-line"

type advisedError struct {
	err    error
	suffix string
	steps  []Step
}

func (a *advisedError) Error() string { return a.err.Error() + a.suffix }
func (a *advisedError) Unwrap() error { return a.err }

// Advise appends a step to an error's message. The format starts with its punctuation.
func Advise(err error, remedy, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	return &advisedError{err, text, []Step{{remedy, text}}}
}

// WithSteps restores the steps of an error that has crossed a socket.
func WithSteps(err error, steps []Step) error {
	if err == nil || len(steps) == 0 {
		return err
	}
	return &advisedError{err: err, steps: steps}
}

// StepsOf returns the steps of all errors in a tree.
func StepsOf(err error) (steps []Step) {
	switch e := err.(type) { //nolint:errorlint // it visits each error of the tree
	case *advisedError:
		return slices.Concat(StepsOf(e.err), e.steps)
	case interface{ Unwrap() error }:
		return StepsOf(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			steps = append(steps, StepsOf(inner)...)
		}
	}
	return steps
}
