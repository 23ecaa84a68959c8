package attach

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Devices attaches RBD images as block devices.
type Devices struct {
	krbd         *krbd
	keeper       *attachd.Client
	runner       command.Runner
	log          *slog.Logger
	rbdMissingAt atomic.Int64 // the Unix time at which modprobe last failed to find the rbd module
}

// NewDevices returns the attacher of block devices.
func NewDevices(cfg Config) *Devices {
	return &Devices{krbd: newKrbd(), keeper: attachd.NewClient(cfg.Socket), runner: cfg.Runner, log: cfg.Log}
}

// Close waits for sysfs writes that are still running after their callers gave up.
func (d *Devices) Close() { d.krbd.writes.Wait() }

// Find returns the image's existing device on this node, if any. The path is empty if a crash left a FUSE export without a loop device.
func (d *Devices) Find(ctx context.Context, img Image) (Device, bool, error) {
	if m, ok, err := d.krbd.find(img.FSID, img.Pool, img.Namespace, img.Name); ok || err != nil {
		return device(img, Krbd, filepath.Join(d.krbd.dev, "rbd"+m.id)), ok, err
	}
	list, err := taggedLoops(ID(img.Volume))
	if err != nil {
		return Device{}, false, err
	}
	for _, s := range list {
		if dev := device(img, FuseLoop, s.path); d.Check(ctx, dev) == nil {
			return dev, true, nil
		}
	}
	// A FUSE export without a loop device also has the image open. Attach creates the missing device.
	status, err := d.keeper.Describe(ctx, ID(img.Volume))
	return device(img, FuseLoop, ""), err == nil && status.Alive, nil
}

// Attach maps the image to a block device. A repeated call returns the same device. If an earlier helper process has died, Attach first
// removes its remains.
func (d *Devices) Attach(ctx context.Context, img Image) (Device, error) {
	mounter, reason, err := d.choose(ctx, img)
	if err != nil {
		return Device{}, err
	}
	d.log.Debug("mounter chosen", logging.KeyVolume, img.Volume, "mounter", mounter, "reason", reason)
	var path string
	var helper attachd.Status
	switch mounter {
	case Krbd:
		path, err = d.attachMapped(ctx, img)
	case FuseLoop:
		if path, err = d.attachLoop(ctx, img); err == nil {
			helper, err = d.keeper.Describe(ctx, ID(img.Volume))
		}
	}
	if err != nil {
		return Device{}, fmt.Errorf("attach with mounter %s: %w", mounter, err)
	}
	dev := device(img, mounter, path)
	dev.Current = helper.Current
	if dev.Encrypted && mounter == Krbd {
		return d.unlock(ctx, img, dev)
	}
	return dev, nil
}

// attachMapped maps the image with krbd. An existing mapping with a different access mode must be replaced, so its dm-crypt device is
// closed first.
func (d *Devices) attachMapped(ctx context.Context, img Image) (string, error) {
	m, found, err := d.krbd.find(img.FSID, img.Pool, img.Namespace, img.Name)
	if err != nil {
		return "", err
	}
	if !found || m.readOnly != img.ReadOnly {
		if err := d.lock(ctx, ID(img.Volume)); err != nil {
			return "", err
		}
	}
	return d.krbd.attach(ctx, img)
}

// unlock opens a mapped encrypted image with dm-crypt.
func (d *Devices) unlock(ctx context.Context, img Image, dev Device) (Device, error) {
	id := ID(dev.Volume)
	if err := luks.Open(ctx, d.runner, dev.Path, id, img.Passphrase, img.ReadOnly); err != nil {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		return Device{}, errors.Join(fmt.Errorf("open %s: %w", dev.Path, err), d.krbd.detach(undo, dev))
	}
	dev.Path, dev.Mapped = luks.Path(id), dev.Path
	return dev, nil
}

// undoTimeout bounds the cleanup after a failed attachment.
const undoTimeout = 20 * time.Second

func device(img Image, mounter, path string) Device {
	return Device{
		Mounter: mounter, Volume: img.Volume, Path: path, FSID: img.FSID, Pool: img.Pool, Namespace: img.Namespace,
		Image: img.Name, ReadOnly: img.ReadOnly, UnmapOption: img.UnmapOption, Encrypted: img.Passphrase.Reveal() != "",
	}
}

// choose picks krbd if the kernel provides it and supports the image's features, and fuse-loop otherwise. If a specific mounter was
// requested, choose returns that mounter or an error, and never falls back to another.
func (d *Devices) choose(ctx context.Context, img Image) (mounter, reason string, err error) {
	switch img.Mounter {
	case FuseLoop:
		return FuseLoop, "explicitly requested", nil
	case Krbd:
		if !d.kernelRBD(ctx) {
			return "", "", fault.New(fault.Unsupported,
				"cannot use mounter krbd: the kernel of this node has no rbd module (modprobe rbd); mounters auto and fuse-loop do not need it")
		}
		return Krbd, "explicitly requested", nil
	case "", Auto:
	default:
		return "", "", fault.New(fault.Invalid, "mounter %q is not one of auto, krbd, fuse-loop", img.Mounter)
	}
	if list, _ := taggedLoops(ID(img.Volume)); len(list) > 0 {
		return FuseLoop, "already attached with this mounter", nil
	}
	if !d.kernelRBD(ctx) {
		return FuseLoop, "the kernel has no rbd module", nil
	}
	if why := (kernelRelease{}).whyCannotConnect(img.Endpoint.Monitors); why != "" {
		return FuseLoop, why, nil
	}
	if missing := d.krbd.missingFeatures(img.Features); len(missing) > 0 {
		return FuseLoop, "the kernel's rbd module does not support " + strings.Join(missing, ", "), nil
	}
	if img.Passphrase.Reveal() != "" && !luks.IsInKernel(ctx, d.runner) {
		return FuseLoop, "the kernel has no dm-crypt", nil
	}
	return Krbd, "the kernel supports rbd", nil
}

// rbdMissingTTL is how long a failed modprobe of rbd is remembered. An administrator may install the module later.
const rbdMissingTTL = time.Minute

func (d *Devices) kernelRBD(ctx context.Context) bool {
	if d.krbd.available() {
		return true
	}
	if time.Since(time.Unix(d.rbdMissingAt.Load(), 0)).Abs() < rbdMissingTTL {
		return false
	}
	if _, err := d.runner.Run(ctx, command.Cmd{Name: "modprobe", Args: []string{"rbd", "single_major=Y"}}); err != nil {
		d.rbdMissingAt.Store(time.Now().Unix())
		return false
	}
	return d.krbd.available()
}

// Describe returns how this node attaches images, for logs.
func (d *Devices) Describe(ctx context.Context) string {
	if d.kernelRBD(ctx) {
		return "krbd"
	}
	a, err := d.keeper.Ability(ctx)
	switch {
	case err != nil:
		return "none: the kernel has no rbd module; " + err.Error()
	case !a.RBD:
		return "none: the kernel has no rbd module; " + a.Reason
	}
	return "fuse-loop (the kernel has no rbd module)"
}

// attachLoop has the attach daemon export the image as a file, and puts a loop device on that file.
func (d *Devices) attachLoop(ctx context.Context, img Image) (string, error) {
	id := ID(img.Volume)
	tag := tagPrefix + id
	if path, err := d.reuse(ctx, id, img.ReadOnly); path != "" || err != nil {
		return path, err
	}
	spec := attachd.Spec{
		ID: id, Kind: attachd.KindRBD, Volume: img.Volume, FSID: img.FSID, Monitors: img.Endpoint.Monitors,
		User: img.Credentials.User, Key: img.Credentials.Key.Reveal(), ReadOnly: img.ReadOnly,
		Pool: img.Pool, Namespace: img.Namespace, Image: img.Name, Passphrase: img.Passphrase.Reveal(),
	}
	if spec.Passphrase != "" {
		spec.Header = int64(luks.HeaderSize)
	}
	status, err := d.keeper.Start(ctx, spec)
	if errors.Is(err, fault.Exists) { // an export with different settings exists, but has no loop device
		if err = d.keeper.Stop(ctx, id); err == nil {
			status, err = d.keeper.Start(ctx, spec)
		}
	}
	if err != nil {
		return "", err
	}
	path, err := loopAttach(ctx, status.Path, tag, img.ReadOnly)
	if err != nil {
		return "", errors.Join(err, d.keeper.Stop(context.WithoutCancel(ctx), id))
	}
	return path, nil
}

// reuse returns the attachment's healthy loop device, if there is one. All other devices with the attachment's tag are dead, so reuse frees
// them. A device that is still open is freed when its last user closes it.
func (d *Devices) reuse(ctx context.Context, id string, readOnly bool) (string, error) {
	status, err := d.keeper.Describe(ctx, id)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return "", err
	}
	list, err := taggedLoops(id)
	if err != nil {
		return "", err
	}
	for _, s := range list {
		alive := status.Alive && s.isBackedBy(status.Path)
		if alive && status.Spec.ReadOnly == readOnly {
			err := loopCancelAutoclear(s.path, s.tag)
			if errors.Is(err, ErrLost) { // the device was just freed
				continue
			}
			return s.path, err
		}
		if err := d.free(ctx, s, alive); err != nil {
			return "", err
		}
	}
	return "", nil
}

// deadLoopTimeout is how long to wait for the users of a dead loop device to close it.
const deadLoopTimeout = 2 * time.Second

// free detaches a loop device. A device whose helper is dead returns only errors. If a pod still has it open, the kernel frees it when the
// pod exits, and the caller need not wait.
func (d *Devices) free(ctx context.Context, s loopStatus, alive bool) error {
	if alive {
		err := loopDetach(ctx, s.path, s.tag)
		if err == nil {
			return nil
		}
		keepErr := loopCancelAutoclear(s.path, s.tag)
		if errors.Is(keepErr, ErrLost) { // the device was freed after all
			return nil
		}
		return errors.Join(err, keepErr)
	}
	short, cancel := context.WithTimeout(ctx, deadLoopTimeout)
	defer cancel()
	err := loopDetach(short, s.path, s.tag)
	if errors.Is(err, fault.Busy) && ctx.Err() == nil {
		d.log.Warn("cannot remove a failed loop device yet, because it is in use; it will be removed when it is closed", logging.KeyDevice,
			s.path)
		return nil
	}
	return err
}

// Detach removes the device. A missing device counts as detached. The error is fault.Busy while the device is open.
func (d *Devices) Detach(ctx context.Context, dev Device) error {
	id := ID(dev.Volume)
	if dev.Mounter == Krbd {
		if err := d.lock(ctx, id); err != nil {
			return err
		}
		return d.krbd.detach(ctx, dev)
	}
	status, err := d.keeper.Describe(ctx, id)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	list, err := taggedLoops(id)
	if err != nil {
		return err
	}
	for _, s := range list {
		if err := d.free(ctx, s, status.Alive && s.isBackedBy(status.Path)); err != nil {
			return err
		}
	}
	if err := d.Forget(ctx, dev); err != nil {
		return err
	}
	return d.keeper.Stop(ctx, id)
}

// lock closes the dm-crypt device of an encrypted image, if there is one. It waits until the device's last user has closed it.
func (d *Devices) lock(ctx context.Context, id string) error {
	var last error
	err := wait.Until(ctx, pollInterval, func() (bool, error) {
		last = luks.Close(ctx, d.runner, id)
		if errors.Is(last, fault.Busy) {
			return false, nil
		}
		return last == nil, last
	})
	if errors.Is(err, context.DeadlineExceeded) && last != nil { // no %w: the timeout must not be mistaken for a slow cluster
		return fault.New(fault.Busy, "close %s: it is still open or mounted (%v)", luks.Path(id), last)
	}
	return err
}

// Forget abandons a lost device. The kernel frees it when its last user closes it.
func (d *Devices) Forget(_ context.Context, dev Device) error {
	if dev.Mounter == Krbd || dev.Path == "" {
		return nil
	}
	return loopForget(dev.Path)
}

// Keep cancels a Detach that was abandoned, or interrupted by a crash. It returns ErrLost if the device is gone. It must not run
// concurrently with another call for the volume.
func (d *Devices) Keep(_ context.Context, dev Device) error {
	if dev.Mounter == Krbd {
		return nil // nothing to cancel: a krbd unmap either completes at once or is refused
	}
	return loopCancelAutoclear(dev.Path, tagPrefix+ID(dev.Volume))
}

// Grow updates the device's size after the image has grown to at least want bytes. It returns the device's size, excluding the header of an
// encrypted image. For fuse-loop, want must be the image's exact size, because QEMU resizes the image to that value.
func (d *Devices) Grow(ctx context.Context, dev Device, want storage.Bytes) (storage.Bytes, error) {
	if dev.Mounter == Krbd {
		return d.growMapped(ctx, dev, want)
	}
	if err := d.Check(ctx, dev); err != nil {
		return 0, err
	}
	data := int64(dev.Data(want))
	size, err := DeviceSize(dev.Path)
	if err != nil || size >= data {
		return storage.Bytes(size), err
	}
	if _, err := d.keeper.Resize(ctx, ID(dev.Volume), int64(want)); err != nil {
		return 0, err
	}
	err = wait.Until(ctx, pollInterval, func() (bool, error) {
		if err := loopRefresh(dev.Path); err != nil {
			return false, err
		}
		size, err = DeviceSize(dev.Path)
		return size >= data, err
	})
	if err != nil {
		return 0, fmt.Errorf("grow %s from %d to %d bytes: %w", dev.Path, size, data, err)
	}
	return storage.Bytes(size), nil
}

// growMapped grows the krbd device, and the dm-crypt device on top of it.
func (d *Devices) growMapped(ctx context.Context, dev Device, want storage.Bytes) (storage.Bytes, error) {
	size, err := d.krbd.grow(ctx, dev.mapped(), want)
	if err != nil || !dev.Encrypted {
		return size, err
	}
	if err := luks.Grow(ctx, d.runner, ID(dev.Volume)); err != nil {
		return 0, err
	}
	return dev.Data(size), nil
}

// Check returns an error if an attached device does not work, for example because its helper process is dead or its mapping is gone.
func (d *Devices) Check(ctx context.Context, dev Device) error {
	if dev.Mounter == Krbd {
		if dev.Encrypted && !luks.Opened(ID(dev.Volume)) {
			return Lost("the dm-crypt device %s is no longer open", dev.Path)
		}
		return d.krbd.check(dev.mapped())
	}
	s, err := loopGet(dev.Path)
	if err != nil || s.tag != tagPrefix+ID(dev.Volume) {
		return Lost("%s is no longer the volume's device", dev.Path)
	}
	status, err := d.keeper.Describe(ctx, ID(dev.Volume))
	switch {
	case errors.Is(err, fault.NotFound):
		return Lost("the attach daemon (holdfastd attach) has no record of the volume")
	case err != nil:
		return err
	case !status.Alive:
		return Lost("%s", status.Message)
	case !s.isBackedBy(status.Path):
		return Lost("the qemu-storage-daemon export behind %s no longer exists", dev.Path)
	}
	return nil
}

// Guess finds a volume's device after the node's state was lost: by the loop device's tag, by the attach daemon's records, or by the name
// of a mapped image.
func (d *Devices) Guess(ctx context.Context, volume, image string) (Device, bool, error) {
	list, err := taggedLoops(ID(volume))
	if err != nil {
		return Device{}, false, err
	}
	if len(list) > 0 {
		return Device{Mounter: FuseLoop, Volume: volume, Path: list[0].path, Image: image}, true, nil
	}
	if _, err := d.keeper.Describe(ctx, ID(volume)); err == nil { // the export exists, but has no loop device
		return Device{Mounter: FuseLoop, Volume: volume, Image: image}, true, nil
	}
	return d.krbd.findByName(volume, image)
}
