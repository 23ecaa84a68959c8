package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// statfsTimeout bounds a statfs call on a file system whose server may be dead.
const statfsTimeout = 5 * time.Second

// deviceTimeout bounds the check of a loop device, which waits for the process behind it. That process serves the volume's reads and
// writes first.
const deviceTimeout = 10 * time.Second

// NodeGetVolumeStats reports the volume's usage and condition. An unresponsive volume is abnormal, not an error.
func (s *Server) NodeGetVolumeStats(ctx context.Context, req *csi.NodeGetVolumeStatsRequest) (*csi.NodeGetVolumeStatsResponse, error) {
	if req.GetVolumeId() == "" {
		return nil, fault.New(fault.Invalid, "volume_id is missing")
	}
	if req.GetVolumePath() == "" {
		return nil, fault.New(fault.Invalid, "volume_path is missing")
	}
	if _, err := s.readKnown(req.GetVolumeId()); err != nil {
		return nil, err
	}
	path := resolvePath(req.GetVolumePath())
	v, err := s.volumeAt(req.GetVolumeId(), path)
	if err != nil {
		return nil, err
	}
	if since := s.fencedSince(ctx, v.Volume); since != nil {
		return abnormal(fmt.Errorf("this node was fenced at %s, because the volume was unpublished while it was still attached: "+
			"writes are blocked; delete the pod on this node, or without Kubernetes unmount the volume", since.Format(time.RFC3339))), nil
	}
	if problem := s.checkAndAnnounce(ctx, v); problem != nil {
		return abnormal(problem), nil
	}
	if path != v.Staging && !s.isMountedAt(v, path, false) { // otherwise statfs would describe the host's own disk
		return abnormal(fmt.Errorf("the volume is no longer mounted at %s: restart the pod", path)), nil
	}
	if v.Block {
		size, err := attach.DeviceSize(v.Device.Path)
		if err != nil {
			return abnormal(err), nil
		}
		return normal(&csi.VolumeUsage{Unit: csi.VolumeUsage_BYTES, Total: size}), nil
	}
	st, err := s.statfs(ctx, path)
	if err != nil {
		return abnormal(fmt.Errorf("%s does not respond: %w", path, err)), nil
	}
	space := v.spaceOf(st)
	usage := []*csi.VolumeUsage{
		{Unit: csi.VolumeUsage_BYTES, Total: int64(space.Total), Available: int64(space.Free), Used: int64(st.Blocks-st.Bfree) * st.Frsize},
	}
	if space.Inodes > 0 {
		usage = append(usage, &csi.VolumeUsage{
			Unit: csi.VolumeUsage_INODES, Total: space.Inodes, Available: space.FreeInodes, Used: max(0, space.Inodes-space.FreeInodes),
		})
	}
	if s.hasStoppedWriting(v) {
		return &csi.NodeGetVolumeStatsResponse{Usage: usage, VolumeCondition: &csi.VolumeCondition{
			Abnormal: true, Message: "the file system became read-only after an error: see dmesg on the node, then restart the pod (the file " +
				"system is checked when it is staged)",
		}}, nil
	}
	return normal(usage...), nil
}

// hasStoppedWriting reports whether a file system that was mounted for writing has become read-only after errors.
func (s *Server) hasStoppedWriting(v *staged) bool {
	at, _ := s.mounts.At(v.Staging) // checkStaged reports the error
	return !v.Block && !v.ReadOnly && at != nil && isStopped(at.Options, at.VFSOptions)
}

// isStopped takes the options of a mount and of its superblock. ext4 sets "ro" up to Linux 6.11, and the two others from 6.15 on.
func isStopped(mount, superblock string) bool {
	isFlag := func(option string) bool { return option == "ro" || option == "emergency_ro" || option == "shutdown" }
	return slices.Contains(strings.Split(mount, ","), "rw") && slices.ContainsFunc(strings.Split(superblock, ","), isFlag)
}

// spaceOf omits the inodes of CephFS, which has no limit for them and reports meaningless figures.
func (v *staged) spaceOf(st unix.Statfs_t) storage.Space {
	space := storage.Space{Total: storage.Bytes(int64(st.Blocks) * st.Frsize), Free: storage.Bytes(int64(st.Bavail) * st.Frsize)}
	if v.Mount == nil {
		space.Inodes, space.FreeInodes = int64(st.Files), int64(st.Ffree)
	}
	return space
}

// checkAndAnnounce checks a staged volume, and sets the trailers that describe its problem.
func (s *Server) checkAndAnnounce(ctx context.Context, v *staged) error {
	problem, trailer := s.checkInTime(ctx, v), metadata.MD{}
	if errors.Is(problem, attach.ErrLost) {
		trailer.Set(volumeapi.TrailerLost, "true")
	}
	if v.isOutdated() {
		trailer.Set(volumeapi.TrailerOutdated, "true")
	}
	if v.Mount != nil {
		if eviction := s.evictions.observe(v.Volume, problem, time.Now()); eviction != "" {
			trailer.Set(volumeapi.TrailerEvicted, eviction)
			problem = fmt.Errorf("%s: %w", eviction, problem)
		}
	}
	_ = grpc.SetTrailer(ctx, trailer) // fails only outside of a gRPC call
	return problem
}

// checkInTime is checkStaged, but reports a loop device whose check hangs in the kernel. No further check starts until that one returns.
func (s *Server) checkInTime(ctx context.Context, v *staged) error {
	if v.Device == nil || v.Device.Mounter != attach.FuseLoop {
		return s.checkStaged(ctx, v)
	}
	stored, _ := s.hungChecks.Load(v.Volume)
	started, isHung := stored.(time.Time)
	if !isHung {
		started = time.Now()
		done := make(chan error, 1)
		go func() { done <- s.checkStaged(ctx, v) }()
		select {
		case err := <-done:
			return err
		case <-time.After(deviceTimeout):
		}
		s.hungChecks.Store(v.Volume, started)
		go func() {
			<-done //nolint:errcheck // only waits for the call to return
			s.hungChecks.Delete(v.Volume)
		}()
	}
	return fault.New(fault.Unavailable, "the device %s has not responded for %s: if the cluster works, the volume's qemu-storage-daemon or "+
		"`holdfastd attach` hangs", v.Device.Path, time.Since(started).Round(time.Second))
}

func normal(usage ...*csi.VolumeUsage) *csi.NodeGetVolumeStatsResponse {
	return &csi.NodeGetVolumeStatsResponse{Usage: usage, VolumeCondition: &csi.VolumeCondition{Message: "the volume is healthy"}}
}

func abnormal(err error) *csi.NodeGetVolumeStatsResponse {
	return &csi.NodeGetVolumeStatsResponse{VolumeCondition: &csi.VolumeCondition{Abnormal: true, Message: err.Error()}}
}

// volumeAt returns the volume that is staged or published at path, or fault.NotFound.
func (s *Server) volumeAt(volume, path string) (*staged, error) {
	v, err := s.current(volume)
	if err != nil {
		return nil, err
	}
	if v != nil && v.Staging == path {
		return v, nil
	}
	if v != nil {
		if _, ok := v.Published[path]; ok {
			return v, nil
		}
	}
	return nil, fault.New(fault.NotFound, "volume %s is neither staged nor published at %s on this node", volume, path)
}

// checkResponds returns an error unless the file system on path responds. A blocklisted ceph-fuse reports that its root does not exist.
func (s *Server) checkResponds(ctx context.Context, path string) error {
	_, err := s.statfs(ctx, path)
	if errors.Is(err, os.ErrNotExist) {
		return markRefused(attach.Lost("the root directory of the file system at %s is no longer accessible: %v", path, err), err)
	}
	return err
}

// probe is one statfs call, shared by all concurrent callers.
type probe struct {
	startedAt time.Time
	done      chan struct{} // closed when st and err are set
	st        unix.Statfs_t
	err       error
}

// statfs queries a file system that may never respond, in which case the call hangs in the kernel. There is at most one such call for each
// path, and later callers share its deadline.
func (s *Server) statfs(ctx context.Context, path string) (unix.Statfs_t, error) {
	p := &probe{startedAt: time.Now(), done: make(chan struct{})}
	if other, requested := s.probes.LoadOrStore(path, p); requested {
		p = other.(*probe) //nolint:forcetypeassert // only probes are stored
	} else {
		go p.runStatfs(path, func() { s.probes.Delete(path) })
	}
	timeout := time.NewTimer(statfsTimeout - time.Since(p.startedAt))
	defer timeout.Stop()
	select {
	case <-p.done:
		if isDead(p.st, p.err) {
			return p.st, markRefused(attach.Lost("the file system at %s is no longer accessible: %v", path, p.err), p.err)
		}
		if p.err != nil {
			return p.st, fault.As(fault.Unavailable, fmt.Errorf("statfs %s: %w", path, p.err))
		}
		return p.st, nil
	case <-timeout.C:
		return unix.Statfs_t{}, fault.New(fault.Unavailable, "the file system at %s has not responded for %s",
			path, time.Since(p.startedAt).Round(time.Second))
	case <-ctx.Done():
		return unix.Statfs_t{}, ctx.Err()
	}
}

// runStatfs blocks until the kernel returns.
func (p *probe) runStatfs(path string, forget func()) {
	p.st, p.err = statfsAndRoot(path)
	forget()
	close(p.done)
}
