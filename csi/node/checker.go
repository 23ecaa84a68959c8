package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	checkInterval = 10 * time.Second
	lockTimeout   = time.Second
	checkCalls    = 8
)

// checker finds the problems of a node's mounts.
type checker struct{ node *Server }

// checkAll checks all staged volumes once, and remembers their problems for the report.
func (k checker) checkAll(ctx context.Context) {
	volumes, _ := k.node.state.volumes() // Report logs the error
	var checks errgroup.Group
	checks.SetLimit(checkCalls)
	for _, volume := range volumes {
		checks.Go(func() error {
			found := k.diagnose(ctx, volume)
			stored, _ := k.node.problems.Load(volume)
			last, _ := stored.(fence.Problem)
			switch found.Condition {
			case "":
				k.node.problems.Delete(volume)
			case last.Condition: // the text may have a changing figure
			default:
				k.confirm(ctx, found)
			}
			return nil
		})
	}
	_ = checks.Wait() // there are no errors
}

// confirm repeats a check under the volume's lock, because a volume that is being staged or unstaged looks broken.
func (k checker) confirm(ctx context.Context, found fence.Problem) {
	waiting, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	unlock, err := k.node.locks.Lock(waiting, found.Volume)
	if err != nil {
		return
	}
	defer unlock()
	if k.diagnose(ctx, found.Volume).Condition == found.Condition && ctx.Err() == nil {
		k.node.problems.Store(found.Volume, found)
		k.node.cfg.Log.Warn("a mount has a problem", logging.KeyVolume, found.Volume, "condition", found.Condition, "text", found.Text)
		if found.Condition == fence.Dead && k.node.cfg.Driver == storage.CephFS {
			if err := k.evictGoneClients(ctx, found.Volume); err != nil {
				k.node.cfg.Log.Warn("cannot evict a client that has exited", logging.KeyVolume, found.Volume, logging.KeyError, err)
			}
		}
	}
}

// evictGoneClients ends the sessions of a volume's killed clients. All other clients would wait a minute for their capabilities.
func (k checker) evictGoneClients(ctx context.Context, volume string) error {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	v, err := k.node.current(volume)
	if err != nil || v == nil {
		return err
	}
	_, note, err := k.node.noteOf(ctx, volume)
	if err != nil || note == nil {
		return err
	}
	conn, err := k.node.connectNoSecrets(ctx, v.Cluster)
	for _, c := range note.Value.Clients {
		lives := true
		if err == nil {
			lives, err = k.node.isClientAlive(ctx, volume, c)
		}
		if err == nil && !lives {
			err = conn.Fence(ctx, c.Address, time.Hour)
		}
	}
	return err
}

// diagnose returns a problem without a condition if the volume is fine, or no longer staged.
func (k checker) diagnose(ctx context.Context, volume string) fence.Problem {
	problem := func(c fence.Condition, text any) fence.Problem {
		return fence.Problem{Volume: volume, Condition: c, Text: fmt.Sprint(text)}
	}
	v, err := k.node.current(volume)
	if err != nil || v == nil {
		return problem("", "")
	}
	err = k.node.checkInTime(ctx, v)
	if v.Mount != nil {
		if eviction := k.node.evictions.observe(volume, err, time.Now()); eviction != "" {
			return problem(fence.Evicted, eviction)
		}
	}
	var st unix.Statfs_t
	if err == nil && !v.Block {
		st, err = k.node.statfs(ctx, v.Staging)
	}
	switch space := v.spaceOf(st); {
	case errors.Is(err, attach.ErrLost):
		return problem(fence.Dead, err)
	case err != nil:
		return problem(fence.Waiting, err)
	case k.node.hasStoppedWriting(v):
		return problem(fence.ReadOnly, "the file system became read-only after an error: see dmesg on the node")
	case v.Block || v.ReadOnly || st.Flags&unix.ST_RDONLY != 0:
	case space.IsFull():
		return problem(fence.Full, "it has no space or no inodes left")
	case space.IsNearFull():
		return problem(fence.NearlyFull, "less than a tenth of its space or of its inodes is free")
	}
	return problem("", "")
}
