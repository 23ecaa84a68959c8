package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/request/capability"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// staging holds the parsed and validated arguments of a NodeStageVolume call.
type staging struct {
	handle  volumeid.Handle
	volume  string
	target  string
	cap     access
	context volumeid.Context
	secrets map[string]string
	// publication is the ID from the ControllerPublishVolume call that authorizes this call. It may be empty.
	publication string
	// wasAttached is set if this node has attached the volume before, perhaps before a reboot, and has not unstaged it.
	wasAttached bool

	// The connect method sets these fields.
	site  clustermap.Cluster
	creds ceph.Credentials
	conn  ceph.Cluster
	fsid  string

	// The announce method sets these fields.
	note   *fence.Stored[fence.Note] // nil if this node lacks the caps to write notes
	fenced bool                      // an earlier attachment since this boot was fenced
}

// NodeStageVolume attaches the volume and mounts it on the staging path. A raw block volume is only attached.
func (s *Server) NodeStageVolume(ctx context.Context, req *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	st, err := s.readStaging(req)
	if err != nil {
		return nil, err
	}
	start := time.Now()
	var v *staged
	err = s.exclusive(ctx, st.volume, func() (err error) {
		v, err = s.stage(ctx, st)
		if errors.Is(err, fault.Denied) && st.conn != nil && st.conn.Renew() { // the caps may have changed since this node connected
			v, err = s.stage(ctx, st)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("stage volume %s: %w", st.volume, err)
	}
	s.problems.Delete(st.volume)
	s.evictions.forget(st.volume)
	if v != nil {
		s.cfg.Log.Info("volume staged", logging.KeyVolume, st.volume, logging.KeyName, st.context.Name, "mounter", v.mounter(),
			"fs", v.FS, logging.KeyPath, st.target, logging.KeyTook, time.Since(start))
	}
	return &csi.NodeStageVolumeResponse{}, nil
}

func (s *Server) readStaging(req *csi.NodeStageVolumeRequest) (*staging, error) {
	if req.GetVolumeId() == "" {
		return nil, fault.New(fault.Invalid, "volume_id is missing")
	}
	target, err := readPath("staging_target_path", req.GetStagingTargetPath())
	if err != nil {
		return nil, err
	}
	c, err := readCapability(s.cfg.Driver, req.GetVolumeCapability())
	if err != nil {
		return nil, err
	}
	handle, err := s.readID(req.GetVolumeId())
	if err != nil {
		return nil, err
	}
	vctx, err := readContext(handle, req)
	if err != nil {
		return nil, err
	}
	if vctx.ClusterID == "" {
		vctx.ClusterID = string(handle.Cluster)
	}
	if vctx.ClusterID != string(handle.Cluster) {
		return nil, fault.New(fault.Invalid, "volume_context specifies cluster %q, but the volume id specifies cluster %q",
			vctx.ClusterID, handle.Cluster)
	}
	if moved := req.GetPublishContext()[volumeid.PublishPath]; moved != "" {
		vctx.SubvolumePath = moved
	}
	c.ro = vctx.ReadOnly == "true" || req.GetPublishContext()[volumeid.PublishReadOnly] == "true"
	return &staging{
		handle: handle, volume: req.GetVolumeId(), target: target, cap: c, context: vctx,
		secrets:     clustermap.SecretsFor(handle.Cluster, req.GetSecrets()),
		publication: req.GetPublishContext()[volumeid.PublishID],
	}, nil
}

// stage stages the volume and returns its new state. It returns nil, nil if the volume is already staged as requested.
func (s *Server) stage(ctx context.Context, st *staging) (*staged, error) {
	if err := s.checkKubeletDir(st.target); err != nil {
		return nil, err
	}
	old, err := s.state.load(st.volume)
	if err != nil {
		return nil, err
	}
	st.wasAttached = old != nil
	created := old.createdTargets()
	if !s.ofThisBoot(old) {
		old = nil
	}
	if old != nil {
		ready, err := s.restage(ctx, st, old, s.fencedSince(ctx, st.volume))
		if ready || err != nil {
			return nil, err
		}
	}
	if err := s.connect(ctx, st); err != nil {
		return nil, err
	}
	if err := s.announce(ctx, st); err != nil {
		return nil, err
	}
	v := &staged{
		Volume: st.volume, Boot: s.boot, Cluster: st.handle.Cluster, Staging: st.target, Block: st.cap.block,
		Mode: st.cap.mode.String(), ReadOnly: st.cap.readOnly(), Published: map[string]published{}, Created: created,
	}
	if old != nil {
		v.Published = old.Published // the pods' target mounts remain after the staging mount has broken
	}
	if err := os.MkdirAll(st.target, 0o750); err != nil && !dead(st.target) {
		return nil, fmt.Errorf("create staging path: %w", err)
	}
	if s.cfg.Driver == storage.CephFS {
		err = s.stageDirectory(ctx, st, v)
	} else {
		err = s.stageImage(ctx, st, v)
	}
	if err == nil {
		err = s.state.save(v)
	}
	if err != nil {
		if old == nil { // if it was staged before, pods may still be using it
			s.settleLater(ctx, st.volume, time.Now())
		}
		return nil, err
	}
	return v, nil
}

// current returns the volume's state if it is from this boot. After a reboot, nothing is attached.
func (s *Server) current(volume string) (*staged, error) {
	v, err := s.state.load(volume)
	if err != nil || !s.ofThisBoot(v) {
		return nil, err
	}
	return v, nil
}

func (s *Server) ofThisBoot(v *staged) bool { return v != nil && v.Boot == s.boot }

// restage checks an already staged volume, and returns true if the volume works. It tears down a broken volume, so that it can be staged
// again.
func (s *Server) restage(ctx context.Context, st *staging, old *staged, fenced *time.Time) (bool, error) {
	problem := s.prepareForUse(ctx, old)
	if fenced != nil && (problem == nil || !errors.Is(problem, attach.ErrLost)) {
		problem = attach.Lost("this node was fenced at %s", fenced.Format(time.RFC3339))
	}
	switch {
	case problem == nil && old.Staging != st.target:
		return false, fault.New(fault.Precondition, "the volume is staged at %s on this node: unstage it there first", old.Staging)
	case problem == nil && (old.Block != st.cap.block || old.Mode != st.cap.mode.String()):
		return false, fault.New(fault.Exists,
			"the volume is already staged with access mode %s (block: %t), but the request specifies %s (block: %t)",
			old.Mode, old.Block, st.cap.mode, st.cap.block)
	case problem == nil && old.ReadOnly != st.cap.readOnly():
		return false, fault.New(fault.Exists,
			"the volume is already staged with read-only=%t, but the request specifies read-only=%t: unstage it first",
			old.ReadOnly, st.cap.readOnly())
	case problem == nil && st.cap.fs != "" && old.FS != "" && st.cap.fs != old.FS:
		return false, fault.New(fault.Exists, "the volume is already staged with file system %s, but the request specifies %s", old.FS, st.cap.fs)
	case problem == nil:
		return true, nil
	case !errors.Is(problem, attach.ErrLost):
		return false, problem // the state is unknown, and a working mount must not be torn down
	}
	s.cfg.Log.Warn("staged volume is broken; staging it again", logging.KeyVolume, st.volume, logging.KeyError, problem)
	if err := s.mounts.Drop(old.Staging); err != nil {
		return false, err
	}
	if old.Device != nil {
		for target := range old.Published { // a raw mount would lead to the next volume that gets the device's number
			if old.Block {
				if err := s.mounts.Drop(target); err != nil {
					return false, err
				}
			}
		}
		if err := s.cfg.Devices.Forget(ctx, *old.Device); err != nil {
			return false, err
		}
	}
	return false, nil // keep the state until it is replaced, because it lists the targets
}

// prepareForUse calls checkStaged for a volume that is about to be used, and also cancels an unfinished unstage. The caller must hold the
// volume's lock.
func (s *Server) prepareForUse(ctx context.Context, v *staged) error {
	if err := s.checkStaged(ctx, v); err != nil || v.Device == nil {
		return err
	}
	return s.cfg.Devices.Keep(ctx, *v.Device)
}

// checkStaged returns an error if a staged volume does not work.
func (s *Server) checkStaged(ctx context.Context, v *staged) error {
	var err error
	switch {
	case v.Device != nil:
		err = s.cfg.Devices.Check(ctx, *v.Device)
	case v.Mount != nil:
		err = s.cfg.Directories.Check(ctx, *v.Mount)
	}
	if err != nil || v.Block {
		return err
	}
	at, err := s.mounts.At(v.Staging)
	switch {
	case err != nil:
		return err
	case at == nil:
		return attach.Lost("nothing is mounted on %s", v.Staging)
	case v.Device != nil && at.Source != v.Device.Path:
		return attach.Lost("device %s is mounted on %s, not %s", at.Source, v.Staging, v.Device.Path)
	}
	return s.checkResponds(ctx, v.Staging)
}

// connect connects to the volume's cluster.
func (s *Server) connect(ctx context.Context, st *staging) error {
	var err error
	if st.site, err = s.cfg.Clusters.Cluster(st.handle.Cluster); err != nil {
		return err
	}
	if st.creds, err = s.credentials(st.secrets, st.handle.Cluster); err != nil {
		return err
	}
	if st.conn, err = s.cfg.Dialer.Dial(ctx, st.site.Endpoint(), st.creds); err != nil {
		return err
	}
	st.fsid, err = st.conn.FSID(ctx)
	return err
}

// stageDirectory mounts a CephFS volume.
func (s *Server) stageDirectory(ctx context.Context, st *staging, v *staged) error {
	if st.context.SubvolumePath == "" {
		return fault.New(fault.Invalid, "volume_context lacks subvolumePath")
	}
	if st.fenced {
		if err := s.cfg.Directories.Discard(ctx, st.volume); err != nil && !errors.Is(err, fault.Unsupported) &&
			!errors.Is(err, fault.Unavailable) {
			return err
		}
	}
	start := time.Now()
	m, err := s.mountDirectory(ctx, attach.Directory{
		Cluster: st.conn, Volume: st.volume, FSID: st.fsid, Endpoint: st.site.Endpoint(), Credentials: st.creds,
		Filesystem: st.context.Filesystem, Path: st.context.SubvolumePath, ReadOnly: st.cap.readOnly(), Mounter: st.context.Mounter,
		KernelOptions: st.context.KernelMountOptions, FuseOptions: st.context.FuseMountOptions, Options: st.cap.flags,
		Location: s.readLocation(st), Shared: !capability.SingleNode(st.cap.mode) && st.context.ReadOnly != "true", // a snapshot never changes
	}, st.target)
	s.cfg.Observer.Attached(s.cfg.Driver, m.Mounter, time.Since(start), err)
	v.Mount = &m
	if errors.Is(err, fault.NotFound) {
		return fmt.Errorf(
			"%w; if a newer Ceph release has moved the volume, delete the pods that use it on this node. The controller looks up the new location "+
				"at the next attach", err)
	}
	if err != nil {
		return err
	}
	if err := s.claimDirectory(ctx, st, m); err != nil {
		return errors.Join(err, s.mounts.Drop(st.target), s.cfg.Directories.Release(context.WithoutCancel(ctx), st.volume, m.Mounter))
	}
	return nil
}

func (s *Server) claimDirectory(ctx context.Context, st *staging, m attach.Mount) error {
	client, err := s.cfg.Directories.Client(ctx, m)
	if err == nil && client == "" {
		s.cfg.Log.Warn("the kernel does not report the address of its Ceph client, so this mount cannot be fenced if the node fails",
			logging.KeyVolume, st.volume)
	}
	if err != nil {
		return err
	}
	return s.claim(ctx, st, m.Mounter, client, m.Current)
}

// mountDirectory mounts a directory on target. If a running attacher still has it mounted for pods, that mount is reused, so that old and
// new pods share it. An attacher with a dead mount is stopped.
func (s *Server) mountDirectory(ctx context.Context, dir attach.Directory, target string) (attach.Mount, error) {
	m, found, err := s.cfg.Directories.Adopt(ctx, dir, target)
	if err != nil {
		return m, err
	}
	if found {
		if err := s.checkResponds(ctx, target); !errors.Is(err, attach.ErrLost) {
			return m, err
		}
		if err := s.cfg.Directories.Discard(ctx, dir.Volume); err != nil {
			return m, err
		}
	}
	// Any other mount on target is stale, and may be dead.
	if err := s.mounts.Drop(target); err != nil {
		return m, err
	}
	return s.cfg.Directories.Mount(ctx, dir, target)
}

// readLocation returns this node's CRUSH location if its mounts should read from the nearest copy. Older kernels refuse those options.
func (s *Server) readLocation(st *staging) string {
	if running := kernelVersion(); slices.Compare(running[:], []int{5, 8}) < 0 {
		return ""
	}
	return st.site.ReadLocations[s.cfg.NodeID]
}
