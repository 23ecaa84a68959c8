package vdisk

import (
	"bytes"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// foreignFormat is an unsupported format, with a hint on how to convert it.
type foreignFormat struct {
	name, hint string
	magic      string // at the start of the file
	extensions []string
}

const (
	hintQEMU   = "convert the file with `qemu-img convert -O qcow2`"
	hintUnpack = "unpack the file, and use the disk image inside"
)

// foreignFormats are the formats that a raw disk could be mistaken for. The signatures are those of QEMU's drivers (block/*.c: *_probe) and
// of file(1).
var foreignFormats = []foreignFormat{
	{"QED", hintQEMU, "QED\x00", []string{".qed"}},
	{"Parallels", hintQEMU, "WithoutFreeSpace", []string{".hdd", ".hds"}},
	{"Parallels", hintQEMU, "WithouFreSpacExt", nil},
	{"a Proxmox backup", "unpack the archive's disks with `vma extract`", "VMA\x00", []string{".vma"}},
	{"a Partclone backup", "restore the backup to a raw file with `partclone.restore`", "partclone-image", nil},
	{"the output of `rbd export --export-format 2`", "import the file with `rbd import --export-format 2`", "rbd image v2\n", nil},
	{"the output of `rbd export-diff`", "apply it with `rbd import-diff`", "rbd diff v", nil},
	{"an Android sparse image", "convert it with `simg2img`", "\x3a\xff\x26\xed", nil},
	{"an EnCase image", "convert it with `ewfexport`", "EVF\x09\x0d\x0a\xff\x00", []string{".e01"}},
	{"a Windows image", "apply the image to a disk with `wimapply`", "MSWIM\x00\x00\x00", []string{".wim"}},
	{"Apple disk image", "convert it with hdiutil", "", []string{".dmg"}},
	{"gzip", hintUnpack, "\x1f\x8b\x08", []string{".gz", ".tgz", ".box"}},
	{"xz", hintUnpack, "\xfd7zXZ\x00", []string{".xz", ".txz"}},
	{"zstd", hintUnpack, "\x28\xb5\x2f\xfd", []string{".zst"}},
	{"bzip2", hintUnpack, "BZh", []string{".bz2"}},
	{"lzop", hintUnpack, "\x89LZO\x00", []string{".lzo"}},
	{"LZ4", hintUnpack, "\x04\x22\x4d\x18", []string{".lz4"}},
	{"RAR", hintUnpack, "Rar!\x1a\x07", []string{".rar"}},
	{"ZIP", hintUnpack, "PK\x03\x04", []string{".zip"}},
	{"7-Zip", hintUnpack, "7z\xbc\xaf\x27\x1c", []string{".7z"}},
	{"tar", hintUnpack, "", []string{".tar"}},
	{"OVF", "use the disk file that it refers to", "", []string{".ovf"}},
	{"VMDK", "", "", []string{".vmdk"}},
	{"VHD", "", "", []string{".vhd", ".avhd"}},
	{"VHDX", "", "", []string{".vhdx", ".avhdx"}},
	{"VDI", "", "", []string{".vdi"}},
	{"qcow2", "", "", []string{".qcow2", ".qcow"}},
	{"OVA", "", "", []string{".ova"}},
}

// packedName matches the names of compressed files.
var packedName = regexp.MustCompile(`(?i)\.(gz|xz|zst)$`)

// flatExtent matches VMware's names for raw extent files.
var flatExtent = regexp.MustCompile(`(?i)-flat\.vmdk$`)

// isRaw returns an error if a file is unlikely to be a raw disk: it is empty, has the signature of an unsupported format, or has a name
// that suggests another format. Such a file is treated as a raw disk only if the user requests that.
func isRaw(name string, head []byte) error {
	if len(head) == 0 {
		return fault.New(fault.Invalid, "the file is empty: its copy or download was interrupted, or it is not a disk")
	}
	for _, f := range foreignFormats {
		if f.magic != "" && bytes.HasPrefix(head, []byte(f.magic)) {
			return f.refuse("detected by the signature at the start of the file")
		}
	}
	name = strings.ToLower(name)
	for _, f := range foreignFormats {
		for _, extension := range f.extensions {
			if filepath.Ext(name) == extension && !flatExtent.MatchString(name) {
				return f.refuse("judging by the file name only; the content does not match that format, so the file is damaged or misnamed")
			}
		}
	}
	return nil
}

func (f foreignFormat) refuse(reason string) error {
	hint := f.hint
	if hint != "" {
		hint += ", or "
	}
	return fault.New(fault.Unsupported, "this is not a raw disk but %s (%s): %suse `--from raw` if it really is a raw disk",
		f.name, reason, hint)
}
