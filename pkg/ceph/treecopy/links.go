package treecopy

import (
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

// maxLinked limits the memory of links to about 100 MiB.
const maxLinked = 2 << 20

// links remembers the copies of files that have several names, until all their names are copied.
type links struct {
	// stripes keep two names of one file from being created at the same time.
	stripes [4 * fileWorkers]sync.Mutex

	mu     sync.Mutex
	copies map[uint64]linked // by the source's inode number
}

type linked struct {
	number  uint64 // of the copy
	missing uint32 // the number of names
}

// create calls fn, unless another name of the file has been copied. Both return the inode number of the copy.
func (l *links) create(source libcephfs.Stat, fn func() (uint64, error)) (number uint64, isNew bool, err error) {
	if source.Links < 2 {
		number, err = fn()
		return number, true, err
	}
	stripe := &l.stripes[source.Number%uint64(len(l.stripes))]
	stripe.Lock()
	defer stripe.Unlock()
	l.mu.Lock()
	known, isKnown := l.copies[source.Number]
	l.mu.Unlock()
	if !isKnown {
		known.missing = source.Links
		if known.number, err = fn(); err != nil {
			return 0, true, err
		}
	}
	known.missing--
	return known.number, !isKnown, l.store(source.Number, known)
}

func (l *links) store(source uint64, file linked) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.copies == nil {
		l.copies = map[uint64]linked{}
	}
	l.copies[source] = file
	if file.missing == 0 {
		delete(l.copies, source)
	}
	if len(l.copies) > maxLinked {
		return fault.New(fault.Precondition, "more than %d files have hard links in other directories", maxLinked)
	}
	return nil
}
