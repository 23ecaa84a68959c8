package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// This file compares the copy of a block volume with its source, because Ceph's list of changes can miss writes: without the exclusive
// lock (see volumeid.HasExactDiff), and with the object maps that kernels wrote before June 2023 (Ceph's tracker 61472). Both sides compute
// checksums of a snapshot that they share. The next transfer repairs the chunks that differ.

const (
	// comparisonPeriod is the time in which the schedule compares a whole volume, in one step each comparisonStep.
	comparisonPeriod = 28 * 24 * time.Hour
	comparisonStep   = time.Hour
	maxSums          = 16
	maxRepairs       = 1024
)

// comparison is the progress of the schedule.
type comparison struct {
	Offset   uint64    `json:"offset,omitempty"`
	Stepped  time.Time `json:"stepped,omitzero"`
	Finished time.Time `json:"finished,omitzero"`
}

// sumsRequest names some chunks of a point.
type sumsRequest struct {
	ID     string `json:"id"`
	Key    string `json:"key"`
	Offset uint64 `json:"offset"`
	Count  int    `json:"count"`
}

// sums serves a peer. It needs no lease, and reads only what that peer has had.
func (x *session) sums(ctx context.Context, p peerState, r sumsRequest) ([][]byte, error) {
	if !idPattern.MatchString(r.ID) || r.Count < 1 || r.Count > maxSums {
		return nil, fault.New(fault.Invalid, "the request for checksums is invalid")
	}
	m, _, err := load[mirror](ctx, x.store, mirrorKey(p.Name, r.ID))
	j := &job{access: x.access, m: m}
	if err == nil && m.Role == standby {
		err = j.findVolume(ctx)
	}
	if err != nil || j.volume == nil {
		return nil, cmp.Or(err, errNotStandby)
	}
	points := j.usable()
	i := slices.IndexFunc(points, func(p point) bool { return p.Key == r.Key && !p.Unsent })
	volume, canCompare := j.volume.Content().(content.Comparer)
	if i < 0 || !canCompare {
		return nil, fault.New(fault.Aborted, "its copy lacks the snapshot to compare")
	}
	return volume.Sums(ctx, points[i].Snapshot, r.Offset, r.Count)
}

// compare records the chunks of a point that differ, from an offset on and for a part of its size. It returns where it has stopped, which
// is 0 after the end.
func (j *job) compare(ctx context.Context, p point, from uint64, part float64) (next uint64, err error) {
	volume, canCompare := j.volume.Content().(content.Comparer)
	if !canCompare {
		return 0, fault.New(fault.Unsupported, "only RBD volumes can be compared; each transfer checks the files of a CephFS volume")
	}
	size, _, err := j.volume.Content().Describe(ctx, p.Snapshot)
	end, shown := min(uint64(size), from+uint64(part*float64(size))+1), time.Time{}
	for next = from; err == nil && next < end; {
		count := min(maxSums, int((end-next+content.Chunk-1)/content.Chunk))
		var own, other [][]byte
		group, both := errgroup.WithContext(ctx)
		group.Go(func() (err error) {
			own, err = volume.Sums(both, p.Snapshot, next, count)
			return err
		})
		group.Go(func() (err error) {
			both, cancel := context.WithTimeout(both, stallTimeout)
			defer cancel()
			other, err = call(both, j.shared, j.m.Peer, callSums, sumsRequest{j.m.ID, p.Key, next, count})
			return err
		})
		err = group.Wait()
		for i := 0; err == nil && i < count; i, next = i+1, next+content.Chunk {
			if i >= len(other) || !bytes.Equal(own[i], other[i]) {
				j.Log.Warn("a standby copy differs from its source, and will be repaired", logging.KeyName, j.m.Volume, "offset", next)
				err = j.save(ctx, func(m *mirror) {
					m.addRepair(content.Range{Offset: next, Length: min(content.Chunk, uint64(size)-next)})
				})
			}
		}
		if time.Since(shown) > 2*time.Second {
			shown = time.Now()
			j.progress(fmt.Sprintf("comparing the copy, at %d%% of the volume", min(100, 100*next/uint64(size))))
		}
	}
	if err == nil && next >= uint64(size) {
		return 0, j.save(ctx, func(m *mirror) { m.Comparison.Finished = j.Now().UTC() })
	}
	return next, err
}

// addRepair replaces a long list by one range that covers it.
func (m *mirror) addRepair(r content.Range) {
	if !slices.Contains(m.Repairs, r) {
		m.Repairs = append(m.Repairs, r)
	}
	if len(m.Repairs) > maxRepairs {
		first, end := r.Offset, uint64(0)
		for _, one := range m.Repairs {
			first, end = min(first, one.Offset), max(end, one.Offset+one.Length)
		}
		m.Repairs = []content.Range{{Offset: first, Length: end - first}}
	}
}

// compareIfDue needs a primary without an unfinished transfer, which would skip the repairs below its offset.
func (j *job) compareIfDue(ctx context.Context) error {
	c, p := j.m.Comparison, last(j.usable())
	elapsed := j.Now().Sub(cmp.Or(c.Stepped, j.m.Since)).Abs()
	if j.m.IsFiles || !p.Common || elapsed < comparisonStep {
		return nil
	}
	err := j.interruptible(ctx, func(ctx context.Context) (err error) {
		c.Offset, err = j.compare(ctx, p, c.Offset, float64(min(elapsed, 24*time.Hour))/float64(comparisonPeriod))
		return err
	})
	if err != nil {
		j.Log.Warn("could not compare a standby copy", logging.KeyName, j.m.Volume, logging.KeyError, err)
	}
	return j.save(ctx, func(m *mirror) {
		m.Comparison.Stepped = j.Now().UTC()
		if err == nil {
			m.Comparison.Offset = c.Offset
		}
	})
}

// compareAll first finishes a transfer, and then repairs what it has found.
func (j *job) compareAll(ctx context.Context) error {
	err := j.interruptible(ctx, func(ctx context.Context) error {
		_, err := j.compare(ctx, j.m.newest(), 0, 1)
		return err
	})
	if err != nil || len(j.m.Repairs) == 0 {
		return err
	}
	j.progress("repairing the parts that differ")
	return j.tendPrimary(ctx, true)
}

// compareInexactBase reads all of a transfer's base if either side may have got writes into it that no difference lists.
func (j *job) compareInexactBase(ctx context.Context, base, target point, at position) error {
	if j.m.IsFiles || base.Key == "" || at.Offset > 0 {
		return nil
	}
	since, err := j.volumes.Record(ctx, j.m.driver(), record.KindSnapshot, base.Name)
	if err != nil {
		return err
	}
	until, err := j.volumes.Record(ctx, j.m.driver(), record.KindSnapshot, target.Name)
	if err != nil || volumeid.HasExactDiff(since.Context, until.Context) && !at.IsInexact {
		return err
	}
	if _, err = j.compare(ctx, base, 0, 1); errors.Is(err, fault.Unsupported) {
		return fault.New(fault.Unsupported, "the volume lacks the feature exclusive-lock: mount it again, or upgrade Holdfast at %s", j.m.Peer)
	}
	return err
}
