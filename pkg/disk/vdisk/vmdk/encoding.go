package vmdk

import (
	"bytes"
	"regexp"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"

	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// plainText returns a descriptor without its byte order mark and padding, and with normalised line endings. A text that had such a mark
// was saved by an editor, and is returned in UTF-8 whatever character set it names.
func plainText(stored []byte) (text []byte, isUnicode bool) {
	text = userfile.Text(stored)
	isUnicode = !bytes.Equal(text, stored)
	text, _, _ = bytes.Cut(text, []byte{0})
	return withLineFeeds(text), isUnicode
}

// requiredLine matches the start of a line that every descriptor has near its beginning.
var requiredLine = regexp.MustCompile(`(?im)^[ \t]*(# ?Disk Descriptor ?File|createType[ \t]*=|parentCID[ \t]*=)`)

// binaryByte matches a control character that no descriptor contains.
var binaryByte = regexp.MustCompile(`[\x01-\x08\x0e-\x19]`)

// IsDescriptor reports whether a file starts like a standalone descriptor. VMware does not require the usual comment in the first line.
func IsDescriptor(head []byte) bool {
	text, _ := plainText(head)
	at := requiredLine.FindIndex(text)
	return at != nil && !binaryByte.Match(text[:at[0]])
}

// codePage matches the names of Windows code pages. VMware uses ICU's names, which may end in a year: windows-949-2000.
var codePage = regexp.MustCompile(`^(?:x-)?(?:windows-|cp|ms|ibm-)(\d+)(?:[-_].*)?$`)

// charsetOf returns the character set that a descriptor names, or nil if it is UTF-8 or not known.
func charsetOf(name string) encoding.Encoding {
	name = strings.ToLower(name)
	if match := codePage.FindStringSubmatch(name); match != nil {
		asian := map[string]string{"932": "shift_jis", "943": "shift_jis", "936": "gbk", "949": "euc-kr", "950": "big5", "54936": "gb18030"}
		if name = asian[match[1]]; name == "" {
			name = "windows-" + match[1]
		}
	}
	known, err := htmlindex.Get(strings.TrimPrefix(name, "x-"))
	if err != nil || strings.HasPrefix(strings.TrimPrefix(name, "x-"), "utf") {
		return nil // ASCII names are the same in all character sets
	}
	return known
}
