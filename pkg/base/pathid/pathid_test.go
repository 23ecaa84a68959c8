package pathid

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/sys/mountinfo"
)

// tree creates disk/real/sub, and links to it.
func tree(t *testing.T) (root string) {
	t.Helper()
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.MkdirAll(root+"/disk/real/sub", 0o755), os.Symlink(root+"/disk/real", root+"/link"),
		os.Symlink("link/../real/sub", root+"/chain"), os.Symlink("disk/absent", root+"/dangling"),
		os.Symlink("loop", root+"/loop")); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestResolveFollowsLinksAsTheKernelDoes(t *testing.T) {
	root := tree(t)
	t.Chdir(root + "/link")
	for path, want := range map[string]string{
		root + "/link":             "/disk/real",
		root + "/link/":            "/disk/real",
		root + "/link/new/file":    "/disk/real/new/file",
		root + "/chain":            "/disk/real/sub",
		root + "/link/../other":    "/disk/other",
		root + "/dangling/below":   "/disk/absent/below",
		root + "/loop":             "/loop",
		root + "/disk/real/..name": "/disk/real/..name",
		"sub":                      "/disk/real/sub",
		"..":                       "/disk",
		"../real":                  "/disk/real",
	} {
		if got := Resolve(path); got != root+want {
			t.Errorf("%s: got %s, want %s", path, got, root+want)
		}
	}
}

func TestAbsKeepsLinksUnlessThePathLeavesThemUpwards(t *testing.T) {
	root := tree(t)
	t.Chdir(root + "/link")
	for path, want := range map[string]string{"sub": "/link/sub", "../c": "/disk/c", "../../link/sub": "/link/sub", root + "/link/": "/link"} {
		if got, err := Abs(path); err != nil || got != root+want {
			t.Errorf("%s: got %s, %v, want %s", path, got, err, root+want)
		}
	}
}

func TestSameAndWithinFollowLinks(t *testing.T) {
	root := tree(t)
	for _, test := range []struct {
		path, dir    string
		same, within bool
	}{
		{"/link", "/disk/real", true, true},
		{"/disk/real", "/link", true, true},
		{"/chain/new", "/link", false, true},
		{"/disk/really", "/link", false, false},
		{"/link", "/chain", false, false},
	} {
		same, within := Same(root+test.path, root+test.dir), Within(root+test.path, root+test.dir)
		if same != test.same || within != test.within {
			t.Errorf("%+v: same %t, within %t", test, same, within)
		}
	}
}

// The file system 8:16 is mounted at /hf-big. Its directory /hf is also bound to /hf-bound, and its keys to /hf-keys. Two more mounts of
// it are hidden: one by a mount on the same path, and one by a later mount on a parent directory.
const table = `1 1 8:1 / / rw - ext4 /dev/sda1 rw
2 1 8:16 / /hf-big rw - ext4 /dev/sdb rw
3 1 8:16 /hf /hf-bound rw - ext4 /dev/sdb rw
4 1 8:16 /hf/keys /hf-keys rw - ext4 /dev/sdb rw
5 1 8:16 / /hf-covered rw - ext4 /dev/sdb rw
6 5 0:30 / /hf-covered rw - tmpfs none rw
7 1 8:16 /hf /hf-outer/inner rw - ext4 /dev/sdb rw
8 1 0:31 / /hf-outer rw - tmpfs none rw
9 3 7:0 / /hf-bound/mounts/1/stage rw - ext4 /dev/loop0 rw
10 1 8:16 /hf2 /hf-other rw - ext4 /dev/sdb rw
`

func TestAPlaceHasTheNamesOfItsBindMounts(t *testing.T) {
	mounts, err := mountinfo.GetMountsFromReader(strings.NewReader(table), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"/hf-big/hf", "/hf-bound"} {
		place := FindIn(mounts, name)
		for path, want := range map[string][3]bool{ // Is, Contains, IsAncestorOf
			"/hf-big/hf":               {true, true, false},
			"/hf-bound":                {true, true, false},
			"/hf-bound/mounts/1/stage": {false, true, true},
			"/hf-keys/file":            {false, true, false},
			"/hf-big":                  {},
			"/hf-other":                {},
			"/hf-covered/hf":           {},
			"/hf-outer/inner":          {},
		} {
			if got := [3]bool{place.Is(path), place.Contains(path), place.IsAncestorOf(path)}; got != want {
				t.Errorf("%s and %s: got %v, want %v", name, path, got, want)
			}
		}
	}
	for path, id := range map[string]int{"/hf-x": 1, "/hf-covered/a": 6, "/hf-outer/inner/a": 8, "/hf-bound/mounts/1/stage/a": 9} {
		if m := MountOf(mounts, path); m == nil || m.ID != id {
			t.Errorf("%s is on %+v, want mount %d", path, m, id)
		}
	}
	if chroot := mounts[1:]; MountOf(chroot, "/hf-x") != nil || !FindIn(chroot, "/hf-x").Contains("/hf-x/a") {
		t.Error("a path outside all mounts must be compared by its name")
	}
}
