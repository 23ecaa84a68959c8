package vmdk

import (
	"bytes"
	"io"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// Peek reads as much of a file's descriptor as it can, without opening any extent. It is used to find dependencies between files. It skips
// lines that Open would reject, and returns an empty descriptor if the file has none.
func Peek(file io.ReaderAt) *Descriptor {
	d := &Descriptor{ParentCID: noParent, Settings: map[string]string{}}
	head := make([]byte, SectorSize)
	_, _ = file.ReadAt(head, 0) // a short file leaves zeros
	var at int64
	if bytes.HasPrefix(head, []byte("KDMV")) {
		h, _ := parseHeader(head) // other fields may be damaged
		if at = h.Descriptor * SectorSize; at <= 0 {
			return d
		}
	} else if !IsDescriptor(head) && bytes.IndexByte(bytes.TrimRight(userfile.Text(head), "\x00"), 0) >= 0 {
		return d // not text
	}
	text := make([]byte, maxDescriptor)
	_, _ = file.ReadAt(text, at)
	d.text, d.isUnicode = plainText(text)
	charset := ""
	for line := range strings.Lines(string(d.text)) {
		if line = strings.TrimSpace(line); !strings.HasPrefix(line, "#") {
			_ = d.line(line, &charset)
		}
	}
	_ = d.decode(charset)
	d.text = nil // allow the read buffer to be garbage collected
	return d
}
