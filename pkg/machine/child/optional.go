package child

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// Optional is a daemon that the user can turn on, change and turn off while the cluster runs. Its command line includes all of its
// settings, so a process with another command line is outdated. The owner serialises the calls.
type Optional struct {
	Table *Table
	Name  string
	// Title names the daemon in messages, such as "the web page".
	Title string
}

// Start runs the daemon with a command line, and replaces a process that has another one. Unless the daemon already runs, it first calls
// check, which may be nil, for example to see whether the port is free.
func (o Optional) Start(ctx context.Context, cmd command.Cmd, check func() error) error {
	if c := find(o.Table.all(), o.Name); c != nil && c.cmd.Name == cmd.Name && slices.Equal(c.cmd.Args, cmd.Args) {
		return nil
	}
	if err := errors.Join(o.Table.Release(ctx, o.Name), o.Table.StopIfOutdated(ctx, o.Name, cmd)); err != nil {
		return err
	}
	if _, err := o.Table.Find(o.Name, cmd); errors.Is(err, fault.NotFound) && check != nil {
		if err := check(); err != nil {
			return err
		}
	}
	_, err := o.Table.Supervise(o.Name, cmd)
	return err
}

// Stop stops the daemon, even if an earlier supervisor has started it. A Start that follows makes it read its files again.
func (o Optional) Stop(ctx context.Context, cmd command.Cmd) error {
	return o.Table.Stop(ctx, o.Name, cmd)
}

// IsSupervised reports whether Start has succeeded since the last Stop.
func (o Optional) IsSupervised() bool { return o.Table.Has(o.Name) }

// Await waits until the daemon's process runs and responds. The error names the log.
func (o Optional) Await(ctx context.Context, limit time.Duration, log string, responds func(context.Context) error) error {
	return wait.Within(ctx, limit, o.Title+" does not respond", log, func(ctx context.Context) (bool, error) {
		err := responds(ctx)
		d, _ := o.Table.Status(o.Name)
		return err == nil && d.State == statusapi.DaemonRunning, err // otherwise another program is using the port
	})
}

// Retry repeats the owner's attempt to start the daemon until ctx is done, and logs each new error.
func (o Optional) Retry(ctx context.Context, interval time.Duration, start func() error) {
	wait.Repeat(ctx, interval, start, func(err error) {
		o.Table.log.Warn("could not start a daemon; will retry", logging.KeyDaemon, o.Name, logging.KeyError, err)
	})
}
