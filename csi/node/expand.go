package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// NodeExpandVolume grows the device and the file system to the size of the image, online. For CephFS it does nothing, because the new quota
// already applies.
func (s *Server) NodeExpandVolume(ctx context.Context, req *csi.NodeExpandVolumeRequest) (*csi.NodeExpandVolumeResponse, error) {
	if req.GetVolumeId() == "" {
		return nil, fault.New(fault.Invalid, "volume_id is missing")
	}
	if req.GetVolumePath() == "" {
		return nil, fault.New(fault.Invalid, "volume_path is missing")
	}
	handle, err := s.readID(req.GetVolumeId())
	if err != nil {
		return nil, err
	}
	want := storage.Bytes(req.GetCapacityRange().GetRequiredBytes())
	if limit := storage.Bytes(req.GetCapacityRange().GetLimitBytes()); want < 0 || limit < 0 || limit > 0 && limit < want {
		return nil, fault.New(fault.Range, "capacity_range: required_bytes %d and limit_bytes %d contradict each other", want, limit)
	}
	size := want
	err = s.exclusive(ctx, req.GetVolumeId(), func() error {
		v, err := s.expandable(req.GetVolumeId(), resolvePath(req.GetVolumePath()))
		if err == nil && v.Device != nil {
			size, err = s.expand(ctx, v, handle, want, clustermap.SecretsFor(handle.Cluster, req.GetSecrets()))
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("expand volume %s: %w", req.GetVolumeId(), err)
	}
	return &csi.NodeExpandVolumeResponse{CapacityBytes: int64(size)}, nil
}

// expandable returns the volume that is staged or published at path. For a raw block volume it ignores the path: kubelet passes the target
// of the last pod that it mapped, with the host's symbolic links resolved. That pod may be gone, and the path may not be visible to this
// process.
func (s *Server) expandable(volume, path string) (*staged, error) {
	if v, err := s.current(volume); err != nil || v != nil && v.Block {
		return v, err
	}
	return s.volumeAt(volume, path)
}

func (s *Server) expand(
	ctx context.Context, v *staged, handle volumeid.Handle, want storage.Bytes, secrets map[string]string,
) (storage.Bytes, error) {
	if err := s.checkStaged(ctx, v); err != nil {
		return 0, err
	}
	if v.ReadOnly {
		size, err := attach.DeviceSize(v.Device.Path)
		return storage.Bytes(size), err
	}
	start := time.Now()
	size, err := s.growDevice(ctx, v, handle, want, secrets)
	if err != nil {
		return 0, err
	}
	if !v.Block {
		if err := s.fs.grow(ctx, v.Device.Path, v.FS, v.Staging); err != nil {
			return 0, err
		}
	}
	s.cfg.Log.Info("volume expanded", logging.KeyVolume, v.Volume, "size", size.String(), logging.KeyTook, time.Since(start))
	return size, nil
}

// growDevice grows the device to the image's size in the cluster. The caller expects at least want bytes. growDevice holds the image's
// lease while it reads the size and passes it on, because QEMU resizes the image to whatever size it is given.
func (s *Server) growDevice(
	ctx context.Context, v *staged, handle volumeid.Handle, want storage.Bytes, secrets map[string]string,
) (storage.Bytes, error) {
	d := v.Device
	conn, info, err := s.image(ctx, v, handle, secrets)
	switch {
	case err != nil && (want == 0 || d.Mounter == attach.FuseLoop):
		return 0, fmt.Errorf("read the image's size (this needs a node-expand secret or --credentials-dir): %w", err)
	case err != nil: // krbd detects the new size by itself
		return s.cfg.Devices.Grow(ctx, *d, d.ImageSize(want))
	case d.Mounter != attach.FuseLoop:
		return s.cfg.Devices.Grow(ctx, *d, max(d.ImageSize(want), info.Size)) // this only waits for the new size; it does not resize the image
	}
	var size storage.Bytes
	err = ceph.HoldImage(ctx, ceph.ImageLease, conn.Objects(d.Pool, d.Namespace), d.Image, s.cfg.NodeID, func(ctx context.Context) error {
		info, err := conn.Images(d.Pool, d.Namespace).Info(ctx, d.Image) // read again under the lease
		if err != nil {
			return err
		}
		if want > d.Data(info.Size) {
			return fault.New(fault.Precondition, "image %s/%s has %d usable bytes instead of the requested %d: check that the image was expanded",
				d.Pool, d.Image, d.Data(info.Size), want)
		}
		size, err = s.cfg.Devices.Grow(ctx, *d, info.Size)
		return err
	})
	return size, err
}

// image queries the cluster for the image's details, with the call's credentials or the service's own.
func (s *Server) image(
	ctx context.Context, v *staged, handle volumeid.Handle, secrets map[string]string,
) (ceph.Cluster, ceph.ImageInfo, error) {
	site, err := s.cfg.Clusters.Cluster(handle.Cluster)
	if err != nil {
		return nil, ceph.ImageInfo{}, err
	}
	creds, err := s.credentials(secrets, handle.Cluster)
	if err != nil {
		return nil, ceph.ImageInfo{}, err
	}
	conn, err := s.cfg.Dialer.Dial(ctx, site.Endpoint(), creds)
	if err != nil {
		return nil, ceph.ImageInfo{}, err
	}
	info, err := conn.Images(v.Device.Pool, v.Device.Namespace).Info(ctx, v.Device.Image)
	if errors.Is(err, fault.NotFound) {
		err = fault.New(fault.NotFound, "image %s/%s no longer exists", v.Device.Pool, v.Device.Image)
	}
	return conn, info, err
}
