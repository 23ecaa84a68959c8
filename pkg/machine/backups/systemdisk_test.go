package backups

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestTargetDiskNotMounted(t *testing.T) {
	dir := t.TempDir()
	s, mnt, link := New(Config{DataDir: dir}), filepath.Join(dir, "mnt"), filepath.Join(dir, "link")
	if err := errors.Join(os.MkdirAll(mnt+"/usb", 0o700), os.Symlink(mnt+"/usb", link)); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		request backupapi.AddRequest
		refused bool
	}{
		"an empty mount point": {backupapi.AddRequest{Location: mnt + "/usb/holdfast"}, true},
		"no mount point":       {backupapi.AddRequest{Location: mnt + "/nas/backups/holdfast"}, true},
		"through a link":       {backupapi.AddRequest{Location: link + "/holdfast"}, true},
		"from the web page":    {backupapi.AddRequest{Location: mnt + "/usb/holdfast", Untrusted: true}, true},
		"it is meant":          {backupapi.AddRequest{Location: mnt + "/usb/holdfast", SystemDisk: true}, false},
		"another directory":    {backupapi.AddRequest{Location: mnt + "2/holdfast"}, false},
		"another file system":  {backupapi.AddRequest{Location: "/proc/holdfast"}, false},
		"a server":             {backupapi.AddRequest{Location: "sftp:nas:" + mnt}, false},
	} {
		err := s.checkMounted(c.request, []string{mnt, "/proc"})
		if errors.Is(err, fault.Precondition) != c.refused ||
			(len(fault.StepsOf(err)) == 1) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
