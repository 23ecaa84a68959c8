package native

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ceph/go-ceph/rados"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// managerCalls limits the running manager commands of one cluster, including those whose callers have given up.
const managerCalls = 64

// managerTimeout is the maximum time to wait for a manager command. It applies even while the manager responds to other commands, because a
// single response can get lost.
const managerTimeout = 10 * time.Minute

// manager is a separate connection for manager commands. It must not have an operation timeout, because of a bug in librados 16.2: a
// response that arrives after rados_mon_op_timeout is written to the caller's former stack frame, which crashes the process. A command
// therefore runs until the manager responds, and only the caller's wait is limited.
type manager struct {
	dial  func() (*rados.Conn, error)
	slots chan struct{}

	mu      sync.Mutex
	conn    *rados.Conn
	pending int
	closed  bool

	// lastResponse is the time of the last response. It is not guarded by mu, because mu is held while connecting.
	lastResponse atomic.Pointer[time.Time]
}

func newManager(dial func() (*rados.Conn, error)) *manager {
	return &manager{dial: dial, slots: make(chan struct{}, managerCalls)}
}

// open returns the connection, and connects on the first call.
func (m *manager) open() (*rados.Conn, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, fault.New(fault.Unavailable, "the connection was closed; the next call reconnects")
	}
	if m.conn == nil {
		conn, err := m.dial()
		if err != nil {
			return nil, err
		}
		m.conn = conn
	}
	m.pending++
	return m.conn, nil
}

func (m *manager) done() {
	now := time.Now()
	m.lastResponse.Store(&now)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pending--
}

// withIdleTimeout returns a context that is cancelled once the manager has not responded to any command for the given duration. A fixed
// timeout would not work: the volumes module runs one command at a time, so the last of a hundred callers waits a long time even if the
// manager is healthy. If that caller gave up, the manager would still run its command, and the retry would queue behind it.
func (m *manager) withIdleTimeout(ctx context.Context, silence time.Duration) (context.Context, context.CancelFunc) {
	bounded, cancel := context.WithTimeout(ctx, managerTimeout)
	start := time.Now()
	go func() {
		defer cancel()
		for left := silence; left > 0; left = silence - m.silentFor(start) {
			if !wait.For(bounded, left) {
				return
			}
		}
	}()
	return bounded, cancel
}

// silentFor returns the time since the last response, or since start if that is later.
func (m *manager) silentFor(start time.Time) time.Duration {
	if heard := m.lastResponse.Load(); heard != nil && heard.After(start) {
		start = *heard
	}
	return time.Since(start)
}

// close shuts the connection down. If a command is still running, the connection instead stays open until the process exits, because the
// response would be written to that command's stack frame.
func (m *manager) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	if m.conn != nil && m.pending == 0 {
		m.conn.Shutdown()
		m.conn = nil
	}
}

// command sends a command and waits for the response or for ctx. The goroutine that waits for a late response is owned by the connection.
func (m *manager) command(ctx context.Context, line, input []byte) ([]byte, string, error) {
	type answer struct {
		out    []byte
		status string
		err    error
	}
	select {
	case m.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, "", fmt.Errorf("%d commands are already waiting for the Ceph manager: %w", managerCalls, ctx.Err())
	}
	answered := make(chan answer, 1)
	go func() {
		defer func() { <-m.slots }()
		conn, err := m.open()
		if err != nil {
			answered <- answer{err: err}
			return
		}
		defer m.done()
		out, status, err := conn.MgrCommandWithInputBuffer([][]byte{line}, input)
		answered <- answer{out, status, err}
	}()
	select {
	case a := <-answered:
		return a.out, a.status, a.err
	case <-ctx.Done():
		return nil, "", ctx.Err()
	}
}

// timeoutError converts this package's own timeout into fault.Unavailable, naming the daemon that did not respond. The caller's own context
// error is unchanged.
func timeoutError(caller, bounded context.Context, who string, err error) error {
	if err != nil && caller.Err() == nil && bounded.Err() != nil {
		return fault.New(fault.Unavailable, "the %s does not respond: %v", who, err)
	}
	return err
}
