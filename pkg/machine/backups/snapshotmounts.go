package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/browse"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

// The web page reads a snapshot through a temporary volume, which stays mounted between the user's clicks. A file in browsedDir records
// the volume before it is created.
const (
	browsedDir = "browsed"
	browseIdle = time.Minute
	maxBrowsed = 4

	browsePrefix = "holdfast-browse-"
)

// IsLeftOver reports whether a temporary volume has probably outlived its machine. No other machine removes it, so the user must see it.
func IsLeftOver(r volumeapi.Record, now time.Time) bool {
	return strings.HasPrefix(r.Name, browsePrefix) && now.Sub(r.Created) > 24*time.Hour
}

// browsed is a mounted snapshot. Service.browsing protects it.
type browsed struct {
	at       mountPoint
	volume   string
	users    atomic.Int32
	lastUsed time.Time
}

func (x temporaries) browseSnapshot(ctx context.Context, id string, work func(context.Context, Content) error) error {
	step, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	snapshot, err := volumeops.FindSnapshot(step, x.csi, "", id)
	if err != nil {
		return err
	}
	b, err := x.openSnapshot(step, snapshot)
	if err != nil {
		return err
	}
	defer b.users.Add(-1)
	err = work(ctx, Content{Tree: browse.Mounted{Dir: b.at.dir, Runner: x.Runner}, Volume: snapshot.Volume, Time: snapshot.Created})
	if errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.EIO) {
		return fmt.Errorf("%w; the snapshot is mounted again after it has not been used for two minutes", err)
	}
	return err
}

func (x temporaries) openSnapshot(ctx context.Context, s volumeops.Snapshot) (*browsed, error) {
	x.browsing.Lock()
	defer x.browsing.Unlock()
	b := x.browsed[s.ID]
	if b == nil {
		if len(x.browsed) >= maxBrowsed {
			if err := x.closeSnapshotsLocked(ctx, 0); len(x.browsed) >= maxBrowsed {
				return nil, errors.Join(err, fault.New(fault.Busy, "%d snapshots are being read: wait for their downloads and restores", maxBrowsed))
			}
		}
		at, err := x.newMountPoint()
		if err != nil {
			return nil, err
		}
		b = &browsed{at: at, volume: browsePrefix + strings.ToLower(rand.Text()[:12])}
		if err := x.mountSnapshot(ctx, s, b); err != nil {
			return nil, errors.Join(err, at.lock.Close()) // the next pass cleans up
		}
		x.browsed[s.ID] = b
	}
	b.users.Add(1)
	b.lastUsed = time.Now()
	return b, nil
}

func (x temporaries) mountSnapshot(ctx context.Context, s volumeops.Snapshot, b *browsed) error {
	request, err := s.CloneRequest(ctx, x.csi, b.volume)
	if err != nil {
		return err
	}
	if err := s.RequireKnownMode(); err != nil {
		return err
	}
	if request.Block {
		return fault.New(fault.Invalid, "the snapshot of a raw block volume has no files: restore it as a new volume")
	}
	if err := errors.Join(os.MkdirAll(x.path(browsedDir), 0o700), durable.WriteFile(x.path(browsedDir, b.volume), nil, 0o600)); err != nil {
		return err
	}
	volume, err := x.csi.Create(ctx, temporary(request))
	if err != nil {
		return err
	}
	return x.csi.Mount(ctx, volume, csiclient.MountOptions{Target: b.at.path(), ReadOnly: true, Temporary: true, Confined: true})
}

// CloseSnapshots removes the temporary volumes of the snapshots that are not being read at the moment.
func (s *Service) CloseSnapshots(ctx context.Context) error {
	if len(s.browsedVolumes()) == 0 {
		return nil
	}
	return s.withSession(ctx, func(ctx context.Context, x *session) error { return x.temporaries.closeSnapshots(ctx, 0) })
}

func (m *machine) browsedVolumes() []fs.DirEntry {
	entries, _ := os.ReadDir(m.path(browsedDir)) // the directory may not exist
	return entries
}

func (x temporaries) closeSnapshots(ctx context.Context, idle time.Duration) error {
	x.browsing.Lock()
	defer x.browsing.Unlock()
	return x.closeSnapshotsLocked(ctx, idle)
}

// closeSnapshotsLocked also removes the volumes that an earlier supervisor has left.
func (x temporaries) closeSnapshotsLocked(ctx context.Context, idle time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	inUse := map[string]bool{}
	for id, b := range x.browsed {
		if inUse[b.volume] = b.users.Load() > 0 || time.Since(b.lastUsed) < idle; !inUse[b.volume] {
			b.at.lock.Close()
			delete(x.browsed, id)
		}
	}
	err := x.removeStaleMounts(ctx)
	for _, file := range x.browsedVolumes() {
		if inUse[file.Name()] {
			continue
		}
		volume, failed := x.lookUp(ctx, record.KindVolume, "", file.Name())
		if volume != nil {
			failed = x.csi.Unmount(ctx, volumeOf(volume), "") // a mount may have been interrupted before it was recorded
			failed = cmp.Or(x.csi.Delete(ctx, volumeOf(volume)), failed)
		}
		if failed == nil {
			failed = os.Remove(x.path(browsedDir, file.Name()))
		}
		err = errors.Join(err, failed)
	}
	return err
}
