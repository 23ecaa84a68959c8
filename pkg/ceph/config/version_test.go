package config

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestVersionsAreRead(t *testing.T) {
	for text, want := range map[string]Version{
		"ceph version 16.2.15 (618f440892089921c3e944a991122ddc44e60516) pacific (stable)\n":                {16, 2, 15},
		"ceph version 18.2.7 (6b0e988052ec84cf2d4a54ff9bbbc5e720b621ad) reef (stable)":                      {18, 2, 7},
		"ceph version 20.2.4 (7f793731f1b39eb4f465e960113d2363c311b964) tentacle (stable - RelWithDebInfo)": {20, 2, 4},
	} {
		if got, err := ParseVersion(text); err != nil || got != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	if _, err := ParseVersion("ceph version Development"); !errors.Is(err, fault.Invalid) {
		t.Errorf("no number: %v", err)
	}
}

func TestNewKeysAreOfATypeThatDaemonsAndKernelsKnow(t *testing.T) {
	for v, want := range map[Version]KeyType{
		{16, 2, 15}: AES, {18, 2, 7}: AES, {19, 2, 5}: AES, {19, 2, 6}: AES256K, {19, 3, 0}: AES256K, {20, 2, 3}: AES, {20, 2, 4}: AES256K,
		{21, 0, 0}: AES256K,
	} {
		if got := (Entity{Name: "osd.0"}).KeyType(v); got != want {
			t.Errorf("an OSD of %s: %s, want %s", v, got, want)
		}
		if got := (Entity{Name: Node}).KeyType(v); got != AES {
			t.Errorf("the nodes' user with %s: %s", v, got)
		}
		c := example()
		c.Ceph = v
		if both := slices.Contains(c.MonMapCommand().Args, "aes,aes256k"); both != (want == AES256K) {
			t.Errorf("%s: %v", v, c.MonMapCommand())
		}
	}
}

func TestTheClusterSaysOfWhichTypeNewKeysAre(t *testing.T) {
	for response, want := range map[string]KeyType{
		`{"epoch":1,"min_mon_release":16}`:                             AES,
		`{"auth_preferred_cipher":{"name":"aes256k","value":2}}`:       AES256K,
		`{"auth_preferred_cipher":{"name":"aes","value":1},"epoch":1}`: AES,
	} {
		if got, err := PreferredKey([]byte(response)); err != nil || got != want {
			t.Errorf("%s: %s, %v", response, got, err)
		}
	}
	_, err := PreferredKey([]byte(`{"auth_preferred_cipher":{"name":"aes512","value":3}}`))
	if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "aes512") {
		t.Errorf("a type of the future: %v", err)
	}
}

func TestTheManagerGetsAStandInForBcryptOnlyWhereItNeedsOne(t *testing.T) {
	root, paths := t.TempDir(), Paths{t.TempDir()}
	write := func(name, text string) {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	const library = "usr/lib/python3/dist-packages/bcrypt/_bcrypt.cpython-313-x86_64-linux-gnu.so"
	want := func(what string, environment int) {
		t.Helper()
		if got, err := paths.ManagerEnvironment(root); err != nil || len(got) != environment {
			t.Errorf("%s: %v, %v", what, got, err)
		}
	}
	want("no manager", 0)
	write("usr/share/ceph/mgr/mgr_util.py", "import os\nimport bcrypt\n")
	write(library, "\x7fELF")
	want("an older bcrypt", 0)
	write(library, "\x7fELF...PyO3 modules do not yet support subinterpreters, see")
	want("Debian 13", 1)
	write("usr/share/ceph/mgr/mgr_util.py", "import os\n")
	want("a manager that does without", 0)
}

// The stand-in creates and verifies the same password hashes as Python's crypt and bcrypt.
func TestTheStandInForBcryptWorks(t *testing.T) {
	const known = `$2b$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW` // "U*U", from the tests of crypt_blowfish
	program := `
import bcrypt
assert bcrypt.checkpw(b"U*U", b"` + known + `")
assert not bcrypt.checkpw(b"U*V", b"` + known + `")
salt = bcrypt.gensalt()
assert salt.startswith(b"$2b$12$") and salt != bcrypt.gensalt()
assert bcrypt.checkpw("암호".encode(), bcrypt.hashpw("암호".encode(), bcrypt.gensalt(5)))
try:
    bcrypt.hashpw(b"x", b"no salt")
except ValueError:
    pass
else:
    raise AssertionError("a wrong salt was taken")
`
	python := exec.CommandContext(t.Context(), "python3", "-c", program)
	python.Env = append(os.Environ(), "PYTHONPATH=.", "PYTHONDONTWRITEBYTECODE=1")
	if out, err := python.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
