package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// aptOnly answers apt-get with fixed text.
type aptOnly string

func (a aptOnly) Run(context.Context, command.Cmd) (command.Result, error) {
	return command.Result{Stdout: []byte(a)}, nil
}

func TestThePackageListHasNoCommentsAndNoBlanks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "packages.txt")
	if err := os.WriteFile(path, []byte("# head\n\nxfsprogs\nkmod # why\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	got, err := readList(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"xfsprogs", "kmod"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestUpdatesComeFromWhereThisMachineHasThem(t *testing.T) {
	apt := aptOnly("bookworm-security|main|http://one/\nbookworm|contrib|http://two/\nbookworm|main|http://three/\ntrixie|main|http://four/\n")
	got, err := baseBuilder{runner: apt, host: "bookworm", suite: "forky"}.sources(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if want := "deb [signed-by=" + keyring + "] http://one/ forky-security main\ndeb [signed-by=" + keyring +
		"] http://three/ forky main\n"; got != want {
		t.Errorf("sources are %q, want %q", got, want)
	}
	if got, err := (baseBuilder{runner: apt, host: "sid", suite: "forky"}).sources(t.Context()); err == nil {
		t.Errorf("a suite that there is not: %q", got)
	}
}

func TestProgramsGoToNoOlderDebian(t *testing.T) {
	for _, test := range []struct {
		release int
		host    string
		want    string // empty: refused
	}{
		{16, "bookworm", "bookworm"}, {20, "bookworm", "forky"}, {18, "trixie", "trixie"}, {16, "trixie", ""}, {16, "", "bookworm"},
		{17, "bookworm", ""},
	} {
		if got, err := suiteOf(test.release, test.host); got != test.want || (err == nil) != (test.want != "") {
			t.Errorf("Ceph %d, programs from %q: %q, %v", test.release, test.host, got, err)
		}
	}
}

func TestOtherPackagesAreAnotherLayer(t *testing.T) {
	one := baseBuilder{suite: "bookworm", arch: "amd64", packages: []string{"a", "b"}}
	for _, other := range []baseBuilder{
		{suite: "bookworm", arch: "amd64", packages: []string{"a", "c"}},
		{suite: "bookworm", arch: "arm64", packages: []string{"a", "b"}},
		{suite: "bookworm", arch: "amd64", packages: []string{"a", "b"}, snapshot: "20260131T000000Z"},
	} {
		if one.key() == other.key() {
			t.Errorf("%+v has the same key", other)
		}
	}
}

func TestAPackageCanBeLimitedToAnArchitectureAndASuite(t *testing.T) {
	packages := []string{"a", "b [amd64]", "c [amd64] [forky]", "d [amd64] [trixie]"}
	for arch, want := range map[string][]string{"amd64": {"a", "b", "c"}, "arm64": {"a"}} {
		if diff := cmp.Diff(want, baseBuilder{arch: arch, suite: "forky", packages: packages}.selected()); diff != "" {
			t.Error(arch, diff)
		}
	}
}

func TestASnapshotReplacesThisMachinesMirrors(t *testing.T) {
	builder := baseBuilder{runner: aptOnly("bookworm|main|http://one/\n"), host: "bookworm", suite: "forky", snapshot: "20260131T000000Z"}
	got, err := builder.sources(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const start = "deb [signed-by=" + keyring + " check-valid-until=no] http://snapshot.debian.org/archive/"
	want := start + "debian/20260131T000000Z/ forky main\n" + start + "debian/20260131T000000Z/ forky-updates main\n" +
		start + "debian-security/20260131T000000Z/ forky-security main\n"
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	builder.snapshot = "2026-01-31"
	if got, err := builder.sources(t.Context()); err == nil {
		t.Errorf("a time in another format: %q", got)
	}
}

func TestTheLayerKeepsEmptyDirectoriesThatASystemNeeds(t *testing.T) {
	for name, want := range map[string]bool{
		"tmp": false, "tmp/x": true, "var/lib/apt": false, "var/lib/apt/lists/y": true, "usr/bin/mount": false,
		"usr/share/doc/ceph": false, "usr/share/doc/ceph/copyright": false, "usr/share/doc/ceph/README": true,
		"etc/apt/apt.conf.d/99mmdebstrap": true, // it may contain a proxy's password
	} {
		if got := isOmitted(name); got != want {
			t.Errorf("%s is left out: %v", name, got)
		}
	}
}
