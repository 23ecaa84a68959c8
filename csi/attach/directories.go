package attach

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// Directories mounts CephFS directories.
type Directories struct {
	keeper *attachd.Client
	runner command.Runner
	log    *slog.Logger
	mounts sync.WaitGroup
}

// NewDirectories returns the attacher of CephFS directories.
func NewDirectories(cfg Config) *Directories {
	return &Directories{keeper: attachd.NewClient(cfg.Socket), runner: cfg.Runner, log: cfg.Log}
}

// Close waits for mount calls that are still running after their callers gave up.
func (d *Directories) Close() { d.mounts.Wait() }

// Mount mounts the directory on target, which must exist and not be a mount point. To find an existing mount, use Adopt.
func (d *Directories) Mount(ctx context.Context, dir Directory, target string) (Mount, error) {
	mounter, reason, err := d.choose(ctx, dir)
	if err != nil {
		return Mount{}, err
	}
	d.log.Debug("mounter chosen", logging.KeyVolume, dir.Volume, "mounter", mounter, "reason", reason)
	m := Mount{Mounter: mounter, Volume: dir.Volume, Target: target}
	if mounter == KernelFS {
		err = d.mountKernel(ctx, dir, target)
	} else {
		m.Current, err = d.mountUser(ctx, dir, target)
	}
	if err != nil {
		return Mount{}, fmt.Errorf("mount %s with mounter %s: %w", dir.Path, mounter, err)
	}
	return m, nil
}

// choose selects the mounter. It prefers the kernel's CephFS client to ceph-fuse.
func (d *Directories) choose(ctx context.Context, dir Directory) (mounter, reason string, err error) {
	switch dir.Mounter {
	case UserFS:
		return UserFS, "explicitly requested", nil
	case KernelFS:
		if !d.kernelCeph(ctx) {
			return "", "", fault.New(fault.Unsupported,
				"cannot use mounter kernel: the kernel of this node has no ceph module (modprobe ceph); mounters auto and fuse do not need it")
		}
		return KernelFS, "explicitly requested", nil
	case "", Auto:
	default:
		return "", "", fault.New(fault.Invalid, "mounter %q is not one of auto, kernel, fuse", dir.Mounter)
	}
	if !d.kernelCeph(ctx) {
		return UserFS, "the kernel has no ceph module", nil
	}
	if why := (kernelRelease{}).whyCannotConnect(dir.Endpoint.Monitors); why != "" {
		return UserFS, why, nil
	}
	return KernelFS, "the kernel supports CephFS", nil
}

func (d *Directories) kernelCeph(ctx context.Context) bool {
	if knowsFilesystem("ceph") {
		return true
	}
	if _, err := d.runner.Run(ctx, command.Cmd{Name: "modprobe", Args: []string{"ceph"}}); err != nil {
		return false
	}
	return knowsFilesystem("ceph")
}

func knowsFilesystem(name string) bool {
	data, _ := os.ReadFile("/proc/filesystems")
	for line := range strings.SplitSeq(string(data), "\n") {
		if fields := strings.Fields(line); len(fields) > 0 && fields[len(fields)-1] == name {
			return true
		}
	}
	return false
}

// Describe returns how this node mounts CephFS, for logs.
func (d *Directories) Describe(ctx context.Context) string {
	if d.kernelCeph(ctx) {
		return "kernel"
	}
	a, err := d.keeper.Ability(ctx)
	switch {
	case err != nil:
		return "none: the kernel has no ceph module; " + err.Error()
	case !a.CephFS:
		return "none: the kernel has no ceph module; " + a.Reason
	}
	return "fuse (the kernel has no ceph module)"
}

// mountKernel calls mount(2), so that the key is in the call's data and not in any process's arguments.
// https://docs.kernel.org/filesystems/ceph.html
func (d *Directories) mountKernel(ctx context.Context, dir Directory, target string) error {
	options := splitQuoted(dir.KernelOptions)
	for _, o := range dir.Options {
		options = append(options, splitQuoted(o)...)
	}
	// Each mount needs its own client, so that it can be fenced separately. With "recover_session=clean" a fenced client would reconnect
	// under a new address.
	for _, key := range []string{
		"name", "secret", "secretfile", "mds_namespace", "fs", "fsid", "mon_addr", "share", "noshare", "recover_session",
	} {
		if hasOption(options, key) {
			return fault.New(fault.Invalid, "kernelMountOptions: option %q is not allowed, because Holdfast sets it", key)
		}
	}
	addrs, options, err := kernelMonitors(dir.Endpoint.Monitors, withReadAffinity(options, dir.Location))
	if err != nil {
		return err
	}
	if addrs, err = resolve(ctx, addrs); err != nil {
		return err
	}
	flags, rest := MountOptions(options)
	if dir.ReadOnly {
		flags |= unix.MS_RDONLY
	}
	for _, word := range []string{dir.Credentials.User, dir.Credentials.Key.Reveal(), dir.Filesystem} {
		if strings.ContainsAny(word, ",\n") {
			return fault.New(fault.Invalid, "the kernel does not accept commas in the name of a user or a file system")
		}
	}
	data := "name=" + dir.Credentials.User + ",secret=" + dir.Credentials.Key.Reveal() + ",noshare"
	if dir.Filesystem != "" {
		data += ",mds_namespace=" + dir.Filesystem
	}
	if rest != "" {
		data += "," + rest
	}
	if !hasOption(options, "mount_timeout") {
		data += fmt.Sprintf(",mount_timeout=%d", krbdMountTimeout)
	}
	mounted, inside := source(dir.Path)
	devices := strings.Join(addrs, ",") + ":" + mounted
	if inside != "/" {
		return explainKey(d.mountKernelSubpath(ctx, devices, inside, target, flags, data), dir.Credentials)
	}
	return explainKey(d.mount(ctx, devices, target, flags, data), dir.Credentials)
}

// mount calls mount(2), which blocks while the cluster does not respond. If ctx is done first, the call continues in the background, and a
// mount that succeeds late is unmounted again.
func (d *Directories) mount(ctx context.Context, source, target string, flags uintptr, data string) error {
	done := make(chan error)
	d.mounts.Go(func() {
		err := unix.Mount(source, target, "ceph", flags, data)
		select {
		case done <- err:
		case <-ctx.Done():
			if err == nil {
				_ = unix.Unmount(target, unix.MNT_DETACH) // the caller has given up
			}
		}
	})
	select {
	case err := <-done:
		return kernelMountError(err)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func kernelMountError(err error) error {
	var errno unix.Errno
	if err == nil || !errors.As(err, &errno) {
		return err
	}
	switch errno {
	case unix.ENOENT:
		return fault.New(fault.NotFound, "no such directory or file system in the cluster: %w", errno)
	case unix.EPERM, unix.EACCES:
		return fault.New(fault.Denied, "the cluster rejected the user or its key, or the user is not allowed to mount this directory: %w", errno)
	case unix.EINVAL:
		return fault.New(fault.Invalid, "the kernel rejected the mount options; see dmesg: %w", errno)
	}
	return fault.New(fault.Unavailable, "the cluster does not respond, or has no active MDS: %w", errno)
}

// mountUser asks the attach daemon to mount the volume with ceph-fuse inside the daemon's own directory, and then moves that mount to
// target. This way, the daemon needs no access to other directories.
func (d *Directories) mountUser(ctx context.Context, dir Directory, target string) (isCurrent bool, err error) {
	mounted, inside := source(dir.Path)
	options, wantsCache := fuseOptions(append([]string{dir.FuseOptions}, dir.Options...))
	spec := attachd.Spec{
		ID: ID(dir.Volume), Kind: attachd.KindCephFS, Volume: dir.Volume, FSID: dir.FSID, Monitors: dir.Endpoint.Monitors,
		User: dir.Credentials.User, Key: dir.Credentials.Key.Reveal(), ReadOnly: dir.ReadOnly,
		Filesystem: dir.Filesystem, Directory: mounted, Options: options, PageCache: wantsCache || !dir.Shared,
	}
	if err := d.fence(ctx, dir, spec.ID); err != nil {
		return false, err
	}
	status, err := d.keeper.Start(ctx, spec)
	if errors.Is(err, fault.Exists) {
		if err = d.keeper.Stop(ctx, spec.ID); err == nil {
			status, err = d.keeper.Start(ctx, spec)
		}
	}
	if err != nil {
		return false, err
	}
	if err := bindSubpath(status.Path, inside, target); err != nil {
		return false, errors.Join(err, d.keeper.Stop(context.WithoutCancel(ctx), spec.ID))
	}
	// Leave target as the only mount. kubelet treats a second mount of the same directory as another user of the volume, and then never
	// unstages the volume (GetDeviceMountRefs).
	if err := unix.Unmount(status.Path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
		return false, errors.Join(fmt.Errorf("hand over %s: %w", status.Path, err), unix.Unmount(target, unix.MNT_DETACH),
			d.keeper.Stop(context.WithoutCancel(ctx), spec.ID))
	}
	return status.Current, nil
}

// fence blocklists a client whose process died. Otherwise the MDS keeps the client's capabilities until its session is stale (60 s), which
// blocks other clients.
func (d *Directories) fence(ctx context.Context, dir Directory, id string) error {
	status, err := d.keeper.Describe(ctx, id)
	if errors.Is(err, fault.NotFound) || err == nil && (status.Alive || status.Client == "") || dir.Cluster == nil {
		return nil
	}
	if err != nil {
		return err
	}
	command := map[string]any{"prefix": "osd blocklist", "blocklistop": "add", "addr": status.Client} // for an hour, Ceph's default
	if _, err := dir.Cluster.Mon(ctx, command, nil); err != nil {
		d.log.Warn("cannot blocklist a dead CephFS client; other clients may have to wait a minute for its session to expire",
			logging.KeyVolume, dir.Volume, "client", status.Client,
			logging.KeyError, err)
		return nil
	}
	d.log.Info("dead client fenced", logging.KeyVolume, dir.Volume, "client", status.Client)
	return nil
}

// fuseOptions joins options, except those that only mount(8) understands. It also reports whether they include PageCacheOption.
func fuseOptions(options []string) (joined string, wantsCache bool) {
	var out []string
	for _, o := range options {
		for _, one := range splitQuoted(o) {
			switch one = strings.TrimSpace(one); one {
			case "", "_netdev", "defaults", "auto", "noauto", "nofail":
			case PageCacheOption:
				wantsCache = true
			default:
				out = append(out, one)
			}
		}
	}
	return strings.Join(out, ","), wantsCache
}

// Check returns an error if the helper process that serves a mount does not work.
func (d *Directories) Check(ctx context.Context, m Mount) error {
	if m.Mounter == KernelFS {
		return nil
	}
	status, err := d.keeper.Describe(ctx, ID(m.Volume))
	switch {
	case errors.Is(err, fault.NotFound):
		return Lost("the attach daemon (holdfastd attach) has no record of the volume")
	case err != nil:
		return err
	case !status.Alive:
		return Lost("%s", status.Message)
	}
	return nil
}
