package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// In a snapshot of a volume in use, the latest changes, including fsynced files, are only in the file system's journal. A read-only mount
// of a copy cannot replay the journal, and would miss them. So the first node that stages such a volume briefly mounts it read-write.

// errNeedsReplay reports that a file system's journal must be replayed before it can be read.
var errNeedsReplay = errors.New("the file system's journal must be replayed first")

// replayLease is the image lease that is held during a replay.
const replayLease = "holdfast.replay"

// stageImage attaches an RBD volume and mounts its file system.
func (s *Server) stageImage(ctx context.Context, st *staging, v *staged) error {
	err := s.attachImage(ctx, st, v)
	if !errors.Is(err, errNeedsReplay) {
		return err
	}
	objects := st.conn.Objects(st.context.Pool, st.context.RadosNamespace)
	return ceph.HoldImage(ctx, replayLease, objects, st.context.Image, s.cfg.NodeID, func(ctx context.Context) error {
		if err := s.attachImage(ctx, st, v); !errors.Is(err, errNeedsReplay) {
			return err // another node has replayed the journal
		}
		err := s.checkNoReaders(ctx, st)
		if err == nil {
			err = s.replay(ctx, st, *v)
		}
		if ctx.Err() != nil {
			return err
		}
		if err != nil { // for example on a full cluster; reading most of the data is better than reading none
			s.cfg.Log.Warn("mounting a volume without replaying its file system's journal: the most recent changes will be missing",
				logging.KeyVolume,
				st.volume, logging.KeyName, st.context.Name, logging.KeyError, err)
			v.withoutLog = true
		}
		return s.attachImage(ctx, st, v)
	})
}

// replay mounts the volume for writing, and unmounts it.
func (s *Server) replay(ctx context.Context, st *staging, v staged) error {
	writer := *st
	writer.cap.ro, writer.cap.mode = false, csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER
	v.ReadOnly, v.Device = false, nil
	err := s.attachImage(ctx, &writer, &v)
	st.note = writer.note
	if err != nil {
		return err
	}
	s.cfg.Log.Info("replayed a file system's journal before a read-only mount", logging.KeyVolume, st.volume, logging.KeyName, st.context.Name)
	return errors.Join(unmountOne(s.mounts, v.Staging), s.cfg.Devices.Detach(ctx, *v.Device))
}

// checkNoReaders refuses to replay the journal while another node has the volume mounted without replay, because the file system must not
// change under that node.
func (s *Server) checkNoReaders(ctx context.Context, st *staging) error {
	notes, err := st.site.Notes(st.conn).OfVolume(ctx, st.volume)
	if err != nil {
		return err
	}
	for _, n := range notes {
		if n.Value.Node != s.id() && n.Value.Attaching == "" && n.Value.Fenced == nil {
			return fmt.Errorf("node %s is already reading the volume", n.Value.Node)
		}
	}
	return nil
}
