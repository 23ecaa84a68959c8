package shareserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// flushTimeout is how long ceph-fuse may take to close its session.
const flushTimeout = 5 * time.Second

// mount is a share's volume. Samba serves it, and it shows the free space and whether CephFS responds.
//
// It always uses ceph-fuse. Unlike the kernel's client, that can be killed while the cluster is unreachable, and always reveals the address
// by which it is fenced.
type mount struct {
	program
	share  share.Share
	client cephClient

	probing  chan measurement // nil unless a measurement is in progress
	space    csiclient.Space
	unlinked error // see measurement
}

type measurement struct {
	space    csiclient.Space
	err      error
	unlinked error // why Previous Versions are missing
}

func newMount(s share.Share, user string, log *slog.Logger) *mount {
	return &mount{program: program{log: log.With(obs.KeyName, s.Name)}, client: cephClient{user: user}}
}

func mountPoint(id share.ID) string { return fmt.Sprintf("%s/%d", publicDir, id) }

func (m *mount) start() {
	if !m.isDue() || m.fail(os.MkdirAll(mountPoint(m.share.ID), 0)) { // no user can enter the empty mount point
		return
	}
	m.launch(command.Cmd{Name: "ceph-fuse", Args: []string{
		"-f", "-c", cephConf, "--id", cephID(m.client.user), "--client_mountpoint=" + m.share.Volume.Path,
		"--client_fs=" + m.share.Volume.Filesystem, mountPoint(m.share.ID),
	}})
}

func (m *mount) stop(grace time.Duration) {
	// A killed ceph-fuse cannot exit while it invalidates an entry whose user waits for its response. MNT_FORCE fails that request.
	dir := mountPoint(m.share.ID)
	abort := time.AfterFunc(grace+time.Second, func() { _ = unix.Unmount(dir, unix.MNT_FORCE|unix.UMOUNT_NOFOLLOW) })
	m.terminate(grace)
	abort.Stop()
	_ = unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // ceph-fuse may have done that
	if m.probing != nil {
		<-m.probing // it fails now
	}
	m.client.forget()
	m.probing, m.responded = nil, time.Time{}
}

// check stops a mount that cannot work again.
func (m *mount) check(ctx context.Context) {
	if m.process != nil && (m.fail(m.checkExit()) || m.fail(m.client.check(ctx)) || m.fail(m.measure())) {
		m.stop(0)
	}
}

// measure reads the free space and the snapshots in the background, because that blocks while CephFS does.
func (m *mount) measure() error {
	if m.probing == nil {
		if time.Since(m.responded) < probeInterval {
			return nil
		}
		m.probing = make(chan measurement, 1)
		go func(result chan<- measurement, s share.Share) {
			got := measureMount(mountPoint(s.ID))
			if got.err == nil && s.SMB != nil {
				got.unlinked = linkVersions(mountPoint(s.ID)+"/.snap", versionsDir(s.ID), snapshotTime)
			}
			result <- got
		}(m.probing, m.share)
	}
	select {
	case got := <-m.probing:
		if m.probing = nil; got.err == nil {
			m.space, m.unlinked, m.responded, m.failure = got.space, got.unlinked, time.Now(), nil
		} else if !errors.Is(got.err, errNotMounted) || !m.responded.IsZero() {
			return fmt.Errorf("check the volume: %w", got.err)
		}
	case <-time.After(time.Second / 4):
	}
	return nil
}

var errNotMounted = errors.New("it is not mounted")

func measureMount(dir string) measurement {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil || fs.Type != unix.FUSE_SUPER_MAGIC {
		return measurement{err: cmp.Or(err, errNotMounted)}
	}
	_, err := unix.Getxattr(dir, "ceph.dir.rbytes", make([]byte, 32)) // the client always queries the MDS for this one
	block := storage.Bytes(fs.Frsize)
	return measurement{space: csiclient.Space{Total: storage.Bytes(fs.Blocks) * block, Free: storage.Bytes(fs.Bavail) * block}, err: err}
}

// reasonStalled is the reason of a mount that works again when CephFS does. Its clients keep their files open meanwhile.
const reasonStalled = "CephFS does not respond"

func (m *mount) status(recorded []ceph.ClientAddress) share.Status {
	switch {
	case m.responded.IsZero() || !slices.Contains(recorded, m.client.address):
		return m.pending("the volume is being mounted")
	case m.probing != nil && time.Since(m.responded) > 2*probeInterval:
		return share.Status{State: share.Unavailable, Reason: reasonStalled}
	}
	return available()
}
