package main

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// directly compares creating CephFS volumes with and without the manager. It runs only the first and the last step of the lifecycle, and
// the last step serves only to clean up.
func (b *bench) directly(ctx context.Context) error {
	back, err := realceph.SwitchDirectly(b.dir)
	if err != nil {
		return err
	}
	ends := func(s side) side {
		s.calls = []call{s.calls[0], s.calls[len(s.calls)-1]}
		return s
	}
	return errors.Join(b.compareAll(ctx, "directly", []int{1, 4, 16},
		func() side { return ends(b.csi(storage.CephFS)) }, func() side { return ends(b.subvolumes()) }), back())
}
