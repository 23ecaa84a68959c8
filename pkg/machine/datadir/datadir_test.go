package datadir

import (
	"errors"
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestTheFirstNameIsUsedWhileItLeadsToTheDirectory(t *testing.T) {
	root := t.TempDir()
	dir, link := root+"/real", root+"/link"
	if err := errors.Join(os.MkdirAll(dir+"/run", 0o755), os.Symlink(dir, link)); err != nil {
		t.Fatal(err)
	}
	expect := func(when, given, want string) {
		t.Helper()
		if got := Name(given); got != want {
			t.Errorf("%s: %s is named %s, want %s", when, given, got, want)
		}
	}
	expect("before the first start", dir, dir)
	if err := errors.Join(Record(link), os.CopyFS(root+"/copy", os.DirFS(dir))); err != nil {
		t.Fatal(err)
	}
	expect("after the start", dir, link)
	expect("after the start", link, link)
	expect("for a copy", root+"/copy", root+"/copy")
	if err := Forget(dir); err != nil {
		t.Fatal(err)
	}
	expect("after the stop", dir, dir)
	if err := os.WriteFile(nameFile(dir), []byte("another boot\n"+link), 0o644); err != nil {
		t.Fatal(err)
	}
	expect("after a reboot", dir, dir)
	if err := errors.Join(Record(link), os.Remove(link)); err != nil {
		t.Fatal(err)
	}
	expect("without the link", dir, dir)
}

func TestNamesThatCephCannotUseAreRefused(t *testing.T) {
	for _, name := range []string{"/a;b", "/a#b", "/$name", `/a\b`, "/a,b", "/a%20", "/a?", "/a[1]", "/a\nb", "/a\xff"} {
		if err := CheckName(name); !errors.Is(err, fault.Invalid) {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{"/var/lib/holdfast", "/mnt/My Disk/hf", "/srv/데이터", "/srv/a+b@c_d-1.2"} {
		if err := CheckName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
}
