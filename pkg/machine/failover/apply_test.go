package failover

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

func TestMountPointOfPeer(t *testing.T) {
	root := pathid.Resolve(t.TempDir())
	mnt := filepath.Join(root, "mnt")
	if err := errors.Join(os.MkdirAll(mnt+"/usb/backups", 0o700), os.Symlink(root, mnt+"/link")); err != nil {
		t.Fatal(err)
	}
	for path, isAllowed := range map[string]bool{
		"/data": true, "/새 폴더/b": true, "/usb2": true,
		"": false, "2/data": false, "/../etc": false, "/data/": false, "/link": false, "/link/etc": false, "/a\x1b[2J": false,
		"/usb": false, "/usb/backups": false, "/usb/backups/keys": false,
	} {
		err := checkMountPoint(mnt+path, []string{mnt}, []string{mnt + "/usb/backups"})
		if (err == nil) != isAllowed || err != nil && !errors.Is(err, fault.Denied) {
			t.Errorf("%q: %v", path, err)
		}
	}
}

func TestFormerSettingsReturn(t *testing.T) {
	nfs := &share.NFSAccess{Allow: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}
	database := mirrorapi.Mount{Machine: "m1", Path: "/var/lib/postgresql"}
	a := mirror.Application{Former: mirrorapi.Settings{Mounts: []mirrorapi.Mount{database}, Share: &share.Description{Name: "a", NFS: nfs}}}
	if d, _ := selectShare(a); d == nil || d.NFS != nfs {
		t.Errorf("an export that the peer has never had: %+v", d)
	}
	a.Share = &share.Description{Name: "a", SMB: &share.SMBAccess{}, NFS: &share.NFSAccess{}}
	if d, conflicts := selectShare(a); d.NFS != nfs || d.SMB == nil || conflicts != nil {
		t.Errorf("beside the peer's export: %+v, %q", d, conflicts)
	}
	a.Mounts = []mirrorapi.Mount{{Machine: "peer", Path: database.Path, AllowSetuid: true}}
	got := Site{Machine: "m1"}.selectMounts(a, func(m mirrorapi.Mount, err error) { t.Error(m, err) })
	if !slices.Equal(got, a.Former.Mounts) {
		t.Errorf("mounts: %+v", got)
	}
}
