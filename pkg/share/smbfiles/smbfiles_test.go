package smbfiles

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/share"
)

func TestPreparingGivesRightsOnlyToTheTwoGroups(t *testing.T) {
	masked := acl(nil).withMode(0o640).with(tagUser, 7, read|write).with(tagMask, noID, read)
	for name, c := range map[string]struct {
		stored    acl
		mode, gid uint32
		want      uint16 // 0 if nothing should change
	}{
		"a private file":            {nil, unix.S_IFREG | 0o600, 0, read | write},
		"a program":                 {nil, unix.S_IFREG | 0o755, 0, read | write | search},
		"a private folder":          {nil, unix.S_IFDIR | 0o700, 0, read | write | search},
		"a masked user":             {masked, unix.S_IFREG | 0o640, 0, read | write},
		"a chmod without ACLs":      {masked.granting(read | write), unix.S_IFREG | 0o644, 0, read | write},
		"an SMB user's locked file": {nil, unix.S_IFREG | 0o470, share.GID, read | write},
		"an SMB user's file":        {nil, unix.S_IFREG | 0o775, share.GID, 0},
		"a prepared file":           {masked.granting(read | write), unix.S_IFREG | 0o660, 0, 0},
	} {
		s := &unix.Stat_t{Mode: c.mode, Gid: c.gid, Uid: c.gid + 1}
		got := nextAccess(c.stored, s)
		if got.effective(tagGroup, share.GID) != c.want {
			t.Errorf("%s: %v", name, got)
		}
		if got == nil {
			continue
		}
		if got.rights(tagOthers, noID) != uint16(c.mode&7) || got.effective(tagUser, 7) != c.stored.effective(tagUser, 7) {
			t.Errorf("%s: others have new rights: %v", name, got)
		}
		s.Mode = c.mode&^0o770 | uint32(got.rights(tagOwner, noID)<<6|got.rights(tagMask, noID)<<3)
		if again := nextAccess(got, s); again != nil {
			t.Errorf("%s: %v becomes %v", name, got, again)
		}
	}
	if got := nextDefault(nil, 0o777); got.rights(tagOthers, noID) != read|search || nextDefault(got, 0o777) != nil {
		t.Errorf("new files would get %v", got)
	}
}

func FuzzDecodeACL(f *testing.F) {
	f.Add(nextDefault(nil, 0o755).encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if a, err := decodeACL(data); err == nil && !slices.Equal(a.encode(), data) {
			t.Errorf("%v is stored differently", a)
		}
	})
}

func TestOnlyAnEmptyVolumeIsPreparedWithoutARequest(t *testing.T) {
	empty, used := t.TempDir(), t.TempDir()
	if err := os.WriteFile(used+"/file", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for root, want := range map[string]bool{empty: true, used: false} {
		got, err := PrepareIfEmpty(root)
		rights, unread := readACL(root, accessACL)
		if got != want || (rights != nil) != want || err != nil || unread != nil {
			t.Errorf("got %t and %v: %v, %v", got, rights, err, unread)
		}
	}
}

func TestAWalkPreparesSettledFilesAndFollowsNoLink(t *testing.T) {
	root, outside := t.TempDir(), t.TempDir()
	err := errors.Join(os.Mkdir(root+"/d", 0o700), os.WriteFile(root+"/d/file", nil, 0o600), os.WriteFile(root+"/d/aux.txt", nil, 0o600),
		os.WriteFile(root+"/setuid", nil, 0o700), unix.Chmod(root+"/setuid", 0o4700), os.WriteFile(outside+"/file", nil, 0o600),
		os.Symlink(outside, root+"/dir-link"), os.Symlink(outside+"/file", root+"/caf\xe9"), unix.Mkfifo(root+"/fifo", 0o600))
	if err != nil {
		t.Fatal(err)
	}
	var found findings
	expect := func(scope Scope, settleTime time.Duration, want map[string]os.FileMode) {
		t.Helper()
		walk{
			scope: func() Scope { return scope }, settleTime: settleTime, found: &found, fail: func(err error) { t.Error(err) },
			rest: func() {},
		}.visit(t.Context(), unix.AT_FDCWD, root, ".", 0)
		for name, mode := range want {
			if info, err := os.Stat(filepath.Join(root, name)); err != nil || info.Mode().Perm() != mode {
				t.Errorf("%s: %v, %v", name, info.Mode(), err)
			}
		}
	}
	expect(NoFiles, 0, map[string]os.FileMode{"d": 0o700, "d/file": 0o600})
	expect(AllFiles, time.Hour, map[string]os.FileMode{"d": 0o770, "d/file": 0o600})
	expect(AllFiles, 0, map[string]os.FileMode{"d/file": 0o660, "setuid": 0o700, "dir-link/file": 0o600, "fifo": 0o600})
	if got := found.warnings(); len(got) != 2 || !strings.Contains(got[0], `"caf\xe9"`) || !strings.Contains(got[1], `"d/aux.txt"`) {
		t.Errorf("got %q", got)
	}
	os.Remove(root + "/d/aux.txt")
	found.forgetMissing(root)
	if len(found.warnings()) != 1 {
		t.Errorf("got %q", found.warnings())
	}
}

// prepareTree runs a script in a directory, walks it, and checks the modes.
func prepareTree(t *testing.T, root, script string, scope Scope, since time.Time, want map[string]os.FileMode) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", `cd "$0"; umask 022; `+script, root).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v", out, err)
	}
	walk{
		since: since, scope: func() Scope { return scope }, found: &findings{}, fail: func(err error) { t.Error(err) }, rest: func() {},
	}.visit(t.Context(), unix.AT_FDCWD, root, ".", 0)
	for name, mode := range want {
		if info, err := os.Stat(filepath.Join(root, name)); err != nil {
			t.Error(err)
		} else if info.Mode().Perm() != mode {
			t.Errorf("after %q, %s has the mode %o, want %o", script, name, info.Mode().Perm(), mode)
		}
	}
}

func TestPrivateFilesStayPrivateWithoutARequest(t *testing.T) {
	root, all := t.TempDir(), time.Time{}
	prepareTree(t, root, "chmod 755 .; touch photo later", ReadableFiles, all, map[string]os.FileMode{".": 0o775, "later": 0o664})
	prepareTree(t, root, "chmod 600 later; (umask 077; touch key); touch group; chmod 640 group; mkdir -m 700 ssh; touch ssh/config",
		ReadableFiles, all, map[string]os.FileMode{
			"photo": 0o664, "later": 0o600, "key": 0o600, "group": 0o640, "ssh": 0o700, "ssh/config": 0o644,
		})
	prepareTree(t, root, "true", AllFiles, all, map[string]os.FileMode{"key": 0o660, "group": 0o660, "ssh": 0o770, "ssh/config": 0o664})
}

func TestPreparedFileThatItsOwnerClosesBecomesPrivate(t *testing.T) {
	root, all := t.TempDir(), time.Time{}
	prepareTree(t, root, "chmod 755 .; touch key; mkdir keys", ReadableFiles, all, map[string]os.FileMode{"key": 0o664, "keys": 0o775})
	for _, script := range []string{"chmod 640 key; chmod 750 keys", "true"} {
		prepareTree(t, root, script, ReadableFiles, all, map[string]os.FileMode{"key": 0o640, "keys": 0o750})
	}
	for _, name := range []string{"key", "keys"} {
		if stored, err := readACL(root+"/"+name, accessACL); err != nil || stored.find(tagGroup, share.GID) >= 0 {
			t.Errorf("the SMB users can still read %s: %v, %v", name, stored, err)
		}
	}
}

func TestPrivateFolderThatIsOpenedHasItsOlderFilesPrepared(t *testing.T) {
	root := t.TempDir()
	prepareTree(t, root, "chmod 755 .; mkdir -m 700 copy; touch copy/old", ReadableFiles, time.Time{}, nil)
	prepareTree(t, root, "sleep 0.1", ReadableFiles, time.Time{}, map[string]os.FileMode{"copy/old": 0o644})
	prepareTree(t, root, "chmod 755 copy", ReadableFiles, time.Now().Add(-50*time.Millisecond), map[string]os.FileMode{"copy/old": 0o664})
}

func TestUmaskAppliesAgainWhereAnOlderVersionHasSetADefaultACL(t *testing.T) {
	root, all := t.TempDir(), time.Time{}
	prepareTree(t, root, "chmod 755 .; mkdir old own team; chmod g+s team", AllFiles, all, nil)
	if err := unix.Setxattr(root+"/own", defaultACL, nextDefault(nil, 0o755).with(tagUser, 7, read).encode(), 0); err != nil {
		t.Fatal(err)
	}
	prepareTree(t, root, "true", ReadableFiles, all, nil)
	prepareTree(t, root, "umask 077; touch key old/key own/file team/file", NoFiles, all,
		map[string]os.FileMode{"key": 0o600, "old/key": 0o600, "own/file": 0o664, "team/file": 0o664})
}

func TestNamesThatClientsCannotRecognizeAreFound(t *testing.T) {
	for name, want := range map[string]NameProblem{
		"10:00.log": "", "a\uf022b": "", "무엇？": "", "console": "", ".hidden": "", "a\u205ab": Hidden, "\xff": NotUTF8, "\uf7ed": Hidden,
		"Inc.": Replaced, strings.Repeat("a ", 2): Replaced, "Con": Replaced, "nul.tar.gz": Replaced,
	} {
		if got := problemOf(name); got != want {
			t.Errorf("%q: %q", name, got)
		}
	}
}
