package imageio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The snapshot of an interrupted export grows with every write to its image, so it must expire.
const (
	resumableTTL = 7 * 24 * time.Hour // how long the user has to repeat the command and resume the export
	transientTTL = 24 * time.Hour     // another controller may still be reading the snapshot

	firstSweep     = 10 * time.Minute // short, so that the cleanup also runs on a machine that is switched off every night
	sweepInterval  = 24 * time.Hour
	removalTimeout = time.Minute // the timeout of a removal that no caller waits for
)

// Run removes the expired snapshots of exports until ctx is done.
func (s *Server) Run(ctx context.Context, log *slog.Logger) {
	for pause := firstSweep; ; pause = sweepInterval {
		if !wait.For(ctx, pause) {
			return
		}
		if err := s.Expire(ctx, time.Now()); err != nil && ctx.Err() == nil {
			log.Warn("cannot remove all snapshots of interrupted exports; will retry in a day", logging.KeyError, err)
		}
	}
}

// Expire removes the export snapshots that have expired by the given time, unless a session is reading them. In all pools of each cluster,
// it searches the RADOS namespace that the cluster map specifies.
func (s *Server) Expire(ctx context.Context, now time.Time) error {
	entries, err := s.clusters.Clusters()
	for _, entry := range entries {
		err = errors.Join(err, s.expireCluster(ctx, entry, now))
	}
	return err
}

func (s *Server) expireCluster(ctx context.Context, entry clustermap.Cluster, now time.Time) error {
	conn, err := s.dial(ctx, entry)
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied) {
		return nil // without credentials of its own, this process has exported nothing
	}
	if err != nil {
		return err
	}
	pools, err := conn.Pools(ctx)
	for _, pool := range pools {
		if !pool.MayHoldImages() {
			continue
		}
		images := conn.Images(pool.Name, entry.RadosNamespace)
		names, listErr := images.List(ctx)
		if !errors.Is(listErr, fault.Denied) {
			err = errors.Join(err, listErr)
		}
		for _, name := range names {
			if imageErr := s.expireImage(ctx, images, name, now); imageErr != nil && !errors.Is(imageErr, fault.NotFound) {
				err = errors.Join(err, fmt.Errorf("image %s/%s: %w", pool.Name, name, imageErr))
			}
		}
	}
	return err
}

func (s *Server) expireImage(ctx context.Context, images ceph.Images, image string, now time.Time) error {
	if count, err := images.SnapshotCount(ctx, image); err != nil || count == 0 { // cheaper than opening the image
		return err
	}
	snapshots, err := images.Snapshots(ctx, image)
	for _, snapshot := range snapshots {
		export, ok := volumeapi.ParseExportSnapshot(snapshot.Name)
		life := resumableTTL
		if export.Transient {
			life = transientTTL
		}
		if ok && now.Sub(cmp.Or(export.Taken, s.started)) > life && !s.reads(snapshot.Name) {
			err = errors.Join(err, s.removeSnapshot(ctx, images, image, snapshot.Name))
		}
	}
	return err
}

// reads reports whether a session of this process reads a snapshot.
func (s *Server) reads(snapshot string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.sessions {
		if n.snapshot == snapshot {
			return true
		}
	}
	return false
}

// removeSnapshot removes a snapshot if it exists, even if the image's volume has been deleted in the meantime.
func (s *Server) removeSnapshot(ctx context.Context, images ceph.Images, image, snapshot string) error {
	s.removing.Lock() // a killed command's session and its retry may both remove the same snapshot
	defer s.removing.Unlock()
	err := images.RemoveSnapshot(ctx, image, snapshot)
	if incarnation, ok := strings.CutPrefix(image, volumeid.BackendName("")); ok && errors.Is(err, fault.NotFound) {
		err = images.RemoveSnapshot(ctx, volumeid.TombstoneName(incarnation), snapshot)
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// dropTransient removes a session's snapshot if it is transient, which means that no later command will resume from it.
func (s *Server) dropTransient(n *session) error {
	if export, _ := volumeapi.ParseExportSnapshot(n.snapshot); !n.taken || !export.Transient {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), removalTimeout) // the caller may have disconnected
	defer cancel()
	return s.removeSnapshot(ctx, n.images, n.name, n.snapshot)
}
