package vdisk_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdisktest"
)

// readsAsQEMU converts an image to qcow2, and has qemu-img check the result and compare it with a reference.
func readsAsQEMU(t *testing.T, path, format, reference string) {
	t.Helper()
	i, out := open(t, path), filepath.Join(t.TempDir(), "out.qcow2")
	if damage, _, err := i.Check(3); err != nil || len(damage) > 0 {
		t.Errorf("check %s: %q, %v", path, damage, err)
	}
	must(t, vdisk.Convert(t.Context(), i, vdisk.Target{Path: out, Format: vdisk.QCOW2}, nil))
	tool(t, "qemu-img", "check", out)
	if text := tool(t, "qemu-img", "compare", "-f", format, reference, out); strings.Contains(text, "mismatch") {
		t.Errorf("%s: %s", path, text)
	}
}

func TestQEMUAgreesOnRandomImages(t *testing.T) {
	for seed, options := range []string{
		"qcow2 -o compat=0.10", "qcow2 -c -o cluster_size=512", "qcow2 -c -o cluster_size=2M", "qcow2 -c -o compression_type=zstd",
		"qcow2 -c -o compression_type=zstd,cluster_size=1k", "qcow2 -o preallocation=metadata", "qcow2 -c -o extended_l2=on",
		"qcow2 -o extended_l2=on,cluster_size=16k,preallocation=metadata",
		"vpc", "vpc -o subformat=fixed,force_size=on", "vhdx -o block_size=1M", "vhdx -o subformat=fixed",
	} {
		t.Run(options, func(t *testing.T) {
			t.Chdir(t.TempDir())
			random := rand.New(rand.NewPCG(uint64(seed), 37))
			size, format := 4*mib+512*random.Int64N(4096), strings.Fields(options)[0]
			tool(t, strings.Fields("qemu-img convert -f raw -O "+options+" "+filepath.Base(rawDisk(t, ".", size, uint64(seed)))+" base")...)
			readsAsQEMU(t, "base", format, "base")
			tool(t, "qemu-img", "create", "-q", "-f", "qcow2", "-b", "base", "-F", format,
				"-o", "extended_l2="+[]string{"on", "off"}[seed%2], "top", "7M")
			argv := []string{"qemu-io", "-t", "unsafe", "-f", "qcow2", "top"}
			for n := range 30 {
				how := []string{"-z", "-z -u", fmt.Sprint("-P ", n)}[n%3]
				argv = append(argv, "-c", fmt.Sprintf("write %s %d %d", how, 512*random.IntN(13000), 512*(1+random.IntN(400))))
			}
			tool(t, argv...)
			readsAsQEMU(t, "top", "qcow2", "top")
		})
	}
}

// Beyond 4 GiB a VHDX's table has entries of bitmaps, and a qcow2 has several L2 tables.
func TestLargeAndEmptyImagesAreNotRead(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, options := range []string{
		"vhdx -o block_size=1M,block_state_zero=on", "qcow2 -o preallocation=metadata", "qcow2 -o extended_l2=on",
	} {
		format := strings.Fields(options)[0]
		tool(t, strings.Fields("qemu-img create -q -f "+options+" large 9G")...)
		tool(t, "qemu-io", "-t", "unsafe", "-f", format, "-c", "write -P 1 8193M 4k", "-c", "write -P 2 511M 2M", "large")
		if data, err := open(t, "large").Allocated(); err != nil || data > 8*mib {
			t.Fatalf("%s: %d bytes of data, %v", options, data, err)
		}
		tool(t, "qemu-img", "convert", "-f", format, "-O", "qcow2", "large", "want")
		readsAsQEMU(t, "large", "qcow2", "want")
		must(t, os.Remove("large"))
	}
}

func TestAnSESparseSnapshotIsReadAsQEMUReadsIt(t *testing.T) {
	t.Chdir(t.TempDir())
	const size = 40 * mib
	convert(t, rawDisk(t, ".", size, 1), "vm.vmdk", vdisk.Target{Format: vdisk.VMDK, Subformat: "vmfs"})
	random, grains := rand.New(rand.NewPCG(1, 1)), map[int64][]byte{}
	for range 100 {
		first := random.Int64N(size/4096 - 5)
		for n := range int64(5) {
			grains[first+n] = noise()[first+n:][:4096*min(1, random.IntN(4))]
		}
	}
	must(t, os.WriteFile("vm-000001-sesparse.vmdk", vdisktest.SESparse(size, grains, 4000), 0o600))
	parent, err := os.ReadFile("vm.vmdk")
	must(t, err)
	must(t, os.WriteFile("vm-000001.vmdk", fmt.Appendf(nil, "# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=%s\ncreateType=\"seSparse\"\n"+
		"parentFileNameHint=\"vm.vmdk\"\nRW %d SESPARSE \"vm-000001-sesparse.vmdk\"\n", fieldOf(string(parent), "CID="), size/512), 0o600))
	readsAsQEMU(t, "vm-000001.vmdk", "vmdk", "vm-000001.vmdk")
	change(512+24, uint64(1))(t, "vm-000001-sesparse.vmdk")
	if _, err := vdisk.Open("vm-000001.vmdk", vdisk.Options{}); !errors.Is(err, fault.Precondition) {
		t.Errorf("with a journal to replay: %v", err)
	}
}

func TestDescriptorsAreReadInTheirEncodings(t *testing.T) {
	for _, c := range []struct {
		charset, name, stored string
		as                    encoding.Encoding
	}{
		{"windows-949-2000", "윈도우 똠", "", korean.EUCKR},
		{"windows-949-2000", "윈", "\xc0\xa9", korean.EUCKR},
		{"GBK", "虚拟机", "", simplifiedchinese.GBK},
		{"windows-936-2000", "虚拟机", "", simplifiedchinese.GBK},
		{"windows-950", "許功蓋", "", traditionalchinese.Big5}, // each ends in the byte of a backslash
		{"Shift_JIS", "表", "", japanese.ShiftJIS},
		{"windows-1252", "Büro", "", unicode.UTF8BOM},
		{"windows-1252", "Büro", "", unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)},
		{"UTF-8", "Büro", "", unicode.UTF16(unicode.BigEndian, unicode.UseBOM)},
		{"UTF-8", "Büro", "bu\u0308RO", unicode.UTF8},
	} {
		t.Chdir(t.TempDir())
		text, err := c.as.NewEncoder().String(fmt.Sprintf("version=1\r\nencoding=%q\r\nCID=1\r\nparentCID=ffffffff\r\ncreateType=\"vmfs\"\r\n"+
			"RW 8 VMFS \"%s-flat.vmdk\"\r\n", c.charset, c.name))
		must(t, errors.Join(err, os.WriteFile("d.vmdk", []byte(text), 0o600)))
		must(t, os.WriteFile(cmp.Or(c.stored, c.name)+"-flat.vmdk", noise()[:4096], 0o600))
		must(t, vdisk.Grow("d.vmdk", vdisk.Options{}, mib))
		if i := open(t, "d.vmdk"); i.Size() != mib {
			t.Errorf("%+v: grown, it has %d bytes", c, i.Size())
		}
	}
}

func TestDescriptorInUTF16WithoutAMarkIsNoDisk(t *testing.T) {
	t.Chdir(t.TempDir())
	text, err := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().String(
		"# Disk DescriptorFile\ncreateType=\"vmfs\"\nRW 8 VMFS \"d-flat.vmdk\"\n")
	must(t, errors.Join(err, os.WriteFile("d.vmdk", []byte(text), 0o600), os.WriteFile("d-flat.vmdk", noise()[:4096], 0o600)))
	if err := vdisk.Grow("d.vmdk", vdisk.Options{}, mib); err == nil {
		t.Error("it was taken for a raw disk")
	} else {
		t.Log(err)
	}
}

const packedImages = `set -eu
as() { qemu-img convert -f raw -O $1 raw.img $2; }
as 'vmdk -o subformat=streamOptimized' a.vmdk; cp a.vmdk b.vmdk; as 'vmdk -o subformat=twoGbMaxExtentSparse' split.vmdk
uuid=3f2a9c1e-0000-4000-8000-000000000001; as qcow2 $uuid; qemu-img create -q -f qcow2 -b $uuid -F qcow2 top; cp $uuid box.img
echo '<Envelope/>' > vm.ovf; echo attributes > ._a.vmdk; gzip -k1 a.vmdk raw.img; split -n 3 -d -a 9 a.vmdk.gz c.vmdk.gz.
xz -k0 box.img; zstd -q box.img; cp raw.img.gz signed.img.gz; echo signature >> signed.img.gz
tar cf mac.ova vm.ovf ._a.vmdk a.vmdk; tar cf gz.ova vm.ovf a.vmdk.gz; tar cf chunks.ova c.vmdk.gz.*1 c.vmdk.gz.*0 c.vmdk.gz.*2
tar cf gap.ova c.vmdk.gz.*0 c.vmdk.gz.*2; tar cf ovirt.ova vm.ovf $uuid top; rm $uuid; tar czf vmware.box ./split*.vmdk
tar czf libvirt.box box.img; tar cSf sparse.tar raw.img; tar cf two.box a.vmdk b.vmdk; ln -s raw.img link.img; tar cf link.ova link.img
`

func TestPackedImagesAreRead(t *testing.T) {
	t.Chdir(t.TempDir())
	want := digest(t, open(t, rawDisk(t, ".", 4*mib, 1)))
	tool(t, "zstd", "--version")
	tool(t, "sh", "-c", packedImages)
	for path := range strings.FieldsSeq("raw.img.gz signed.img.gz box.img.xz box.img.zst mac.ova gz.ova chunks.ova ovirt.ova vmware.box " +
		"libvirt.box sparse.tar two.box:b.vmdk") {
		i := open(t, path)
		if digest(t, i) != want {
			t.Errorf("%s: another disk", path)
		}
		if err := vdisk.Grow(path, vdisk.Options{}, 8*mib); !errors.Is(err, fault.Unsupported) {
			t.Errorf("grow %s: %v", path, err)
		}
	}
	for path, says := range map[string]string{
		"gap.ova": "incomplete", "two.box": "two.box:a.vmdk, :b.vmdk", "two.box:../raw.img": "has no file", "link.ova": "no disk image",
	} {
		if _, err := vdisk.Open(path, vdisk.Options{}); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestABackingFileIsOnlyReadFromNamedDirectories(t *testing.T) {
	outside := t.TempDir()
	secret := rawDisk(t, outside, mib, 1)
	t.Chdir(outside)
	must(t, errors.Join(os.Mkdir("vm", 0o700), os.Symlink(outside, "vm/up")))
	for name, backing := range map[string]string{"a": secret, "b": "../raw.img", "c": "up/raw.img", "raw.img": "../raw.img"} {
		path := filepath.Join("vm", name)
		tool(t, "qemu-img", "create", "-q", "-f", "qcow2", "-u", "-b", backing, "-F", "raw", path, "1M")
		if _, err := vdisk.Open(path, vdisk.Options{}); err == nil || !strings.Contains(err.Error(), "--parent-dir") {
			t.Errorf("%s: %v", backing, err)
		}
		i, err := vdisk.Open(path, vdisk.Options{ParentDirs: []string{outside}})
		must(t, err)
		if digest(t, i) != digest(t, open(t, secret)) {
			t.Errorf("%s: another disk", backing)
		}
		must(t, errors.Join(i.Close(), os.Remove(path)))
	}
}

func TestAFlatVMDKReplacesOnlyItsOwnDataFile(t *testing.T) {
	t.Chdir(t.TempDir())
	source := rawDisk(t, ".", 4*mib+512, 1)
	for _, subformat := range []string{"monolithicFlat", "vmfs"} {
		convert(t, source, "vm.vmdk", vdisk.Target{Format: vdisk.VMDK, Subformat: subformat, Overwrite: true})
		readsAsQEMU(t, source, "vmdk", "vm.vmdk")
	}
	must(t, os.Remove("vm.vmdk"))
	target := vdisk.Target{Path: "vm.vmdk", Format: vdisk.VMDK, Subformat: "vmfs", Overwrite: true}
	if err := vdisk.Convert(t.Context(), open(t, source), target, nil); !errors.Is(err, fault.Exists) {
		t.Error(err)
	}
}

func TestARawFileOfAnyLengthIsFilledUp(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("router.img", noise()[:123457], 0o600))
	if i := open(t, "router.img"); i.Size() != 123904 || i.Padding != 447 {
		t.Errorf("%d bytes, %d of them padding", i.Size(), i.Padding)
	}
	readsAsQEMU(t, "router.img", "raw", "router.img")
}
