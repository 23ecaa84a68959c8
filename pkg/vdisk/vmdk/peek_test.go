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
	for _, saved := range []string{byteOrderMark + text, strings.ReplaceAll(text, "\n", "\r\n"), strings.ReplaceAll(text, "\n", "\r")} {
		d, err := parseDescriptor([]byte(saved))
		if err != nil || d.ParentCID != 2 || Peek(strings.NewReader(saved)).ParentCID != 2 || !bytes.Contains(d.Resized(8192), []byte("RW 16 ")) {
			t.Errorf("%q: %+v, %v", saved, d, err)
		}
	}
}
