package crush

import (
	"bytes"
	"encoding/binary"

	"github.com/holdfast-storage/holdfast/pkg/placement/cephjson"
)

// newerReleaseHint is the advice for an unknown keyword. The binary form uses numbers instead of keywords, and the decoder preserves
// unknown numbers.
const newerReleaseHint = "if the name is spelled correctly, the map is from a newer Ceph release: " +
	"use the binary map instead (ceph osd getcrushmap)"

// Parse reads a map in any form, which it detects from the content.
func Parse(data []byte) (*Map, error) {
	if len(data) >= 4 && binary.LittleEndian.Uint32(data) == binaryMagic {
		return ParseBinary(data)
	}
	// The JSON may be surrounded by other output, or be part of `ceph report`.
	if object := cephjson.Object(data); bytes.Contains(object, []byte(`"buckets"`)) {
		return ParseJSON(cephjson.Section(object, "crushmap"))
	}
	if trimmed := bytes.TrimSpace(data); len(trimmed) > 0 && trimmed[0] == '{' {
		return ParseJSON(data)
	}
	return ParseText(data)
}
