package csiclient

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/moby/sys/mountinfo"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// mountRecord is the record of one volume's mounts: DIR/mounts/<hash>/mounts.json, next to the staging path.
type mountRecord struct {
	Block    bool     `json:"block,omitempty"`
	ReadOnly bool     `json:"readOnly,omitempty"`
	Targets  []string `json:"targets"`
	// Temporary is set if the mounts belong to a running command. Such mounts are not restored.
	Temporary bool `json:"temporary,omitempty"`
	Confined  bool `json:"confined,omitempty"`
	PageCache bool `json:"pageCache,omitempty"`
	// AllowSetuid is nil in the records of older versions, which allowed it for all mounts that are not confined.
	AllowSetuid *bool `json:"allowSetuid,omitempty"`
	// ID, Name and Driver are empty in the records of older versions.
	ID     string         `json:"id,omitempty"`
	Name   string         `json:"name,omitempty"`
	Driver storage.Driver `json:"driver,omitempty"`
	// Device is the major and minor number of the file system at the last unmount. It finds the process that keeps the volume attached.
	Device [2]int `json:"device,omitzero"`
}

// isUnmounting reports whether the last mount is gone, and the volume could not be detached.
func (m mountRecord) isUnmounting() bool {
	return len(m.Targets) == 0 && (m.ID != "" || m.Device != [2]int{})
}

const mountsFile = "mounts.json"

func (c *Client) recordDir(id string) string {
	sum := sha256.Sum256([]byte(id))
	return filepath.Join(c.dir, "mounts", hex.EncodeToString(sum[:8]))
}

// stagingName is the mount point in a record's directory on which the volume is staged.
const stagingName = "stage"

func (c *Client) staging(id string) string { return filepath.Join(c.recordDir(id), stagingName) }

// lock keeps two programs from working on one volume's mounts at once.
func (c *Client) lock(id string) (unlock func(), err error) {
	return c.lockWith(id, (*filelock.File).Lock, filelock.Exclusive)
}

// tryLock is like lock, but returns fault.Busy instead of waiting.
func (c *Client) tryLock(id string, mode filelock.Mode) (unlock func(), err error) {
	return c.lockWith(id, (*filelock.File).TryLock, mode)
}

// KeepMounts makes other programs wait with changes of a volume's mounts until release is called. An unmount would otherwise fail while the
// caller accesses the volume.
func (c *Client) KeepMounts(ctx context.Context, id string) (release func(), err error) {
	err = wait.Until(ctx, 50*time.Millisecond, func() (done bool, err error) {
		if release, err = c.tryLock(id, filelock.Shared); errors.Is(err, fault.Busy) {
			return false, nil
		}
		return true, err
	})
	return release, err
}

func (c *Client) lockWith(id string, take func(*filelock.File, filelock.Mode) error, mode filelock.Mode) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Join(c.dir, "mounts"), 0o700); err != nil {
		return nil, fmt.Errorf("create the directory for the list of mounted volumes: %w", err)
	}
	file, err := filelock.Open(c.recordDir(id)+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the volume's mounts: %w", err)
	}
	if err := take(file, mode); err != nil {
		_ = file.Close()
		if errors.Is(err, fault.Busy) {
			return nil, fault.New(fault.Busy, "another process is mounting or unmounting the volume")
		}
		return nil, fmt.Errorf("lock the volume's mounts: %w", err)
	}
	return func() { _ = file.Close() }, nil
}

func (c *Client) mounts(id string) mountRecord { return readMounts(c.recordDir(id)) }

func readMounts(place string) mountRecord {
	var m mountRecord
	if data, err := os.ReadFile(filepath.Join(place, mountsFile)); err == nil {
		_ = json.Unmarshal(data, &m) // the file is written by rename, so it is complete or absent
	}
	return m
}

func (c *Client) saveMounts(id string, m mountRecord) error {
	if err := os.MkdirAll(c.recordDir(id), 0o700); err != nil {
		return fmt.Errorf("record the mount: %w", err)
	}
	return document.RewriteFile(filepath.Join(c.recordDir(id), mountsFile), m, 0o600)
}

// Hold publishes a block volume to this node without mounting it, so that no other node gets it. Unmount releases it.
func (c *Client) Hold(ctx context.Context, v Volume) error {
	unlock, err := c.lock(v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	_, err = c.publish(ctx, v, capability(v.Driver, true, "", false))
	return err
}

// publish asks the CSI controller to publish the volume to this node.
func (c *Client) publish(ctx context.Context, v Volume, wanted *csi.VolumeCapability) (map[string]string, error) {
	info, err := c.node(v.Driver).NodeGetInfo(ctx, &csi.NodeGetInfoRequest{})
	if err != nil {
		return nil, wrapRPCError("read the node's id", err)
	}
	published, err := c.controller(v.Driver).ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{
		VolumeId: v.ID, NodeId: info.GetNodeId(), VolumeCapability: wanted, VolumeContext: v.Context,
		Secrets: c.secrets["ControllerPublishVolumeSecret"],
	})
	// Taking a standby copy or a replaced volume from the other machine would not help.
	isUsable := cmp.Or(volumeid.RefuseStandby(v.Name, v.Context), volumeid.RefuseReplaced(v.Name, v.Context)) == nil
	if others := without(v.Nodes, info.GetNodeId()); status.Code(err) == codes.FailedPrecondition && len(others) > 0 && isUsable {
		return nil, fault.New(fault.Precondition, "volume %s is %w, %s",
			v.Name, ErrAttachedElsewhere, strings.Join(MachineNames(others...), ", "))
	}
	return published.GetPublishContext(), wrapRPCError("publish volume "+v.Name, err)
}

// MountOptions configure a mount.
type MountOptions struct {
	// Target is the absolute path of an empty directory, or of an empty file if Block is set. It is created if missing.
	Target     string
	Block      bool
	ReadOnly   bool
	Filesystem string
	// Temporary means that the caller unmounts the volume before it exits. The mount is neither guarded nor restored after a reboot.
	Temporary bool
	// Confined marks a mount of the web page, which never allows setuid programs. All mounts of a volume on a machine have the same
	// setting; a temporary one takes that of the others.
	Confined bool
	// AllowSetuid omits the options nosuid and nodev. They are the default, because any volume may get files from NFS clients, a mirror,
	// a backup or an image. A further mount of a volume takes the setting of the others.
	AllowSetuid bool
	// PageCache sets attach.PageCacheOption on a CephFS volume. A further mount of a volume takes the setting of the others.
	PageCache bool
}

// Mount publishes the volume to this node, stages it and mounts it at the target. A repeated call with the same target changes nothing if
// the mount works, and repairs it otherwise.
func (c *Client) Mount(ctx context.Context, v Volume, o MountOptions) error {
	if !filepath.IsAbs(o.Target) {
		return fault.New(fault.Invalid, "the target must be an absolute path, not %q", o.Target)
	}
	unlock, err := c.lock(v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	eviction := c.recordedEviction(v.ID)
	if err := c.mount(ctx, v, o); err != nil || o.Temporary {
		return err
	}
	return c.acknowledgeEviction(v.ID, eviction)
}

// mount implements Mount. The caller must hold the volume's lock.
func (c *Client) mount(ctx context.Context, v Volume, o MountOptions) error {
	m := c.mounts(v.ID)
	setuid := m.nextSetuid(o)
	o, err := m.admit(v, o)
	if err != nil {
		return err
	}
	o.Target = cmp.Or(m.find(o.Target), o.Target)
	if err := c.recordInterruption(ctx, v); err != nil {
		return err
	}
	if err := c.unmountStale(ctx, v); err != nil {
		return err
	}
	present, err := c.mountedTargets(v.ID)
	if err != nil {
		return err
	}
	if !slices.Contains(present, o.Target) {
		if err := requireVacant(o.Target, o.Block); err != nil {
			return err
		}
		if err := c.requireUnclaimed(v.ID, o.Target); err != nil {
			return err
		}
	}
	wanted := capability(v.Driver, o.Block, o.Filesystem, o.ReadOnly)
	published, err := c.publish(ctx, v, wanted)
	if err != nil {
		return err
	}
	if !o.Block {
		wanted.GetMount().MountFlags = append(mountFlags(o.AllowSetuid, setuid), cacheFlags(o)...)
	}
	// The record is written first, so that an unmount after a crash finds the mount.
	before := m
	m.Block, m.ReadOnly, m.Confined, m.ID, m.Name, m.Driver = o.Block, o.ReadOnly, o.Confined, v.ID, v.Name, v.Driver
	m.Temporary, m.AllowSetuid, m.PageCache = o.Temporary && (len(m.Targets) == 0 || m.Temporary), setuid, o.PageCache
	if !slices.Contains(m.Targets, o.Target) {
		m.Targets = append(slices.Clone(m.Targets), o.Target)
	}
	if err := c.saveMounts(v.ID, m); err != nil {
		return err
	}
	if err := c.stageAndPublish(ctx, v, wanted, published, o); err != nil {
		if len(before.Targets) > 0 {
			return errors.Join(err, c.saveMounts(v.ID, before))
		}
		return errors.Join(err, c.release(ctx, v))
	}
	if !o.Temporary {
		_ = Guard(o.Target) // the volume works without the guard
	}
	return nil
}

// mountedTargets returns the targets where the kernel has the volume mounted.
func (c *Client) mountedTargets(id string) ([]string, error) {
	table, err := readMountTable()
	present, _ := table.split(c.mounts(id), c.staging(id))
	return present, err
}

func (c *Client) stageAndPublish(
	ctx context.Context, v Volume, wanted *csi.VolumeCapability, publishContext map[string]string, o MountOptions,
) error {
	if err := os.MkdirAll(c.staging(v.ID), 0o700); err != nil && !errors.Is(err, os.ErrExist) { // a dead mount does not look like a directory
		return fmt.Errorf("create the staging path: %w", err)
	}
	_, err := c.node(v.Driver).NodeStageVolume(ctx, &csi.NodeStageVolumeRequest{
		VolumeId: v.ID, StagingTargetPath: c.staging(v.ID), VolumeCapability: wanted, PublishContext: publishContext,
		VolumeContext: v.Context, Secrets: c.secrets["NodeStageVolumeSecret"],
	})
	if err != nil {
		return wrapRPCError("stage volume "+v.Name, err)
	}
	if err := requireFlags(c.staging(v.ID), wanted.GetMount().GetMountFlags()); err != nil {
		return err
	}
	_, err = c.node(v.Driver).NodePublishVolume(ctx, &csi.NodePublishVolumeRequest{
		VolumeId: v.ID, StagingTargetPath: c.staging(v.ID), TargetPath: mountPoint(o.Target), VolumeCapability: wanted,
		PublishContext: publishContext, VolumeContext: v.Context, Readonly: o.ReadOnly, Secrets: c.secrets["NodePublishVolumeSecret"],
	})
	return wrapRPCError("mount volume "+v.Name, err)
}

// Unmount unmounts the volume from target, or from all its targets if target is empty. Once no target is left, the volume is unstaged and
// unpublished from this node.
func (c *Client) Unmount(ctx context.Context, v Volume, target string) error {
	unlock, err := c.lock(v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	m := c.mounts(v.ID)
	if target != "" {
		target = cmp.Or(m.find(target), target)
	}
	if target != "" && len(m.Targets) > 0 && !slices.Contains(m.Targets, target) {
		return fault.New(fault.NotFound, "volume %s is not mounted at %s, but at %v", v.Name, target, m.Targets)
	}
	if err := c.recordInterruption(ctx, v); err != nil {
		return err
	}
	if table, err := readMountTable(); err == nil && table.at(c.staging(v.ID)) != nil {
		m.Device = [2]int{table.at(c.staging(v.ID)).Major, table.at(c.staging(v.ID)).Minor}
	}
	for _, t := range slices.Clone(m.Targets) {
		if target != "" && t != target {
			continue
		}
		if err := c.unpublish(ctx, v, t, m); err != nil {
			return err
		}
		m.Targets = slices.DeleteFunc(m.Targets, func(x string) bool { return x == t })
		if err := c.saveMounts(v.ID, m); err != nil {
			return err
		}
	}
	if len(m.Targets) > 0 {
		return nil
	}
	if err = c.release(ctx, v); err != nil && m.Device != [2]int{} {
		if user := otherUser(&mountinfo.Info{Major: m.Device[0], Minor: m.Device[1]}, nil); user != "" {
			return fault.New(fault.Busy, "volume %s is still in use, because %s: stop that process or its container, and unmount the "+
				"volume again", v.Name, user)
		}
	}
	return err
}

// unpublish unmounts the volume from one target. It preserves any files that were written to the target while the volume was not mounted.
// It also leaves a mount in place if that mount does not belong to the volume.
func (c *Client) unpublish(ctx context.Context, v Volume, target string, m mountRecord) error {
	table, err := readMountTable()
	if err != nil {
		return err
	}
	unguard(target) // the node service removes the mount point
	if at, staged := table.at(target), table.at(c.staging(v.ID)); at != nil && !isVolume(at, m.Block, staged) &&
		!c.wasPublished(ctx, v, target) {
		return nil
	}
	if table.at(target) == nil && requireVacant(target, m.Block) != nil {
		return nil
	}
	_, err = c.node(v.Driver).NodeUnpublishVolume(ctx, &csi.NodeUnpublishVolumeRequest{VolumeId: v.ID, TargetPath: mountPoint(target)})
	if err == nil {
		return nil
	}
	if table, tableErr := readMountTable(); tableErr == nil && table.at(target) == nil && requireVacant(target, m.Block) != nil {
		return nil // unmounted, but the mount was covering existing files
	}
	if !m.Temporary {
		_ = Guard(target)
	}
	return wrapRPCError("unmount "+target, err)
}

// wasPublished reports whether the node service may have mounted the volume at target since the last boot.
func (c *Client) wasPublished(ctx context.Context, v Volume, target string) bool {
	_, err := c.node(v.Driver).NodeGetVolumeStats(ctx, &csi.NodeGetVolumeStatsRequest{VolumeId: v.ID, VolumePath: mountPoint(target)})
	return status.Code(err) != codes.NotFound
}

// removeMountRecord removes the record of a volume's mounts.
func removeMountRecord(place string) error {
	for _, target := range readMounts(place).Targets {
		unguard(target)
	}
	if err := os.Remove(filepath.Join(place, mountsFile)); err != nil {
		return fmt.Errorf("remove a deleted volume from the list of mounted volumes: %w", err)
	}
	return nil
}

// release unstages the volume and unpublishes it from this node.
func (c *Client) release(ctx context.Context, v Volume) error {
	if _, err := c.node(v.Driver).NodeUnstageVolume(ctx,
		&csi.NodeUnstageVolumeRequest{VolumeId: v.ID, StagingTargetPath: c.staging(v.ID)}); err != nil {
		return wrapRPCError("unstage volume "+v.Name, err)
	}
	info, err := c.node(v.Driver).NodeGetInfo(ctx, &csi.NodeGetInfoRequest{})
	if err != nil {
		return wrapRPCError("read the node's id", err)
	}
	_, err = c.controller(v.Driver).ControllerUnpublishVolume(ctx, &csi.ControllerUnpublishVolumeRequest{
		VolumeId: v.ID, NodeId: info.GetNodeId(), Secrets: c.secrets["ControllerUnpublishVolumeSecret"],
	})
	if err != nil {
		return wrapRPCError("unpublish volume "+v.Name, err)
	}
	return os.RemoveAll(c.recordDir(v.ID))
}

// Usage describes how full a mounted volume is.
type Usage struct {
	Used, Total storage.Bytes
	Abnormal    bool
	Condition   string
}

// Stats returns the usage of a mounted volume. ok is false if it is not mounted on this machine.
func (c *Client) Stats(ctx context.Context, v Volume) (u Usage, ok bool, err error) {
	if len(v.Mounts) == 0 {
		return u, false, nil
	}
	response, err := c.node(v.Driver).NodeGetVolumeStats(ctx, &csi.NodeGetVolumeStatsRequest{
		VolumeId: v.ID, VolumePath: mountPoint(v.Mounts[0]), StagingTargetPath: c.staging(v.ID),
	})
	if err != nil {
		return u, false, wrapRPCError("read the usage of volume "+v.Name, err)
	}
	for _, usage := range response.GetUsage() {
		if usage.GetUnit() == csi.VolumeUsage_BYTES {
			u.Used, u.Total = storage.Bytes(usage.GetUsed()), storage.Bytes(usage.GetTotal())
		}
	}
	u.Abnormal, u.Condition = response.GetVolumeCondition().GetAbnormal(), response.GetVolumeCondition().GetMessage()
	return u, true, nil
}
