package vdisk_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdisktest"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Independent readers agree with the written image, even after it has been grown in place.
func TestOtherReadersAgree(t *testing.T) {
	const size = 40*mib + 512
	source := rawDisk(t, t.TempDir(), size, 77)
	for name, kind := range map[string]string{"vdi": "vdi", "vmdk monolithicSparse": "vmdk", "vmdk streamOptimized": "vmdk"} {
		t.Run(name, func(t *testing.T) {
			created := filepath.Join(t.TempDir(), "made."+kind)
			convert(t, source, created, targets[name])
			agree(t, source, created, size, size)
			if name == "vmdk streamOptimized" {
				return
			}
			must(t, vdisk.Grow(created, vdisk.Options{}, 2*size))
			agree(t, source, created, size, 2*size)
		})
	}
}

// agree unpacks an image with 7-Zip and inspects it with libvmdk.
func agree(t *testing.T, source, created string, length, size int64) {
	t.Helper()
	kind := strings.TrimPrefix(filepath.Ext(created), ".")
	sevenZip := "7zz"
	if _, err := exec.LookPath(sevenZip); err != nil {
		sevenZip = "7z" // its name in Debian 13's package
	}
	tier.NeedPrograms(t, sevenZip)
	cmd := exec.CommandContext(t.Context(), sevenZip, "e", "-so", "-t"+kind, created)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	got, want := sha256.New(), sha256.New()
	_, err = io.Copy(got, out)
	must(t, err)
	must(t, cmd.Wait())
	file, err := os.Open(source)
	must(t, err)
	defer file.Close()
	_, err = io.Copy(want, io.LimitReader(file, length))
	must(t, err)
	_, err = io.CopyN(want, zeros{}, size-length)
	must(t, err)
	if string(got.Sum(nil)) != string(want.Sum(nil)) {
		t.Errorf("7zz reads another disk from %s", created)
	}
	if kind != "vmdk" {
		return
	}
	tier.NeedPrograms(t, "vmdkinfo")
	if out := tool(t, "vmdkinfo", created); !strings.Contains(out, fmt.Sprintf("(%d bytes)", size)) {
		t.Errorf("vmdkinfo sees another size than %d:\n%s", size, out)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// A flat disk consists of a descriptor and a data file. A crash between any two operations must leave the old or the new disk, which can
// then be grown again. The descriptor is replaced by a rename, which is atomic.
func TestAFlatGrowthThatIsCutOffLeavesTheOldDiskOrTheNew(t *testing.T) {
	const size, larger = 2*mib + 1024, 9 * mib
	created := makeGrowable(t, "flat VMDK", small(t, size))
	flat := strings.TrimSuffix(created, ".vmdk") + "-flat.vmdk"
	image := open(t, created)
	want := digest(t, image)
	must(t, image.Close())
	old, err := os.ReadFile(flat)
	must(t, err)
	oldText, err := os.ReadFile(created)
	must(t, err)
	must(t, vdisk.Grow(created, vdisk.Options{}, larger))
	newText, err := os.ReadFile(created)
	must(t, err)
	for _, c := range []struct {
		what   string
		before int // bytes that existed beyond the disk's end
		text   []byte
		after  bool // the file has already been extended
	}{
		{"nothing was done", 0, oldText, false}, {"the file is longer", 0, oldText, true}, {"all was done", 0, newText, true},
		{"nothing was done, with something behind the end", 3000, oldText, false},
		{"the file is longer, with something that was behind the end", 3000, oldText, true},
	} {
		data := append(append([]byte{}, old...), make([]byte, c.before)...)
		for n := range c.before {
			data[len(old)+n] = 0xee
		}
		f := vdisktest.New(data)
		if c.after {
			must(t, f.Truncate(int64(len(old))))
			must(t, f.Truncate(larger))
		}
		must(t, os.WriteFile(flat, f.Bytes(), 0o600))
		must(t, os.WriteFile(created, c.text, 0o600))
		checkFlat(t, c.what, created, want, size)
		must(t, vdisk.Grow(created, vdisk.Options{}, larger))
		i := open(t, created)
		if i.Size() != larger {
			t.Errorf("%s: grown again it has %d bytes", c.what, i.Size())
		}
		behind := make([]byte, larger-size)
		if _, err := i.ReadAt(behind, size); err != nil || strings.Trim(string(behind), "\x00") != "" {
			t.Errorf("%s: behind the old end there is something, %v", c.what, err)
		}
		must(t, i.Close())
		checkFlat(t, c.what+", grown again", created, want, size)
	}
}

// checkFlat checks that the first size bytes of a disk match the old disk.
func checkFlat(t *testing.T, what, path, want string, size int64) {
	t.Helper()
	image := open(t, path)
	defer func() { must(t, image.Close()) }()
	if digest(t, content.Resized(image, size)) != want {
		t.Errorf("%s: another disk", what)
	}
}
