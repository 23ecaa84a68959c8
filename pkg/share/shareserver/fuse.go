package shareserver

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// flushTimeout is how long ceph-fuse may take to close its session.
const flushTimeout = 5 * time.Second

// fuse runs ceph-fuse. Unlike the kernel's client, that can be killed while the cluster is unreachable, and always reveals the address by
// which it is fenced.
type fuse struct {
	program
	dir    string
	client cephClient
}

func (f *fuse) start(user, filesystem, path string, options ...string) {
	if !f.isDue() || f.fail(os.MkdirAll(f.dir, 0)) { // no user can enter the empty mount point
		return
	}
	f.launch(command.Cmd{Name: "ceph-fuse", Args: append([]string{
		"-f", "-c", cephConf, "--id", cephID(user), "--admin_socket=" + f.client.socket("$cctid"), "--client_mountpoint=" + path,
		"--client_fs=" + filesystem, "--client_acl_type=posix_acl", f.dir,
	}, options...)})
}

func (f *fuse) stop(grace time.Duration) {
	// A killed ceph-fuse cannot exit while it invalidates an entry whose user waits for its response. MNT_FORCE fails that request.
	abort := time.AfterFunc(grace+time.Second, func() { _ = unix.Unmount(f.dir, unix.MNT_FORCE|unix.UMOUNT_NOFOLLOW) })
	f.terminate(grace)
	abort.Stop()
	_ = unix.Unmount(f.dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // ceph-fuse may have done that
	f.client.forget()
}
