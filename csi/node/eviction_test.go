package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestAnEvictionIsReportedWithItsTime(t *testing.T) {
	var e evictions
	at := func(minute int) time.Time { return time.Date(2026, 1, 2, 3, minute, 0, 0, time.UTC) }
	evicted := markRefused(attach.Lost("dead"), unix.ESHUTDOWN)
	if !errors.Is(evicted, attach.ErrLost) {
		t.Error("an evicted mount does not count as lost")
	}
	for i, step := range []struct {
		problem error
		want    string
	}{
		{evicted, "before 2026-01-02T03:00:00Z"},
		{nil, ""},
		{fault.Unavailable, ""},
		{evicted, "between 2026-01-02T03:01:00Z and 2026-01-02T03:03:00Z"},
		{evicted, "between 2026-01-02T03:01:00Z and 2026-01-02T03:03:00Z"},
		{nil, ""},
		{markRefused(attach.Lost("dead"), unix.ENOTCONN), ""},
	} {
		if got := e.observe("v", step.problem, at(i)); !strings.Contains(got, step.want) || (got == "") != (step.want == "") {
			t.Errorf("check %d reports %q, want %q", i, got, step.want)
		}
	}
}
