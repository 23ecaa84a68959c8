package vmdk

import (
	"bufio"
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// maxDescriptor limits the size of a descriptor, in bytes. Real descriptors are shorter than a thousand bytes.
const maxDescriptor = 1 << 20

// noParent is the parentCID of a disk that has no parent.
const noParent = 0xffffffff

// Extent is a line of the descriptor: a range of the disk and the file that holds it.
type Extent struct {
	Access  string `json:"access"` // RW, RDONLY, NOACCESS
	Sectors int64  `json:"sectors"`
	Type    string `json:"type"`             // FLAT, SPARSE, ZERO, VMFS, VMFSSPARSE, SESPARSE
	File    string `json:"file,omitempty"`   // the file name, converted to UTF-8
	Offset  int64  `json:"offset,omitempty"` // for FLAT: the offset into the file, in sectors
}

// Descriptor is the text that describes a disk (VMware: Virtual Disk Format 5.0, "The Descriptor File").
type Descriptor struct {
	CID, ParentCID uint32
	CreateType     string
	ParentHint     string // the parent's path when this disk was created
	Extents        []Extent
	Settings       map[string]string // ddb.*

	text      []byte
	isUnicode bool              // the file has a byte order mark; text is then in UTF-8
	stored    map[string]string // the extents' file names before decoding, by their decoded names
}

// HasParent reports whether the disk has a parent, which supplies the data for the disk's holes.
func (d *Descriptor) HasParent() bool { return d.ParentCID != noParent }

// extentLine matches the access mode, the size in sectors and the type, then optionally a quoted file name and an offset. The name may
// contain spaces.
var extentLine = regexp.MustCompile(`^(RW|RDONLY|NOACCESS)\s+(\d+)\s+([A-Z0-9]+)(?:\s+"([^"]*)"(?:\s+(\d+))?)?(?:\s.*)?$`)

// parseDescriptor parses the text, which may be padded with zeros. Errors name the line.
func parseDescriptor(text []byte) (*Descriptor, error) {
	text, isUnicode := plainText(text)
	if len(text) > maxDescriptor {
		return nil, fault.New(fault.Invalid, "the VMDK descriptor has %d bytes, and at most %d are supported", len(text), maxDescriptor)
	}
	d := &Descriptor{ParentCID: noParent, Settings: map[string]string{}, text: bytes.Clone(text), isUnicode: isUnicode}
	charset := ""
	lines := bufio.NewScanner(bytes.NewReader(text))
	lines.Buffer(nil, maxDescriptor)
	for number := 1; lines.Scan(); number++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if err := d.line(line, &charset); err != nil {
			return nil, fmt.Errorf("line %d of the VMDK descriptor: %w", number, err)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fault.New(fault.Invalid, "read the descriptor: %v", err)
	}
	if d.CreateType == "" || len(d.Extents) == 0 {
		return nil, fault.New(fault.Invalid, "the VMDK descriptor has no createType or no extent: it is truncated, or is not a descriptor")
	}
	return d, d.decode(charset)
}

// withLineFeeds converts line endings to line feeds if all lines of the text end with a bare carriage return.
func withLineFeeds(text []byte) []byte {
	if bytes.IndexByte(text, '\n') >= 0 {
		return text
	}
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}

func (d *Descriptor) line(line string, charset *string) error {
	if match := extentLine.FindStringSubmatch(line); match != nil {
		return d.extent(match)
	}
	key, value, found := strings.Cut(line, "=")
	if !found {
		return fault.New(fault.Invalid, "the VMDK descriptor line %q is neither an extent nor a setting", line)
	}
	key, value = strings.TrimSpace(key), strings.Trim(strings.TrimSpace(value), `"`)
	var err error
	switch {
	case strings.EqualFold(key, "CID"):
		d.CID, err = parseCID(value)
	case strings.EqualFold(key, "parentCID"):
		d.ParentCID, err = parseCID(value)
	case strings.EqualFold(key, "createType"):
		d.CreateType = value
	case strings.EqualFold(key, "parentFileNameHint"):
		d.ParentHint = value
	case strings.EqualFold(key, "encoding"):
		*charset = value
	case strings.EqualFold(key, "version"):
		if value != "1" && value != "2" && value != "3" && value != "4" {
			err = fault.New(fault.Unsupported, "unknown version %q", value)
		}
	case strings.HasPrefix(strings.ToLower(key), "ddb."):
		d.Settings[key] = value
	}
	return err
}

func parseCID(value string) (uint32, error) {
	n, err := strconv.ParseUint(value, 16, 32)
	if err != nil {
		return 0, fault.New(fault.Invalid, "the VMDK content id %q is not a 32-bit hexadecimal number", value)
	}
	return uint32(n), nil
}

func (d *Descriptor) extent(match []string) error {
	e := Extent{Access: match[1], Type: match[3], File: match[4]}
	var err error
	if e.Sectors, err = sectors(match[2]); err != nil {
		return err
	}
	if e.Sectors == 0 {
		return fault.New(fault.Invalid, "the extent has no sectors")
	}
	if match[5] != "" {
		if e.Offset, err = sectors(match[5]); err != nil {
			return err
		}
	}
	if e.Type != "ZERO" && e.File == "" {
		return fault.New(fault.Invalid, "the VMDK extent of type %s has no file name", e.Type)
	}
	if len(d.Extents) >= maxExtents {
		return fault.New(fault.Invalid, "the VMDK descriptor lists more than %d extents", maxExtents)
	}
	d.Extents = append(d.Extents, e)
	return nil
}

// maxExtents limits the number of open files. It is twice the number of 2 GiB extents in a 2 TiB disk.
const maxExtents = 2048

// maxSectors ensures that all byte offsets, and the sums of extent sizes, fit in 63 bits.
const maxSectors = 1 << 50

func sectors(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n > maxSectors {
		return 0, fault.New(fault.Invalid, "the extent's sector count %s is invalid or greater than %d", text, int64(maxSectors))
	}
	return n, nil
}

// decode converts file names to UTF-8. VMware writes them in the host's character set and names that character set in the descriptor, such
// as "windows-949-2000" on a Korean Windows.
func (d *Descriptor) decode(charset string) (err error) {
	known := charsetOf(charset)
	if known == nil || d.isUnicode {
		return nil
	}
	decoder := known.NewDecoder()
	d.stored = map[string]string{}
	for n, e := range d.Extents {
		d.Extents[n].File, err = decoder.String(e.File)
		d.stored[d.Extents[n].File] = e.File
		if err != nil {
			return fault.New(fault.Invalid, "file name of extent %d is not in the encoding %s: %v", n+1, charset, err)
		}
	}
	if d.ParentHint, err = decoder.String(d.ParentHint); err != nil {
		return fault.New(fault.Invalid, "parentFileNameHint is not in the encoding %s: %v", charset, err)
	}
	return nil
}

// describe returns the descriptor for a new disk with one extent. It uses the geometry that VMware gives to disks of more than a few GiB:
// 255 heads and 63 sectors.
func describe(createType, extentType, file string, size int64, cid uint32) []byte {
	var b bytes.Buffer
	total := size / SectorSize
	fmt.Fprintf(&b, "# Disk DescriptorFile\nversion=1\nencoding=\"UTF-8\"\nCID=%08x\nparentCID=ffffffff\ncreateType=%q\n\n", cid, createType)
	fmt.Fprintf(&b, "# Extent description\nRW %d %s \"%s\"\n\n", total, extentType, file)
	fmt.Fprintf(&b,
		"# The Disk Data Base\n#DDB\n\nddb.virtualHWVersion = \"4\"\nddb.geometry.cylinders = \"%d\"\nddb.geometry.heads = \"255\"\n"+
			"ddb.geometry.sectors = \"63\"\nddb.adapterType = \"lsilogic\"\n", min(max(total/(255*63), 1), 65535))
	return b.Bytes()
}

// Resized returns the descriptor's text with a new size, in bytes, for its only extent.
func (d *Descriptor) Resized(size int64) []byte {
	lines := strings.Split(string(d.text), "\n")
	for n, line := range lines {
		if match := extentLine.FindStringSubmatchIndex(strings.TrimSpace(line)); match != nil {
			lead := strings.Index(line, strings.TrimSpace(line))
			lines[n] = line[:lead+match[4]] + strconv.FormatInt(size/SectorSize, 10) + line[lead+match[5]:]
		}
	}
	if d.isUnicode {
		lines[0] = userfile.ByteOrderMark + lines[0]
	}
	return []byte(strings.Join(lines, "\n"))
}
