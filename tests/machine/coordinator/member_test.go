package coordinator_test

import (
	"os/exec"
	"sync"
	"syscall"
	"testing"
)

// hung is the exit status of a coordinator whose disk hung.
const hung = 3

// member is a running coordinator. Like a service manager, it restarts the process if the process exits because its disk hung, which can
// happen at any time on a busy machine.
type member struct {
	t     testing.TB
	name  string
	start func() (*exec.Cmd, error)

	mu    sync.Mutex
	now   *process
	alone bool // do not restart the process
}

// process is one run of a member.
type process struct {
	*exec.Cmd

	ended chan struct{} // closed when the process has exited
}

// begin starts the member's process and supervises it.
func (m *member) begin() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.alone {
		return nil
	}
	cmd, err := m.start()
	if err != nil {
		return err
	}
	p := &process{cmd, make(chan struct{})}
	m.now = p
	go func() {
		defer close(p.ended)
		_ = p.Wait() // the exit status is checked below
		switch p.ProcessState.ExitCode() {
		case -1, 0: // by a signal
		case hung:
			m.t.Logf("%s has ended itself, as its disk hung, and is started anew", m.name)
			if err := m.begin(); err != nil {
				m.t.Errorf("start %s anew: %v", m.name, err)
			}
		default:
			m.t.Errorf("%s has ended: %v", m.name, p.ProcessState)
		}
	}()
	return nil
}

// life returns the member's current process.
func (m *member) life() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}

// leave stops restarting the member.
func (m *member) leave() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.alone = true
}

func (m *member) signal(s syscall.Signal) {
	if err := m.life().Process.Signal(s); err != nil {
		m.t.Logf("signal %s: %v", m.name, err)
	}
}
