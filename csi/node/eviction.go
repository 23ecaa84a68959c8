package node

import (
	"errors"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// When the MDS evicts a client, the client drops the changes that the MDS has not journalled. The kernel then fails the next fsync.
// ceph-fuse does not: Client::kick_requests_closed records the error only in open files, and ll_fsyncdir does not read it.

// refusedError marks the failure of a file system whose client still runs. On CephFS, that is an eviction.
type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }

// markRefused marks the error of a dead file system, unless the cause shows that its FUSE process has gone.
func markRefused(lost, cause error) error {
	if errors.Is(cause, unix.ENOTCONN) || errors.Is(cause, unix.ECONNABORTED) {
		return lost
	}
	return refusedError{lost}
}

// evictions narrows down when CephFS clients were evicted. A client learns of its eviction only when it reaches the cluster again.
type evictions struct {
	mu      sync.Mutex
	volumes map[string]contact
}

type contact struct {
	worked  time.Time // the last successful check; zero if there was none
	evicted time.Time // the first check that found the eviction
}

// observe takes the result of a check of a CephFS mount. It describes the eviction, or returns "" if there was none.
func (e *evictions) observe(volume string, problem error, now time.Time) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.volumes == nil {
		e.volumes = map[string]contact{}
	}
	if problem == nil {
		e.volumes[volume] = contact{worked: now}
	}
	if !errors.As(problem, &refusedError{}) {
		return ""
	}
	c := e.volumes[volume]
	if c.evicted.IsZero() {
		c.evicted = now
		e.volumes[volume] = c
	}
	when := "before " + c.evicted.UTC().Format(time.RFC3339)
	if !c.worked.IsZero() {
		when = "between " + c.worked.UTC().Format(time.RFC3339) + " and " + c.evicted.UTC().Format(time.RFC3339)
	}
	return "Ceph evicted this node's CephFS client " + when + ", so its last changes may be lost"
}

// has reports whether the last checks have found an eviction.
func (e *evictions) has(volume string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.volumes[volume].evicted.IsZero()
}

func (e *evictions) forget(volume string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.volumes, volume)
}
