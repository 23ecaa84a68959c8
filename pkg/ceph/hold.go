package ceph

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

const leasePause = 200 * time.Millisecond

// Hold describes how to take the lease on an object.
type Hold struct {
	Objects Objects
	Object  string
	Lease   Lease
	// Initial is the content with which a missing object is created. If it is nil, a missing object is fault.NotFound.
	Initial []byte
	// Waiting is called before each pause while another client has the lease. If it is nil, that is fault.Busy.
	Waiting func()
	// Timeout limits each attempt, unless it is 0.
	Timeout time.Duration
}

// Take returns when the caller has the lease.
func (h Hold) Take(ctx context.Context) error {
	return wait.Until(ctx, leasePause, func() (bool, error) {
		err := h.try(ctx)
		if errors.Is(err, fault.Busy) && h.Waiting != nil {
			h.Waiting()
			return false, nil
		}
		return true, err
	})
}

func (h Hold) try(ctx context.Context) error {
	if h.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, h.Timeout)
		defer cancel()
	}
	err := h.Objects.Lock(ctx, h.Object, h.Lease)
	if errors.Is(err, fault.NotFound) && h.Initial != nil {
		err = h.Objects.CreateLocked(ctx, h.Object, h.Initial, h.Lease)
	}
	if errors.Is(err, fault.Exists) { // another client has just created it
		return fault.As(fault.Busy, err)
	}
	return err
}

// Run runs work while it renews the lease that Take has taken, and then releases the lease. If the lease is lost, work's context is
// cancelled, and the loss gives work's error its class.
func (h Hold) Run(ctx context.Context, work func(context.Context) error) error {
	held, keeper := Keep(ctx, h.Objects, h.Object, h.Lease)
	defer keeper.Release(ctx, false)
	err := work(held)
	if err != nil && keeper.Lost() != nil {
		if errors.Is(err, context.Canceled) || errors.Is(err, keeper.Lost()) {
			return keeper.Lost()
		}
		return fmt.Errorf("%w (%s)", keeper.Lost(), err.Error())
	}
	return err
}
