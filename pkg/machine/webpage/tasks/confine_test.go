package tasks

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func TestMountPointsStayInTheirDirectory(t *testing.T) {
	m, root := Machine{Dir: t.TempDir()}, filepath.Join(t.TempDir(), "volumes")
	if point, err := m.mountPoint(root, "사진 1"); err != nil || point != root+"/사진 1" {
		t.Fatalf("got %q, %v", point, err)
	}
	os.Symlink(t.TempDir(), root+"/link")
	os.Symlink(root, root+"-link")
	open := t.TempDir()
	os.Chmod(open, 0o777)
	for _, name := range []string{"", ".", "..", "../x", "a/b", "a/../b"} {
		if point, err := m.mountPoint(root, name); err != nil || filepath.Dir(point) != root {
			t.Errorf("%q is mounted at %q: %v", name, point, err)
		}
	}
	for _, c := range [][2]string{{root, "link"}, {root + "-link", "a"}, {open, "a"}} {
		if point, err := m.mountPoint(c[0], c[1]); err == nil {
			t.Errorf("%q was accepted as %s", c, point)
		}
	}
	if point := PageMount(csiclient.Volume{Mounts: []string{"/srv/a", "/mnt/volumes", "/mnt/volumes/a/b"}}); point != "" {
		t.Errorf("the page may unmount %s", point)
	}
}

func TestBackupTargetsStayBelowTheirRoots(t *testing.T) {
	m, root := Machine{Dir: t.TempDir()}, pathid.Resolve(t.TempDir())
	os.Symlink(t.TempDir(), root+"/out")
	os.Symlink(t.TempDir()+"/missing", root+"/dangling")
	os.Mkdir(root+"/open", 0o700)
	os.Chmod(root+"/open", 0o777|os.ModeSticky)
	os.Symlink("usb", root+"/alias")
	if dir, err := m.targetDirectory(root+"/alias/backups", root); err != nil || dir != root+"/usb/backups" {
		t.Errorf("got %q, %v", dir, err)
	}
	for _, dir := range []string{
		"", "usb", root + "/open/new", root, root + "2/a", root + "/../a", root + "/out/a", root + "/dangling", "/mnt/volumes/a/b",
	} {
		if got, err := m.targetDirectory(dir, root, "/mnt"); !errors.Is(err, fault.Denied) {
			t.Errorf("%q: got %q, %v", dir, got, err)
		}
	}
}

func TestABackupTargetRunsNoProgramAndUsesNoKeyOfTheMachine(t *testing.T) {
	for _, s := range []model.Server{
		{Kind: "sftp", Address: "host:dir"}, {Kind: "rclone", Address: "a:"}, {Kind: "/srv", Address: "a"}, {Address: "/mnt/a"},
		{Kind: "directory", Address: "sftp:host:/mnt/a"}, {Kind: "s3", Address: "https://s3.example.org/without-keys"},
	} {
		if r, err := (Machine{}).targetRequest(action{Server: s}); err == nil {
			t.Errorf("%s was accepted", r.Location)
		}
	}
	r, err := Machine{}.targetRequest(action{Server: model.Server{Kind: "rest", Address: "https://example.org/a", Login: "u", Key: "p"}})
	if err != nil || r.Location != "rest:https://example.org/a" || !r.Untrusted ||
		fmt.Sprint(r.Access.Env) != "[RESTIC_REST_USERNAME=u RESTIC_REST_PASSWORD=p]" {
		t.Errorf("got %+v, %v", r, err)
	}
}
