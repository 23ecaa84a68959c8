package native

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"strconv"
	"syscall"

	"github.com/ceph/go-ceph/rados"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// barrierCalls limits the concurrent requests of a barrier.
const barrierCalls = 16

// Barrier stats a nonexistent object in each placement group, using the newest OSD map. An OSD responds only after it has received the same
// map as the client, so each response proves that the OSD knows the current blocklist. That includes the refusal that a user gets
// whose caps are limited to a namespace, because the OSD checks the caps after the map (PrimaryLogPG::do_op).
func (c *cluster) Barrier(ctx context.Context, pool string) error {
	pools, err := c.Pools(ctx)
	if err != nil {
		return err
	}
	groups := 0
	for _, p := range pools {
		if p.Name == pool {
			groups = p.PGs
		}
	}
	if groups == 0 {
		return fault.New(fault.Precondition, "pool %q does not exist in this cluster", pool)
	}
	if err := do(ctx, c, "wait for the newest OSD map", c.conn.WaitForLatestOSDMap); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(barrierCalls)
	for _, name := range objectPerPG(groups) {
		group.Go(func() error {
			return do(ctx, c, "query the OSDs of pool "+pool+" for the newest OSD map", func() error {
				return c.withPool(pool, "", func(ioctx *rados.IOContext) error {
					if _, err := ioctx.Stat(name); err != nil && !errors.Is(err, rados.ErrNotFound) && errno(err) != syscall.EPERM {
						return fmt.Errorf("check whether %s exists: %w", name, err)
					}
					return nil
				})
			})
		})
	}
	return group.Wait()
}

// objectPerPG returns one object name for each of a pool's placement groups.
func objectPerPG(groups int) []string {
	names := make([]string, groups)
	for i, missing := 0, groups; missing > 0; i++ {
		name := "hf-barrier-" + strconv.Itoa(i)
		if at := stableMod(rjenkins(name), uint32(groups)); names[at] == "" {
			names[at] = name
			missing--
		}
	}
	return names
}

// stableMod maps a hash to one of n placement groups (ceph_stable_mod, src/include/ceph_fs.h).
func stableMod(hash, n uint32) uint32 {
	mask := uint32(1)<<bits.Len32(n-1) - 1
	if hash&mask < n {
		return hash & mask
	}
	return hash & (mask >> 1)
}

// rjenkins computes the hash of an object's name (ceph_str_hash_rjenkins, src/common/ceph_hash.cc).
func rjenkins(text string) uint32 {
	const golden = 0x9e3779b9
	a, b, c := uint32(golden), uint32(golden), uint32(0)
	rest := []byte(text)
	for len(rest) >= 12 {
		a += binary.LittleEndian.Uint32(rest)
		b += binary.LittleEndian.Uint32(rest[4:])
		c += binary.LittleEndian.Uint32(rest[8:])
		a, b, c = mix(a, b, c)
		rest = rest[12:]
	}
	// The remaining bytes go into a, b and c as above, but the first byte of c is reserved for the length.
	var last [12]byte
	copy(last[:8], rest)
	if len(rest) > 8 {
		copy(last[9:], rest[8:])
	}
	a += binary.LittleEndian.Uint32(last[:])
	b += binary.LittleEndian.Uint32(last[4:])
	c += binary.LittleEndian.Uint32(last[8:]) + uint32(len(text))
	_, _, c = mix(a, b, c)
	return c
}

func mix(a, b, c uint32) (uint32, uint32, uint32) {
	for _, s := range [3][3]int{{13, 8, 13}, {12, 16, 5}, {3, 10, 15}} {
		a = (a - b - c) ^ (c >> s[0])
		b = (b - c - a) ^ (a << s[1])
		c = (c - a - b) ^ (b >> s[2])
	}
	return a, b, c
}
