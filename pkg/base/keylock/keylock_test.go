package keylock_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
)

func TestOneHolderAKeyAtATime(t *testing.T) {
	locks := keylock.New()
	inside, wg := 0, sync.WaitGroup{}
	for range 50 {
		wg.Go(func() {
			unlock, err := locks.Lock(t.Context(), "볼륨")
			if err != nil {
				t.Error(err)
				return
			}
			defer unlock()
			if inside++; inside != 1 {
				t.Errorf("%d holders", inside)
			}
			inside--
		})
	}
	wg.Wait()
}

func TestAWaiterLeavesWithItsContextAndOtherKeysAreFree(t *testing.T) {
	locks := keylock.New()
	unlock, err := locks.Lock(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := locks.Lock(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the deadline", err)
	}
	other, err := locks.Lock(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	other()
	unlock()
	again, err := locks.Lock(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	again()
}
