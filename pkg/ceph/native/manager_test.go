package native

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// A call keeps waiting for a manager that responds to other requests, but gives up on a manager that is silent.
func TestAManagerIsWaitedForWhileItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const silence = 15 * time.Second
		m := newManager(nil)
		ctx, cancel := m.withIdleTimeout(t.Context(), silence)
		defer cancel()
		for range 20 {
			time.Sleep(silence - time.Second)
			m.done()
		}
		time.Sleep(silence - time.Second)
		if ctx.Err() != nil {
			t.Error("given up though the manager answers")
		}
		time.Sleep(2 * time.Second)
		if ctx.Err() == nil {
			t.Error("a manager that answers no more is waited for")
		}
	})
}

func TestAnAnswerThatIsLostIsNotWaitedForForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newManager(nil)
		ctx, cancel := m.withIdleTimeout(t.Context(), time.Minute)
		defer cancel()
		for start := time.Now(); ctx.Err() == nil; time.Sleep(time.Second) {
			m.done()
			if time.Since(start) > time.Hour {
				t.Fatal("it is waited for still")
			}
		}
	})
}

func TestAManagerThatHasJustStartedIsNotAnAnswer(t *testing.T) {
	refused := number(syscall.EOPNOTSUPP)
	starting := managerError(refused, "Module 'volumes' is not enabled/loaded (required by command 'fs subvolume info'): \n"+
		"use `ceph mgr module enable volumes` to enable it")
	if !errors.Is(starting, fault.Unavailable) || errors.Is(starting, fault.Unsupported) || strings.Contains(starting.Error(), "enable") {
		t.Errorf("its modules are not loaded yet: %v", starting)
	}
	if err := managerError(refused, "subvolume is not a clone"); !errors.Is(err, fault.Unsupported) {
		t.Errorf("got %v", err)
	}
}
