package main

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/images/archive"
)

func TestEachVersionAndReleaseOfCephHasItsOwnTag(t *testing.T) {
	for _, test := range []struct {
		name, version string
		ceph          int
		want          []string // nil: refused
	}{
		{"a:dev", "", newest, []string{"a:dev"}},
		{"a:dev", "dev", newest, []string{"a:dev"}},
		{"a:dev", "v1.2.0", newest, []string{"a:dev", "a:v1.2.0"}},
		{"example.org:5000/a:dev", "v1.2.0", 18, []string{"example.org:5000/a:dev", "example.org:5000/a:v1.2.0-ceph18"}},
		{"a:dev", "v1.2.0+build", newest, nil},
	} {
		got, err := options{name: test.name, version: test.version, ceph: test.ceph}.names()
		if !cmp.Equal(got, test.want) || (err == nil) != (test.want != nil) {
			t.Errorf("%+v: %q, %v", test, got, err)
		}
	}
}

// writeProgram writes an ELF file that has only a header.
func writeProgram(t *testing.T, path string, machine elf.Machine) {
	t.Helper()
	header := elf.Header64{Type: uint16(elf.ET_EXEC), Machine: uint16(machine), Version: 1}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01") // 64 bits, little-endian, version 1
	var data bytes.Buffer
	if err := binary.Write(&data, binary.LittleEndian, header); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, data.Bytes(), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestAnImageTakesOnlyProgramsOfItsArchitecture(t *testing.T) {
	bin, out := t.TempDir(), filepath.Join(t.TempDir(), "layer.tar")
	for _, name := range []string{"holdfast", "holdfastd", "holdfast-operator"} {
		writeProgram(t, filepath.Join(bin, name), elf.EM_AARCH64)
	}
	layer, err := programsLayer(out, bin, "arm64", "a 1\n")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := layer.ReadFile(versionsFile[1:]); string(got) != "a 1\n" {
		t.Errorf("the package versions are %q, %v", got, err)
	}
	writeProgram(t, filepath.Join(bin, "holdfastd"), elf.EM_X86_64)
	if _, err := programsLayer(out, bin, "arm64", ""); err == nil || !strings.Contains(err.Error(), "holdfastd is a program for EM_X86_64") {
		t.Errorf("a program for amd64 in the image for arm64: %v", err)
	}
}

func TestAnIndexHasOneVersionOfCeph(t *testing.T) {
	with := func(version string) archive.Image {
		return archive.Image{Labels: map[string]string{cephLabel: version}}
	}
	if err := checkSameCeph([]archive.Image{with("20.2.4"), with("20.2.4")}); err != nil {
		t.Error(err)
	}
	if checkSameCeph([]archive.Image{with("20.2.4"), with("20.2.3")}) == nil {
		t.Error("two versions were accepted")
	}
}

func TestOnlyInstalledPackagesAreRecorded(t *testing.T) {
	const status = `Package: xfsprogs
Status: install ok installed
Version: 6.1.0-1
Description: a text that mentions
 Version: 0

Package: removed
Status: deinstall ok config-files
Version: 1

Package: dmsetup
Status: install ok installed
Version: 2:1.02.185-2
`
	if diff := cmp.Diff("dmsetup 2:1.02.185-2\nxfsprogs 6.1.0-1\n", packageVersions(status)); diff != "" {
		t.Error(diff)
	}
}

func TestTheTrimmedLayerFollowsThePatternsAndTheCompleteLayer(t *testing.T) {
	path := filepath.Join(t.TempDir(), "base.tar")
	for _, test := range []struct{ content, pattern, kept, omitted string }{
		{"old", "usr/*/a", "usr/bin/b", "usr/bin/a"},
		{"old", "usr/*/a", "usr/bin/b", "usr/bin/a"}, // from the cache
		{"new", "usr/*/a", "usr/bin/b", "usr/bin/a"},
		{"new", "usr/*/b", "usr/bin/a", "usr/bin/b"},
	} {
		data := []byte(test.content)
		full, err := archive.LayerFromFiles(path, []archive.File{{Target: "/usr/bin/a", Data: data}, {Target: "/usr/bin/b", Data: data}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		layer, err := trimmed(full, []string{test.pattern})
		if err != nil {
			t.Fatal(err)
		}
		kept, _ := layer.ReadFile(test.kept)
		if _, err := layer.ReadFile(test.omitted); err == nil || string(kept) != test.content {
			t.Errorf("%+v: the remaining file has %q, and reading the omitted one returns %v", test, kept, err)
		}
		for _, bad := range []string{"usr/[", "/usr/bin/a", "usr/bin/"} {
			if _, err := trimmed(full, []string{bad}); err == nil {
				t.Errorf("the pattern %q was accepted", bad)
			}
		}
	}
}
