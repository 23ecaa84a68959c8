package kubectl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// The leading operator renews its Lease every two seconds, and loses it after 15 (the defaults of controller-runtime).
const (
	leaseName      = "holdfast-operator"
	leaseDuration  = 15 * time.Second
	renewalTimeout = 5 * time.Second
)

type lease struct {
	Spec struct {
		Holder  string    `json:"holderIdentity"`
		Renewed time.Time `json:"renewTime"`
	} `json:"spec"`
}

// OperatorRuns reports whether an operator is currently the leader. It also returns the last time at which there was a leader, or the zero
// time if there has never been one.
func (c Client) OperatorRuns(ctx context.Context) (runs bool, last time.Time, err error) {
	var first lease
	if err := c.Get(ctx, &first, "lease", leaseName); err != nil {
		return false, last, fmt.Errorf("read the operator's Lease: %w", err)
	}
	last = first.Spec.Renewed
	if first.Spec.Holder == "" || time.Since(last).Abs() < leaseDuration {
		return first.Spec.Holder != "", last, nil
	}
	// This machine's clock may differ from the operator's. Seeing the Lease being renewed proves that the operator is running, regardless
	// of the clocks.
	limited, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	err = wait.Until(limited, time.Second, func() (bool, error) {
		var now lease
		err := c.Get(ctx, &now, "lease", leaseName)
		runs = now.Spec.Holder != "" && !now.Spec.Renewed.Equal(last)
		return runs, err
	})
	if err != nil && (limited.Err() == nil || !errors.Is(err, context.DeadlineExceeded)) {
		return false, last, fmt.Errorf("read the operator's Lease: %w", err)
	}
	return runs, last, nil
}
