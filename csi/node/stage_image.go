package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/request/capability"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// These timeouts limit the wait for other clients to close an image. A dead client's watch lasts 30 s (osd_client_watch_timeout). It is
// worth waiting that long if the client belonged to this node, as after a crash of the node or its attacher. A shorter wait is enough for a
// controller, which opens the image only briefly to resize it.
const (
	ownWatcherGrace   = 40 * time.Second
	otherWatcherGrace = 3 * time.Second
)

// attachImage attaches an RBD volume and mounts its file system. It returns errNeedsReplay if the journal must be replayed first.
func (s *Server) attachImage(ctx context.Context, st *staging, v *staged) error {
	c := &st.context
	if c.Pool == "" || c.Image == "" {
		return fault.New(fault.Invalid, "volume_context lacks pool or image")
	}
	info, err := st.conn.Images(c.Pool, c.RadosNamespace).Info(ctx, c.Image)
	if err != nil {
		return err
	}
	img := attach.Image{
		Volume: st.volume, FSID: st.fsid, Endpoint: st.site.Endpoint(), Credentials: st.creds,
		Pool: c.Pool, Namespace: c.RadosNamespace, Name: c.Image, Features: info.Features, ReadOnly: st.cap.readOnly(),
		Mounter: c.Mounter, MapOptions: c.MapOptions, UnmapOption: c.UnmapOptions, Location: s.readLocation(st),
	}
	if c.Encrypted == "true" {
		if img.Passphrase, err = s.volumeKey(ctx, st); err != nil {
			return err
		}
	}
	dev, found, err := s.cfg.Devices.Find(ctx, img)
	if err != nil {
		return err
	}
	if found && st.fenced { // a blocklisted client can no longer do I/O
		if err := s.cfg.Devices.Detach(ctx, dev); err != nil {
			return fmt.Errorf("detach the device that was mapped before this node was fenced: %w", err)
		}
		found = false
	}
	before, err := s.watchersBefore(ctx, st, found)
	if err != nil {
		return err
	}
	start := time.Now()
	dev, err = s.cfg.Devices.Attach(ctx, img)
	s.cfg.Observer.Attached(s.cfg.Driver, dev.Mounter, time.Since(start), err)
	if err != nil {
		return err
	}
	v.Device = &dev
	client, err := s.imageClient(ctx, st, dev, found, before)
	if err == nil {
		err = s.claim(ctx, st, dev.Mounter, client, dev.Current)
	}
	if err != nil {
		return errors.Join(err, s.undoAttach(ctx, dev))
	}
	if err := s.prepareImage(ctx, st, v, info); err != nil {
		return errors.Join(err, s.undoAttach(ctx, dev))
	}
	return nil
}

// watchersBefore returns the image's watchers before it is attached. With a single-node access mode, it first waits until the image has no
// users.
func (s *Server) watchersBefore(ctx context.Context, st *staging, found bool) ([]ceph.Watcher, error) {
	images := st.conn.Images(st.context.Pool, st.context.RadosNamespace)
	if !found && capability.SingleNode(st.cap.mode) {
		if st.wasAttached { // the machine may have had another address then
			return awaitFree(ctx, images, st.context.Image, ownWatcherGrace, ownWatcherGrace)
		}
		return s.AwaitFree(ctx, images, st.context.Image, ownWatcherGrace)
	}
	return images.Watchers(ctx, st.context.Image)
}

// undoAttach detaches after a failed stage call, even if the caller has given up.
func (s *Server) undoAttach(ctx context.Context, dev attach.Device) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
	defer cancel()
	if err := s.cfg.Devices.Detach(ctx, dev); err != nil {
		s.cfg.Log.Warn("cannot detach the volume after a failed stage; the next call will retry", logging.KeyVolume, dev.Volume,
			logging.KeyDevice,
			dev.Path, logging.KeyError, err)
	}
	return nil
}

// prepareImage formats an attached image if needed, and mounts it on its staging path.
func (s *Server) prepareImage(ctx context.Context, st *staging, v *staged, info ceph.ImageInfo) error {
	images := st.conn.Images(st.context.Pool, st.context.RadosNamespace)
	info.Size = v.Device.Data(info.Size) // the size that is available to the file system
	if st.cap.block {
		return s.markRawDevice(ctx, images, st)
	}
	f := formatting{
		s: s, cluster: st.conn, pool: st.context.Pool, ns: st.context.RadosNamespace, image: st.context.Image,
		device: v.Device.Path, backingDevice: v.Device.Beneath, size: info.Size, want: cmp.Or(st.cap.fs, st.context.FsType),
		options: st.context.MkfsOptions, readOnly: st.cap.readOnly(),
	}
	fs, err := f.ensure(ctx)
	if err != nil {
		return err
	}
	v.FS = fs
	at, err := s.mounts.At(st.target)
	if err != nil {
		return err
	}
	if at != nil && at.Source == v.Device.Path { // the state was lost, but the mount still exists
		return nil
	}
	if err := s.mounts.Drop(st.target); err != nil {
		return err
	}
	return s.mountGrown(ctx, v, st.cap.flags, info.Size)
}

// markRawDevice records that an image is published as a raw device. From then on, the image may contain user data, so an unfinished mkfs
// must not be repeated.
func (s *Server) markRawDevice(ctx context.Context, images ceph.Images, st *staging) error {
	if st.cap.readOnly() {
		return nil
	}
	meta, err := images.Metadata(ctx, st.context.Image)
	if err != nil || stateOf(meta, st.context.Image) != stateStarted {
		return err
	}
	return images.SetMetadata(ctx, st.context.Image, map[string]string{metaState: stateNone})
}

// mountImage mounts the device on the staging path.
func (s *Server) mountImage(v *staged, flags []string) error {
	options := slices.Clone(flags)
	if !v.Device.DiscardFrees() { // the StorageClass may request discards, but on this device they would allocate space
		options = append(options, "nodiscard")
	}
	if v.FS == "xfs" {
		// A clone or a restored snapshot has its source's UUID, and may be on the same node.
		options = append([]string{"nouuid"}, options...)
	}
	err := s.mounts.Mount(v.Device.Path, v.Staging, v.FS, options, v.ReadOnly)
	if v.ReadOnly && errors.Is(err, unix.EROFS) {
		// The log needs replay and the device cannot be written.
		if !v.withoutLog {
			return fmt.Errorf("mount %s: %w", v.Device.Path, errNeedsReplay)
		}
		skip := map[string]string{"ext4": "noload", "xfs": "norecovery"}[v.FS]
		err = s.mounts.Mount(v.Device.Path, v.Staging, v.FS, append(options, skip), true)
	}
	return mountError(v.FS, v.Device.Path, err)
}

// AwaitFree waits until no other client uses an image. If a client still uses it after the timeout, AwaitFree returns fault.Precondition.
// The wait is shorter if that client is on another machine. On success it returns the remaining watchers, which are harmless.
func (s *Server) AwaitFree(
	ctx context.Context, images ceph.Images, image string, timeout time.Duration,
) (watchers []ceph.Watcher, err error) {
	return awaitFree(ctx, images, image, timeout, min(timeout, otherWatcherGrace))
}

// awaitFree is AwaitFree with separate timeouts for clients at this machine's addresses and for the others.
func awaitFree(
	ctx context.Context, images ceph.Images, image string, timeout, otherTimeout time.Duration,
) (watchers []ceph.Watcher, err error) {
	own := ownAddresses()
	start := time.Now()
	err = wait.Until(ctx, 500*time.Millisecond, func() (bool, error) {
		all, users, err := usersOf(ctx, images, image)
		watchers = all
		if err != nil || len(users) == 0 {
			return err == nil, err
		}
		grace := timeout
		var addresses []string
		for _, w := range users {
			addresses = append(addresses, w.Address)
			if !own[hostOf(w.Address)] {
				grace = otherTimeout
			}
		}
		if deadline, ok := ctx.Deadline(); ok {
			grace = min(grace, deadline.Sub(start)-2*time.Second)
		}
		if time.Since(start) < grace {
			return false, nil
		}
		return false, fault.New(fault.Precondition,
			"image %s is in use by %s, and its access mode allows only one node: unmount it there, or stop its pod. If that node is "+
				"definitely down and this error lasts for minutes, fence it with `ceph osd blocklist add ADDRESS`",
			image, strings.Join(addresses, ", "))
	})
	return watchers, err
}

// usersOf lists an image's watchers, and the subset that counts as users. A controller that flattens or sparsifies the image does not count
// as a user. It identifies itself in the image's metadata before opening the image. However, if that controller has the image open twice,
// it counts as a user, because it may also be importing data.
func usersOf(ctx context.Context, images ceph.Images, image string) (watchers, users []ceph.Watcher, err error) {
	watchers, err = images.Watchers(ctx, image)
	if err != nil || len(watchers) == 0 {
		return nil, nil, err
	}
	meta, err := images.Metadata(ctx, image)
	if err != nil {
		return nil, nil, err
	}
	users = slices.DeleteFunc(slices.Clone(watchers), func(w ceph.Watcher) bool {
		client, err := ceph.ParseClient(w.Address)
		return err == nil && meta[volumeid.WorkedOn] == volumeid.Worker(image, string(client))
	})
	if len(watchers)-len(users) > 1 {
		users = watchers
	}
	return watchers, users, nil
}

// hostOf returns the IP address of "10.0.0.1:0/123" or "v1:10.0.0.1:0/123".
func hostOf(address string) string {
	address, _, _ = strings.Cut(address, "/")
	address = strings.TrimPrefix(strings.TrimPrefix(address, "v1:"), "v2:")
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

// ownAddresses returns the IP addresses of this machine.
func ownAddresses() map[string]bool {
	own := map[string]bool{}
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok {
			own[n.IP.String()] = true
		}
	}
	return own
}
