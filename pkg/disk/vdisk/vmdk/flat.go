package vmdk

import "bytes"

// FlatDescriptor returns the descriptor of a disk of size bytes whose data is the raw file with the given name. The subformat is
// monolithicFlat, or vmfs as ESXi itself writes it.
func FlatDescriptor(subformat, file string, size int64, cid uint32) []byte {
	if subformat == "vmfs" {
		return describe(subformat, "VMFS", file, size, cid)
	}
	line := []byte(` FLAT "` + file + `"`)
	return bytes.Replace(describe(subformat, "FLAT", file, size, cid), line, []byte(string(line)+" 0"), 1) // a FLAT extent has an offset
}
