package services

import (
	"context"
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestStartupStepIsRepeatedOnlyWhileTheMonitorsDoNotRespond(t *testing.T) {
	denied := fault.New(fault.Denied, "wrong key")
	for name, c := range map[string]struct {
		first, want error
	}{
		"a timeout":     {context.DeadlineExceeded, nil},
		"no quorum":     {fault.New(fault.Unavailable, "no quorum"), nil},
		"another error": {denied, denied},
	} {
		results := []error{c.first, nil}
		got := ThroughElections(func(context.Context) (err error) {
			err, results = results[0], results[1:]
			return err
		})(t.Context())
		if !errors.Is(got, c.want) {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
