package failover

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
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
