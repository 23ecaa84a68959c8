package native

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/rados"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// objects implements ceph.Objects. It uses the OSD class "lock" (src/cls/lock in Ceph), and checks a lock in the same operation as the
// write that the lock guards.
type objects struct {
	cluster         *cluster
	pool, namespace string
}

var _ ceph.Objects = (*objects)(nil)

// withPool keeps the pool open while fn runs. Writes to a full pool fail at once with ENOSPC or EDQUOT (full-try) rather than wait for
// space; deletes succeed.
func (c *cluster) withPool(pool, namespace string, fn func(*rados.IOContext) error) error {
	ioctx, err := c.openPool(pool, namespace)
	if err != nil {
		return err
	}
	defer ioctx.Destroy()
	return fn(ioctx)
}

// openPool is like withPool, but the caller must destroy the context.
func (c *cluster) openPool(pool, namespace string) (*rados.IOContext, error) {
	ioctx, err := c.conn.OpenIOContext(pool)
	if errno(err) == syscall.ENOENT {
		return nil, fault.New(fault.Precondition, "pool %q does not exist in this cluster", pool)
	}
	if err != nil {
		return nil, fmt.Errorf("open pool %s: %w", pool, err)
	}
	ioctx.SetNamespace(namespace)
	if err := ioctx.SetPoolFullTry(); err != nil {
		ioctx.Destroy()
		return nil, fmt.Errorf("open pool %s: %w", pool, err)
	}
	return ioctx, nil
}

func (o *objects) path(name string) string {
	if o.namespace == "" {
		return o.pool + "/" + name
	}
	return o.pool + "/" + o.namespace + "/" + name
}

// errEmpty returns the error for empty data, which go-ceph cannot write.
func errEmpty(name string) error {
	return fault.New(fault.Invalid, "object %s: no data to write", name)
}

func (o *objects) operate(ctx context.Context, verb, name string, build func(*rados.WriteOp)) error {
	return do(ctx, o.cluster, verb+" object "+o.path(name), func() error {
		return o.cluster.withPool(o.pool, o.namespace, func(ioctx *rados.IOContext) error {
			op := rados.CreateWriteOp()
			defer op.Release()
			build(op)
			return explainFull(op.Operate(ioctx, name, rados.OperationNoFlag))
		})
	})
}

func (o *objects) CreateLocked(ctx context.Context, name string, data []byte, lease ceph.Lease) error {
	if len(data) == 0 {
		return errEmpty(name)
	}
	return o.operate(ctx, "create", name, func(op *rados.WriteOp) {
		op.Create(rados.CreateExclusive)
		op.WriteFull(data)
		op.Exec("lock", "lock", encodeLock(lease, 0))
	})
}

func (o *objects) Lock(ctx context.Context, name string, lease ceph.Lease) error {
	return o.operate(ctx, "lock", name, func(op *rados.WriteOp) {
		op.AssertExists()
		op.Exec("lock", "lock", encodeLock(lease, 0))
	})
}

// LockAfter implements ceph.Objects. It finds the previous holder in the lock's xattr, where Ceph keeps an expired holder's address until
// another client acquires the lock. To avoid a race, it acquires the lock only if the object is unchanged since the xattr was read.
func (o *objects) LockAfter(ctx context.Context, name string, lease ceph.Lease, fenced ceph.ClientAddress) (ceph.ClientAddress, error) {
	have, err := o.stored(ctx, name, lease.Name)
	if err != nil {
		return "", err
	}
	if have.holder != "" && have.holder != fenced {
		return o.lapsed(ctx, name, lease.Name, have)
	}
	err = o.operate(ctx, "lock", name, func(op *rados.WriteOp) {
		op.AssertExists()
		if have.version != 0 {
			op.AssertVersion(have.version)
		}
		op.Exec("lock", "lock", encodeLock(lease, 0))
	})
	if code := errno(err); code == syscall.ERANGE || code == syscall.EOVERFLOW {
		return "", fault.New(fault.Busy, "object %s changed while it was being read: %v", o.path(name), err)
	}
	return "", err
}

// lapsed returns the holder of an expired lock, or fault.Busy if the lock is still held or has just changed. It first queries the lock
// class, which uses the OSD's clock to decide whether the lock is still held. If it is not held, lapsed checks that the stored lock is
// unchanged. An unchanged lock must have expired, because a release would have modified it.
func (o *objects) lapsed(ctx context.Context, name, lease string, before storedLock) (ceph.ClientAddress, error) {
	state, err := o.LeaseOn(ctx, name, lease)
	if err != nil {
		return "", err
	}
	if state.Held {
		return "", fault.New(fault.Busy, "object %s is locked by %s", o.path(name), state.Holder)
	}
	after, err := o.stored(ctx, name, lease)
	if err != nil {
		return "", err
	}
	if after.raw != before.raw {
		return "", fault.New(fault.Busy, "the lock on object %s changed while it was being read", o.path(name))
	}
	return before.holder, nil
}

// storedLock holds the content of a lock's xattr: the holder, expired or not, and the object's version. For a lock that was never taken,
// the holder is "" and the version is 0.
type storedLock struct {
	raw     string
	holder  ceph.ClientAddress
	version uint64
}

// stored reads a lock directly from its xattr, so the result includes an expired holder.
func (o *objects) stored(ctx context.Context, name, lease string) (have storedLock, err error) {
	err = do(ctx, o.cluster, "read the lock on object "+o.path(name), func() error {
		return o.cluster.withPool(o.pool, o.namespace, func(ioctx *rados.IOContext) error {
			data := make([]byte, lockLimit)
			n, err := ioctx.GetXattr(name, "lock."+lease, data)
			if errno(err) == syscall.ENODATA {
				return nil
			}
			if err != nil {
				return err
			}
			if have.version, err = ioctx.GetLastVersion(); err != nil {
				return err
			}
			have.raw = string(data[:n])
			have.holder, err = decodeHolder(data[:n])
			return err
		})
	})
	return have, err
}

func (o *objects) Renew(ctx context.Context, name string, lease ceph.Lease) error {
	err := o.operate(ctx, "renew the lease on", name, func(op *rados.WriteOp) {
		op.AssertExists()
		op.Exec("lock", "lock", encodeLock(lease, flagMustRenew))
	})
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Busy) {
		return fault.New(fault.Aborted, "the lease was lost: %v", err)
	}
	return err
}

func (o *objects) Unlock(ctx context.Context, name string, lease ceph.Lease) error {
	return o.operate(ctx, "unlock", name, func(op *rados.WriteOp) {
		op.AssertExists()
		op.Exec("lock", "unlock", encodeUnlock(lease))
	})
}

// leaseLostError converts the lock class's EBUSY into fault.Aborted. EBUSY means that this client does not hold the lock with this cookie.
func leaseLostError(err error) error {
	if errors.Is(err, fault.Busy) {
		return fault.New(fault.Aborted, "the lease was lost: %v", err)
	}
	return err
}

func (o *objects) WriteLocked(ctx context.Context, name string, data []byte, lease ceph.Lease) error {
	if len(data) == 0 {
		return errEmpty(name)
	}
	return leaseLostError(o.operate(ctx, "write", name, func(op *rados.WriteOp) {
		op.AssertExists()
		op.Exec("lock", "assert_locked", encodeAssert(lease))
		op.WriteFull(data)
	}))
}

func (o *objects) WriteUnlock(ctx context.Context, name string, data []byte, lease ceph.Lease) error {
	if len(data) == 0 {
		return errEmpty(name)
	}
	return leaseLostError(o.operate(ctx, "write", name, func(op *rados.WriteOp) {
		op.AssertExists()
		op.Exec("lock", "assert_locked", encodeAssert(lease))
		op.WriteFull(data)
		op.Exec("lock", "unlock", encodeUnlock(lease))
	}))
}

func (o *objects) RemoveLocked(ctx context.Context, name string, lease ceph.Lease) error {
	return leaseLostError(o.operate(ctx, "remove", name, func(op *rados.WriteOp) {
		op.AssertExists()
		op.Exec("lock", "assert_locked", encodeAssert(lease))
		op.Remove()
	}))
}

// lockLimit is the maximum size of a stored lock with one holder, in bytes.
const lockLimit = 16 << 10

// readLimit is the maximum size of a record, in bytes.
const readLimit = 1 << 20

func (o *objects) Read(ctx context.Context, name string) ([]byte, error) {
	return call(ctx, o.cluster, "read object "+o.path(name), func() (data []byte, err error) {
		err = o.cluster.withPool(o.pool, o.namespace, func(ioctx *rados.IOContext) error {
			for size := 16 << 10; ; size *= 8 {
				data = make([]byte, size)
				n, err := ioctx.Read(name, data, 0)
				if err != nil {
					return err
				}
				if n < size {
					data = data[:n]
					return nil
				}
				if size > readLimit {
					return fault.New(fault.Range, "larger than %d bytes", readLimit)
				}
			}
		})
		return data, err
	})
}

func (o *objects) List(ctx context.Context) ([]string, error) {
	return call(ctx, o.cluster, "list objects of "+o.path(""), func() (names []string, err error) {
		err = o.cluster.withPool(o.pool, o.namespace, func(ioctx *rados.IOContext) error {
			iter, err := ioctx.Iter()
			if err != nil {
				return err
			}
			defer iter.Close()
			for iter.Next() {
				names = append(names, iter.Value())
			}
			return iter.Err()
		})
		sort.Strings(names)
		return names, err
	})
}

func seconds(d time.Duration) (sec, nsec uint32) {
	return uint32(d / time.Second), uint32(d % time.Second)
}
