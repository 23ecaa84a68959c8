package osd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
)

// Processes runs OSDs as plain processes that outlive their parent. A running OSD is recognized by its command line, which never changes.
// An OSD that exits is not restarted.
type Processes struct{ Paths config.Paths }

var _ Daemons = Processes{}

const (
	termTimeout = 20 * time.Second // the wait after SIGTERM
	killTimeout = 5 * time.Second  // the wait after SIGKILL
)

func (p Processes) command(id int) command.Cmd {
	return config.Config{Paths: p.Paths}.Command(config.OSDRef(id))
}

// Start starts the daemon unless it runs.
func (p Processes) Start(_ context.Context, id int) error {
	running, err := p.Running(id)
	if err != nil || running {
		return err
	}
	if hold, held := osdhold.Read(p.Paths.Data(config.OSDRef(id))); held {
		return fault.New(fault.Precondition, "%s %s", name(id), hold)
	}
	if err := p.Paths.EnsureLog(); err != nil {
		return fmt.Errorf("start %s: %w", name(id), err)
	}
	output, err := os.OpenFile(filepath.Join(p.Paths.Log(), name(id)+".out"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return fmt.Errorf("start %s: %w", name(id), err)
	}
	defer output.Close()
	started, err := command.Start(sizing.WithDefaults(p.command(id), p.Paths, config.OSDRef(id)), output)
	if err != nil {
		return err
	}
	go func() { _, _ = started.Wait() }() // reaps the daemon while this program runs
	return nil
}

// Running reports whether the daemon runs.
func (p Processes) Running(id int) (bool, error) {
	list, err := process.Running(p.Paths.Dir, p.command(id))
	return len(list) > 0, err
}

// Stop sends the daemon SIGTERM, and SIGKILL after a grace period.
func (p Processes) Stop(ctx context.Context, id int) error {
	list, err := process.Running(p.Paths.Dir, p.command(id))
	if err != nil {
		return err
	}
	for _, found := range list {
		if err := stopProcess(ctx, found); err != nil {
			return fmt.Errorf("stop %s: %w", name(id), err)
		}
	}
	return nil
}

// stopProcess stops a process, and returns when it has exited and closed its devices.
func stopProcess(ctx context.Context, p process.Process) error {
	h, err := process.Open(p)
	if errors.Is(err, fault.NotFound) {
		return nil // the process has already exited
	}
	if err != nil {
		return err
	}
	defer h.Close()
	for _, try := range []struct {
		signal   unix.Signal
		patience time.Duration
	}{{unix.SIGTERM, termTimeout}, {unix.SIGKILL, killTimeout}} {
		if err := h.Signal(try.signal); err != nil {
			return err
		}
		bounded, cancel := context.WithTimeout(ctx, try.patience)
		err := h.Wait(bounded)
		cancel()
		if err == nil || ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	return errors.New("the process did not exit")
}
