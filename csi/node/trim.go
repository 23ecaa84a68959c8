package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// trimStride is how much of a file system is trimmed at a time. Other calls for the volume can run between two strides.
const trimStride = 16 * storage.GiB

// Trim discards the unused blocks of a staged volume's file system, and returns the amount that the kernel reports. For xfs, newer kernels
// report the whole range that they scanned. The error is fault.NotFound if the volume is not staged here, or is unstaged meanwhile. It is
// fault.Unsupported if the volume has no file system of its own, or if a trim would free nothing (see attach.Device.DiscardFrees).
func (s *Server) Trim(ctx context.Context, volume string) (storage.Bytes, error) {
	var total storage.Bytes
	for start := storage.Bytes(0); ; start += trimStride {
		trimmed, size, err := s.trimStride(ctx, volume, start)
		total += trimmed
		if err != nil || start+trimStride >= size {
			s.cfg.Observer.Trimmed(s.cfg.Driver, total, err)
			return total, err
		}
	}
}

// trimStride trims one stride under the volume's lock, which staging and unstaging take too.
func (s *Server) trimStride(ctx context.Context, volume string, start storage.Bytes) (trimmed, size storage.Bytes, err error) {
	unlock, err := s.locks.Lock(ctx, volume)
	if err != nil {
		return 0, 0, err
	}
	defer unlock()
	v, err := s.current(volume)
	switch {
	case err != nil:
		return 0, 0, err
	case v == nil:
		return 0, 0, fault.New(fault.NotFound, "volume %s is not staged on this node", volume)
	case v.Device == nil:
		return 0, 0, fault.New(fault.Unsupported, "CephFS frees the space of files as they are deleted: there is nothing to trim")
	case v.Block:
		return 0, 0, fault.New(fault.Unsupported,
			"volume %s is a raw block device: only the application that uses it knows which blocks are safe to discard (blkdiscard)", volume)
	case !v.Device.DiscardFrees():
		return 0, 0, fault.New(fault.Unsupported,
			"volume %s is encrypted by librbd on this node (mounter %s). librbd writes encrypted zeros for discarded blocks, so a trim would "+
				"allocate the whole volume instead of freeing space. Nothing was changed. Trim the volume on a node whose kernel has rbd and "+
				"dm-crypt, or copy its files to a new volume", volume, v.Device.Mounter)
	case v.ReadOnly:
		return 0, 0, fault.New(fault.Precondition, "volume %s is mounted read-only", volume)
	}
	if err := s.checkStaged(ctx, v); err != nil {
		return 0, 0, err
	}
	if err := s.checkPoolSpace(ctx, v); err != nil {
		return 0, 0, err
	}
	var st unix.Statfs_t
	if err := unix.Statfs(v.Staging, &st); err != nil {
		return 0, 0, fmt.Errorf("check the file system at %s: %w", v.Staging, err)
	}
	trimmed, err = fitrim(v.Staging, start, trimStride)
	return trimmed, storage.Bytes(int64(st.Blocks) * st.Bsize), err
}

// checkPoolSpace returns fault.Exhausted for a volume in a full pool, where a trim would block and hold the volume's lock. If the cluster
// does not respond in time, the trim is attempted.
func (s *Server) checkPoolSpace(ctx context.Context, v *staged) error {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	cluster, err := s.connectNoSecrets(ctx, v.Cluster)
	if err != nil {
		return nil
	}
	pools, _ := cluster.Pools(ctx)
	for _, p := range pools {
		if p.Name == v.Device.Pool && p.Full {
			return fault.New(fault.Exhausted,
				"pool %s is full, and a trim has to write data before it can free space: run `holdfast volume reclaim NAME --full` to allow "+
					"those writes", p.Name)
		}
	}
	return nil
}

// ioctlFITRIM is FITRIM, _IOWR('X', 121, struct fstrim_range) (linux/fs.h).
const ioctlFITRIM = 0xc0185879

// fitrim trims a range of the file system at path. The kernel returns the trimmed amount in the length field.
func fitrim(path string, start, length storage.Bytes) (storage.Bytes, error) {
	dir, err := os.Open(path)
	if err != nil {
		return 0, fmt.Errorf("open %s: %w", path, err)
	}
	defer dir.Close()
	part := struct{ start, length, least uint64 }{uint64(start), uint64(length), 0}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, dir.Fd(), ioctlFITRIM, uintptr(unsafe.Pointer(&part))) //nolint:gosec // the ioctl needs a pointer
	switch errno {
	case 0:
		return storage.Bytes(part.length), nil
	case unix.EINVAL: // the stride starts beyond the file system's last block
		return 0, nil
	case unix.EOPNOTSUPP, unix.ENOTTY:
		return 0, fault.New(fault.Unsupported, "the device mounted at %s does not support discards", path)
	default:
		return 0, fmt.Errorf("trim %s: %w", path, errno)
	}
}

// trimCheckInterval is how often the trim schedule is checked. trimRecords is the file that stores the schedule.
const (
	trimCheckInterval = 10 * time.Minute
	trimRecords       = "trimmed.json"
)

// TrimEvery periodically trims the volumes that are staged on this node, one at a time, until ctx is done. The schedule is stored in the
// state directory, so that a restart neither skips nor repeats a trim. A new volume is first trimmed at a random time within the period.
func (s *Server) TrimEvery(ctx context.Context, every time.Duration) error {
	if every <= 0 || s.cfg.Driver != storage.RBD {
		return nil
	}
	ticker := time.NewTicker(min(trimCheckInterval, max(every/10, time.Second)))
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			s.TrimDue(ctx, time.Now(), every)
		}
	}
}

// TrimDue trims the volumes that have not been trimmed within the given period.
func (s *Server) TrimDue(ctx context.Context, now time.Time, every time.Duration) {
	volumes, err := s.state.volumes()
	if err != nil {
		s.cfg.Log.Warn("cannot list the volumes to trim", logging.KeyError, err)
		return
	}
	path := filepath.Join(s.cfg.StateDir, trimRecords)
	last := map[string]time.Time{}
	if data, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(data, &last) // on an error, all volumes count as new
	}
	kept := map[string]time.Time{}
	for _, volume := range volumes {
		at, known := last[volume]
		switch {
		case !known:
			at = now.Add(-rand.N(every)) //nolint:gosec // jitter needs no cryptographic randomness
		case now.Sub(at) >= every && ctx.Err() == nil:
			trimmed, err := s.Trim(ctx, volume)
			switch {
			case err == nil:
				s.cfg.Log.Info("volume trimmed", logging.KeyVolume, volume, "bytes", int64(trimmed))
			case !errors.Is(err, fault.Unsupported) && !errors.Is(err, fault.NotFound):
				s.cfg.Log.Warn("volume could not be trimmed", logging.KeyVolume, volume, logging.KeyError, err)
			}
			at = now
		}
		kept[volume] = at
	}
	data, err := json.Marshal(kept)
	if err == nil {
		err = durable.WriteFile(path, data, 0o600)
	}
	if err != nil {
		s.cfg.Log.Warn("cannot store the time of the last trim", logging.KeyError, err)
	}
}

// volumes lists the IDs of the staged volumes.
func (s *store) volumes() ([]string, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list the volume state files: %w", err)
	}
	var list []string
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".json") {
			continue
		}
		data, err := os.ReadFile(filepath.Join(s.dir, e.Name()))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		var v staged
		if err == nil && json.Unmarshal(data, &v) == nil && v.Volume != "" {
			list = append(list, v.Volume)
		}
	}
	return list, nil
}
