// Package smbfiles watches the files of an SMB share. It finds the names that clients cannot see, and prepares the files: an ACL lets
// the group of the SMB users change each file in a Scope. A chmod masks that ACL, so the work never ends.
//
// Invariant: it changes no owner, no group and no content, follows no link, and gives the mode's "others" no right to write. Only AllFiles
// opens a private file.
//
// It must not import a server.
package smbfiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Recent changes are checked after each changeInterval. They are checked again for changeMargin, because CephFS learns late of some.
	changeInterval, changeMargin = 5 * time.Second, 2 * time.Minute
	// All files are checked after each fullInterval, because the clock of a writer may be wrong. After a failure, the interval
	// starts at retryInterval, and doubles.
	fullInterval, retryInterval = 24 * time.Hour, 10 * time.Minute
)

// Scope selects the files that are prepared.
type Scope int32

// The scopes.
const (
	NoFiles       Scope = iota
	ReadableFiles       // the files that the SMB users can already read
	AllFiles
)

// PrepareIfEmpty prepares the top directory of a volume that has no files, so that the SMB writers can create the first ones.
func PrepareIfEmpty(root string) (isEmpty bool, _ error) {
	dir, err := os.Open(root)
	if err != nil {
		return false, err
	}
	defer dir.Close()
	if _, err := dir.Readdirnames(1); !errors.Is(err, io.EOF) {
		return false, err
	}
	var s unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &s); err != nil {
		return true, err
	}
	return true, updateACL(pathOf(int(dir.Fd())), accessACL, func(a acl) acl { return nextAccess(a, &s) })
}

// Watcher checks one volume in the background.
type Watcher struct {
	root   string
	scope  atomic.Int32
	wake   chan struct{} // starts a check of all files
	cancel context.CancelFunc
	work   sync.WaitGroup

	found       findings
	failure     atomic.Pointer[error] // the newest since the start of the last check of all files
	hasSeenAll  atomic.Bool           // a check of all files has finished since the last name that is not UTF-8 was found
	isPreparing atomic.Bool           // no check of all files has finished since the scope was widened
}

// Watch starts a Watcher, which the caller must stop.
func Watch(root string, scope Scope) *Watcher {
	ctx, cancel := context.WithCancel(context.Background())
	w := &Watcher{root: root, wake: make(chan struct{}, 1), cancel: cancel}
	w.scope.Store(int32(scope))
	w.isPreparing.Store(scope != NoFiles)
	w.work.Go(func() { w.checkAll(ctx) })
	w.work.Go(func() { w.checkChanges(ctx) })
	return w
}

func (w *Watcher) currentScope() Scope { return Scope(w.scope.Load()) }

// SetScope selects other files. Prepared files keep their ACLs.
func (w *Watcher) SetScope(scope Scope) {
	if scope <= Scope(w.scope.Swap(int32(scope))) {
		return
	}
	w.isPreparing.Store(true)
	w.checkAllSoon()
}

func (w *Watcher) checkAllSoon() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// IsPreparing reports whether some older files may not be prepared yet.
func (w *Watcher) IsPreparing() bool { return w.currentScope() != NoFiles && w.isPreparing.Load() }

// HasRawNames reports whether any name is not UTF-8.
func (w *Watcher) HasRawNames() (has, isKnown bool) {
	has = w.found.hasRawNames()
	return has, has || w.hasSeenAll.Load()
}

// Cancel does not wait, because the Watcher blocks while its mount does.
func (w *Watcher) Cancel() { w.cancel() }

// Wait returns when the Watcher has stopped, after Cancel.
func (w *Watcher) Wait() { w.work.Wait() }

// Warnings describes the files that clients cannot use.
func (w *Watcher) Warnings() []string {
	list := w.found.warnings()
	if err := w.failure.Load(); err != nil {
		list = append(list, fmt.Sprintf("SMB clients may be unable to see or change some files; the check has failed for %v", *err))
	}
	return list
}

// check makes one walk. It rests for as long as it works, which leaves the mount and the MDS to the clients.
func (w *Watcher) check(ctx context.Context, since time.Time) {
	rested := time.Now()
	walk{
		since: since, settleTime: settleTime, scope: w.currentScope, found: &w.found, fail: func(err error) { w.failure.Store(&err) },
		rest: func() {
			if busy := time.Since(rested); busy > time.Second/10 {
				pause(ctx, min(busy, changeInterval), nil)
				rested = time.Now()
			}
		},
	}.visit(ctx, unix.AT_FDCWD, w.root, ".", 0)
}

func (w *Watcher) checkAll(ctx context.Context) {
	for retry := retryInterval; ctx.Err() == nil; {
		wasPreparing, oldFailure := w.currentScope() != NoFiles, w.failure.Load()
		w.check(ctx, time.Time{})
		if w.failure.CompareAndSwap(oldFailure, nil) {
			retry = retryInterval
		} else {
			retry = min(2*retry, fullInterval)
		}
		w.hasSeenAll.Store(!w.found.hasRawNames() && w.failure.Load() == nil && ctx.Err() == nil)
		if wasPreparing && len(w.wake) == 0 {
			w.isPreparing.Store(false)
		}
		for waited := time.Duration(0); waited < fullInterval && (waited == 0 || w.failure.Load() == nil); waited += retry {
			if !pause(ctx, retry, w.wake) {
				break
			}
		}
	}
}

func (w *Watcher) checkChanges(ctx context.Context) {
	checked, took := time.Now(), time.Duration(0)
	for pause(ctx, changeInterval+min(4*took, changeMargin), nil) {
		started := time.Now()
		w.check(ctx, checked.Add(-changeMargin))
		hadRawNames := w.found.hasRawNames()
		if hadRawNames {
			w.hasSeenAll.Store(false)
		}
		w.found.forgetMissing(w.root)
		if hadRawNames && !w.found.hasRawNames() { // perhaps only their folder was renamed
			w.checkAllSoon()
		}
		checked, took = started, time.Since(started)
	}
}

// pause returns false if it was woken, or if ctx is done.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-ctx.Done():
		return false
	case <-wake:
		return false
	case <-time.After(d):
		return true
	}
}
