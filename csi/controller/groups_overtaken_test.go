package controller_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// A controller stalls until its leases expire, while another controller takes the snapshots and deletes them. The test repeats this with
// the stall before each operation in turn. The first controller's later actions must not block new snapshots with that name or leave
// anything behind: it rolls back its changes, and if it dies, the leftovers are found as orphans.
func TestOvertakenControllerLeavesNothingOfAGroupSnapshot(t *testing.T) {
	for _, driver := range []storage.Driver{storage.RBD, storage.CephFS} {
		for _, mayFence := range []bool{true, false} {
			for _, dies := range []bool{true, false} {
				if driver == storage.RBD && !mayFence && dies {
					continue // an RBD group created late has no record, and the orphan search does not cover groups
				}
				t.Run(fmt.Sprintf("%s, may fence %v, dies then %v", driver, mayFence, dies), func(t *testing.T) {
					t.Parallel()
					for at := 0; overtakenGroup(t, driver, mayFence, dies, at); at++ {
					}
				})
			}
		}
	}
}

// overtakenGroup runs the test with a stall before the operation with the given index. It returns false if the call has no such operation.
func overtakenGroup(t *testing.T, driver storage.Driver, mayFence, dies bool, at int) bool {
	t.Helper()
	b := newBench(t, driver, cephtest.NewFake())
	b.make(t, "v")
	b.make(t, "w")
	n, stood := 0, ""
	b.fake.Hook(func(op string) error {
		if n++; n <= at {
			return nil
		}
		stood = op
		b.fake.Hook(func(op string) error {
			if strings.HasPrefix(op, "Fence ") && !mayFence {
				return fault.New(fault.Denied, "no right to fence")
			}
			return nil
		})
		b.fake.Advance(time.Minute)
		b.must(t, b.another(t).dropGroup(t, "g"))
		return nil
	})
	created, err := b.group(t, "g", b.id("v"), b.id("w"))
	b.fake.Hook(nil)
	if stood == "" {
		return false
	}
	b.expireLeases()
	next := b.another(t)
	if err == nil {
		b.must(t, next.deleteGroup(t, created))
	}
	if dies {
		next.patient(t).sweep(t)
	}
	b.must(t, next.dropGroup(t, "g"))
	for _, volume := range []string{"v", "w"} {
		b.must(t, next.remove(t, b.id(volume)))
	}
	for range 50 {
		if !dies {
			b.Tidy(t.Context())
		}
		next.Tidy(t.Context())
		if len(b.there(t)) == 0 {
			return true
		}
		<-time.After(2 * time.Millisecond)
	}
	t.Errorf("stood still before operation %d, %s: %v; left %v", at, stood, err, b.there(t))
	return true
}
