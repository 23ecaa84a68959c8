package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/usb"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// This file has the limits that keep the page from becoming root. An attacker in the page's process can run programs as an ordinary user,
// can write to every share, and can forge backups.

// mountPoint returns a volume's place below a root directory in which only root can create links.
func (m Machine) mountPoint(root, volume string) (string, error) {
	point := filepath.Join(root, directoryName(volume))
	var stat unix.Stat_t
	onVolume, err := datadir.IsOnVolume(m.Dir, root)
	if err == nil && !onVolume {
		if os.MkdirAll(filepath.Dir(root), 0o755) == nil && os.Mkdir(root, 0o755) == nil {
			err = os.Chmod(root, 0o755) // regardless of the umask
		}
		err = cmp.Or(err, unix.Lstat(root, &stat))
	}
	_, notLink := os.Readlink(point)
	switch {
	case err != nil:
		return "", fmt.Errorf("prepare %s: %w", root, err)
	case onVolume || int(stat.Uid) != os.Geteuid() || stat.Mode&0o022 != 0 || notLink == nil: // a link has the mode 0777
		return "", fault.New(fault.Denied, "the web page mounts volumes only if %s is not on a volume, has no symbolic links, and only root "+
			"can write to it", root)
	}
	return point, nil
}

// directoryName escapes a name that would be a path.
func directoryName(volume string) string {
	if strings.Trim(volume, ".") == "" {
		return "_" + volume
	}
	return strings.ReplaceAll(volume, "/", "%2F")
}

// PageMount returns the mount point of a volume that the page may unmount, or "".
func PageMount(v csiclient.Volume) string {
	if v.Unmounting {
		return filepath.Join(model.MountRoot, directoryName(v.Name))
	}
	for _, point := range slices.Concat(v.Mounts, v.Missing) {
		if filepath.Dir(point) == model.MountRoot {
			return point
		}
	}
	return ""
}

// requireFilesystem refuses a raw block volume. Its content may be forged, and the kernel trusts the file systems that it mounts.
func (m Machine) requireFilesystem(ctx context.Context, o volumeops.Volumes, v csiclient.Volume) error {
	r, err := volumeops.RecordOf(ctx, o.Client, "volume", v.Driver, v.ID)
	if err == nil && (r.Block || r.ID == "" || backups.IsTemporary(v)) {
		return fault.New(fault.Denied, "volume %s is a raw block volume, a temporary one or one of ceph-csi, so the web page cannot mount it",
			v.Name)
	}
	return cmp.Or(err, m.Backups.CheckRestored(ctx, backupapi.MarkOf(v.Name, v.Driver, v.Context)))
}

// targetDirectory resolves the links in a backup target's path. On a volume, the users of a share could add links later.
func (m Machine) targetDirectory(dir string, roots ...string) (string, error) {
	resolved := pathid.Resolve(dir)
	isBelow := func(root string) bool { return strings.HasPrefix(resolved, pathid.Resolve(root)+"/") }
	if !filepath.IsAbs(dir) || !slices.ContainsFunc(roots, isBelow) {
		return "", fault.New(fault.Denied, "the web page can only use directories below %s, such as /mnt/usb/holdfast",
			strings.Join(roots, " and "))
	}
	if pathid.Within(resolved, usb.Root) {
		return "", fault.New(fault.Denied, "Holdfast mounts USB disks below %s itself: choose the disk from the list", usb.Root)
	}
	onVolume, err := datadir.IsOnVolume(m.Dir, resolved)
	if onVolume || pathid.Within(resolved, model.MountRoot) {
		return "", fault.New(fault.Denied, "%s is a place of the cluster's own volumes: choose a directory on another disk", dir)
	}
	return resolved, cmp.Or(err, m.requireClosed(resolved))
}

// requireClosed refuses a directory in whose path the page's user could create a link.
func (m Machine) requireClosed(dir string) error {
	for hasChild := false; dir != "/"; dir = filepath.Dir(dir) {
		var stat unix.Stat_t
		if err := unix.Lstat(dir, &stat); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return fmt.Errorf("inspect %s: %w", dir, err)
		}
		isOpen := stat.Mode&0o002 != 0 || stat.Gid == model.PageUser && stat.Mode&0o020 != 0
		if stat.Uid == model.PageUser || isOpen && (!hasChild || stat.Mode&unix.S_ISVTX == 0) {
			return fault.New(fault.Denied, "users without privileges can write to %s, so the web page cannot use it: check that the disk is "+
				"mounted, and its permissions, or use `%s backup target add`", dir, m.command())
		}
		hasChild = true
	}
	return nil
}

// targetRequest sets no option of restic, and only fixed variables. SFTP is missing, because it would run ssh with root's keys.
func (m Machine) targetRequest(a action) (r backupapi.AddRequest, err error) {
	s, address := a.Server, string(a.Server.Address)
	r = backupapi.AddRequest{Name: a.Name, Location: s.Kind + ":" + strings.TrimPrefix(address, s.Kind+":"), Untrusted: true}
	r.Access.Password = strings.TrimSpace(string(a.Password))
	switch {
	case s.Kind == "directory":
		r.Location, err = m.targetDirectory(address, "/mnt", "/media")
	case s.Kind == "usb":
		r.Location, err = usb.Location(address)
	case s.Kind != "s3" && s.Kind != "rest":
		err = fault.New(fault.Denied, "the web page can only add a USB disk, a directory, an S3 bucket or a REST server")
	case s.Kind == "rest" && s.Login == "" && s.Key == "":
	case s.Login == "" || s.Key == "": // for S3, restic would use the machine's own credentials
		err = fault.New(fault.Invalid, "enter both parts of the server's login")
	case s.Kind == "rest":
		r.Access.Env = []string{backupapi.RESTUser + "=" + s.Login, backupapi.RESTPassword + "=" + string(s.Key)}
	default:
		r.Access.Env = []string{"AWS_ACCESS_KEY_ID=" + s.Login, "AWS_SECRET_ACCESS_KEY=" + string(s.Key), "AWS_DEFAULT_REGION=" + s.Region}
	}
	return r, err
}

// checkNFSWrites refuses a volume that may be mounted without nosuid. An NFS client chooses its own UID, so it could create a program that
// runs as an administrator.
func (m Machine) checkNFSWrites(ctx context.Context, o volumeops.Volumes, volume string) error {
	return m.requireConfined(ctx, o, volume, "allow NFS clients to write to it: share it read-only or over SMB, or use `"+m.command()+
		" share add`")
}

// requireConfined refuses a volume that has other mounts than the page's. The text names the refused action, and the alternative.
func (m Machine) requireConfined(ctx context.Context, o volumeops.Volumes, volume, refused string) error {
	v, err := o.Client.Find(ctx, volume, storage.CephFS)
	if errors.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	others, err := o.Client.OtherNodes(ctx, v)
	if slices.ContainsFunc(others, func(node string) bool { return node != share.Node }) ||
		len(v.Mounts)+len(v.Missing) > 0 && !o.Client.IsConfined(v) {
		return fault.New(fault.Denied, "volume %s was mounted by a command or on another machine, so the web page cannot %s", v.Name, refused)
	}
	return err
}
