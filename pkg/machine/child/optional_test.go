package child

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestAnOptionalDaemonFollowsItsSettingsAcrossSupervisors(t *testing.T) {
	paths, log := config.Paths{Dir: t.TempDir()}, slog.New(slog.DiscardHandler)
	if err := errors.Join(os.MkdirAll(paths.Run(), 0o700), os.MkdirAll(paths.Log(), 0o700)); err != nil {
		t.Fatal(err)
	}
	with := func(seconds string) command.Cmd { return command.Cmd{Name: "sleep", Args: []string{seconds}} }
	o := Optional{Table: NewTable(paths, log), Name: "sleeper", Title: "the sleeper"}
	t.Cleanup(func() { _ = o.Stop(context.Background(), with("602.01")) })
	start := func(seconds string, check error) int {
		t.Helper()
		err := o.Start(t.Context(), with(seconds), func() error { return check })
		if err = cmp.Or(err, o.Await(t.Context(), time.Minute, "", func(context.Context) error { return nil })); err != nil {
			t.Fatal(err)
		}
		d, _ := o.Table.Status(o.Name)
		return d.PID
	}
	if err := o.Start(t.Context(), with("601.01"), func() error { return fault.Busy }); !errors.Is(err, fault.Busy) || o.IsSupervised() {
		t.Fatalf("with its port in use: %v", err)
	}
	first := start("601.01", nil)
	o.Table.Close()
	o.Table = NewTable(paths, log)
	if again := start("601.01", fault.Busy); again != first { // the daemon itself uses the port
		t.Errorf("the next supervisor has replaced process %d by %d", first, again)
	}
	second := start("602.01", nil)
	if err := o.Stop(t.Context(), with("602.01")); err != nil || second == first || len(o.Table.Known()) > 0 {
		t.Errorf("after new settings and a stop: process %d, known %q, %v", second, o.Table.Known(), err)
	}
	for _, pid := range []int{first, second} {
		if _, err := process.Identify(pid); !errors.Is(err, fault.NotFound) {
			t.Errorf("process %d still runs: %v", pid, err)
		}
	}
}
