package vmdk

import (
	"bytes"
	"strings"
	"testing"
)

// FuzzPeek checks that Peek finds the parent of every descriptor that Open accepts.
func FuzzPeek(f *testing.F) {
	f.Add([]byte("# Disk DescriptorFile\nCID=1\nparentCID=2\ncreateType=\"x\"\nparentFileNameHint=\"a.vmdk\"\nRW 1 SESPARSE \"b\"\n"))
	f.Add(freshHeader(1, 0, 1<<20).sector())
	f.Fuzz(func(t *testing.T, data []byte) {
		got := Peek(bytes.NewReader(data))
		if !IsDescriptor(data) || bytes.IndexByte(data, 0) >= 0 {
			return
		}
		if want, err := parseDescriptor(data); err == nil && (got.ParentCID != want.ParentCID || got.ParentHint != want.ParentHint) {
			t.Errorf("%+v, want %+v", got, want)
		}
	})
}

func TestADescriptorIsReadAsEditorsSaveIt(t *testing.T) {
	const text = "# Disk DescriptorFile\nparentCID=2\ncreateType=\"vmfs\"\nRW 8 VMFS \"b\"\n"
	for _, saved := range []string{"\ufeff" + text, strings.ReplaceAll(text, "\n", "\r\n"), strings.ReplaceAll(text, "\n", "\r")} {
		d, err := parseDescriptor([]byte(saved))
		if err != nil || d.ParentCID != 2 || Peek(strings.NewReader(saved)).ParentCID != 2 || !bytes.Contains(d.Resized(8192), []byte("RW 16 ")) {
			t.Errorf("%q: %+v, %v", saved, d, err)
		}
	}
}

// qemu-img rewrites a descriptor in place. If the new CID has fewer digits, the end of the old text remains after the terminating zero.
func TestPeekReadsADescriptorWithOldTextInItsPadding(t *testing.T) {
	const text = "# Disk DescriptorFile\nversion=1\nCID=abcdef\nparentCID=12345678\ncreateType=\"twoGbMaxExtentSparse\"\n" +
		"parentFileNameHint=\"base.vmdk\"\nRW 8192 SPARSE \"split-s001.vmdk\"\n"
	for _, padding := range []string{"", "\x00\x00", "\x00\n\x00\x00", "\x00\"\n"} {
		d := Peek(strings.NewReader(text + padding))
		if d.ParentHint != "base.vmdk" || len(d.Extents) != 1 || d.Extents[0].File != "split-s001.vmdk" {
			t.Errorf("padding %q: %+v", padding, d)
		}
	}
	if d := Peek(strings.NewReader("\x00" + text)); len(d.Extents) > 0 {
		t.Errorf("binary data was read as a descriptor: %+v", d)
	}
}
