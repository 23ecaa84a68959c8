package disk

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestADeviceThatHangsIsAskedNoFurther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const patience = time.Minute
		response, requests := make(chan struct{}), 0
		stuck, _ := startRead(t.Name(), patience, func() { <-response })
		if v, ok := startRead(t.Name(), patience, func() { requests++ }); !ok || !v.waitFor(t.Context(), patience) || requests != 1 {
			t.Error("it may only be slow, and was not asked")
		}
		if stuck.waitFor(t.Context(), patience) {
			t.Fatal("it has answered")
		}
		if v, ok := startRead(t.Name(), patience, func() { requests++ }); ok || v != stuck {
			t.Error("it was asked again while it hangs")
		}
		if v, ok := startRead("another", patience, func() { requests++ }); !ok || !v.waitFor(t.Context(), patience) || requests != 2 {
			t.Error("another was not asked")
		}
		close(response)
		if !stuck.waitFor(t.Context(), 2*patience) {
			t.Error("its answer was not heard")
		}
		if v, ok := startRead(t.Name(), patience, func() { requests++ }); !ok || !v.waitFor(t.Context(), patience) || requests != 3 {
			t.Error("it is not asked any more")
		}
	})
}
