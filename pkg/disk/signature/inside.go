package signature

import (
	"encoding/binary"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Volume is the content kind that Inside reports for a logical volume.
const Volume = "volume"

// maxDepth is the maximum number of nested layers that are inspected: a partition, an array and a volume group.
const maxDepth = 3

// Inside lists the contents of a partition, so that a user can decide whether it is still needed. The list contains the file system and any
// enclosing arrays and volume groups, the outermost first. The contents of a striped array are only visible on its first disk. Unreadable
// parts are omitted.
func Inside(r io.ReaderAt, size int64) []storage.Content { return probeNested(r, size, maxDepth) }

func probeNested(r io.ReaderAt, size int64, depth int) []storage.Content {
	found, _ := Probe(r, size)
	if depth == 0 {
		return found
	}
	var all []storage.Content
	for _, c := range found {
		all = append(all, c)
		switch c.Kind {
		case "md":
			all = append(all, probeMember(r, size, c, depth)...)
		case "lvm2":
			all = append(all, probeVolumeGroup(r, size, c, depth)...)
		}
	}
	return all
}

// probeMember inspects the data of an array's member (linux/raid/md_p.h: data_offset and data_size in sectors).
func probeMember(r io.ReaderAt, size int64, c storage.Content, depth int) []storage.Content {
	sb := make([]byte, 256)
	if _, err := r.ReadAt(sb, c.Offset); err != nil || binary.LittleEndian.Uint32(sb[4:]) != 1 {
		return nil // older superblocks come after the data, which the probe has already seen
	}
	begin, length := binary.LittleEndian.Uint64(sb[128:]), binary.LittleEndian.Uint64(sb[136:])
	if begin == 0 || begin > uint64(size)>>9 || length > uint64(size)>>9-begin {
		return nil
	}
	found := probeNested(io.NewSectionReader(r, int64(begin)<<9, int64(length)<<9), int64(length)<<9, depth-1)
	if level := int32(binary.LittleEndian.Uint32(sb[72:])); level != 1 {
		return dropUnknown(found) // this member may start in the middle of the data
	}
	return found
}

// dropUnknown filters out unrecognised data.
func dropUnknown(list []storage.Content) (kept []storage.Content) {
	for _, c := range list {
		if c.Kind != Data && c.Kind != DOS {
			kept = append(kept, c)
		}
	}
	return kept
}

// Patterns for parts of LVM's metadata: a group's volumes with their first segment, and the start of a physical volume's extents.
var (
	extentSize = regexp.MustCompile(`(?m)^extent_size = ([0-9]{1,12})$`)
	physical   = regexp.MustCompile(`(?s)(pv[0-9]+) \{\nid = "([A-Za-z0-9-]+)".*?\npe_start = ([0-9]{1,15})`)
	volume     = regexp.MustCompile(`(?s)\n([A-Za-z0-9+_.-]+) \{\nid = "[A-Za-z0-9-]+"\n(?:[^{}]*\n)?segment1 \{(.*?)\n\}`)
	stripe     = regexp.MustCompile(`stripes = \[\s*"(pv[0-9]+)", ([0-9]{1,12})`)
)

// probeVolumeGroup lists the volumes of a volume group, and inspects each volume that starts on this physical volume.
func probeVolumeGroup(r io.ReaderAt, size int64, c storage.Content, depth int) []storage.Content {
	p := &prober{reader: r, size: size}
	p.head = p.read(0, min(size, Head))
	sector := p.at(c.Offset, 512)
	if sector == nil {
		return nil
	}
	header := binary.LittleEndian.Uint32(sector[20:])
	if header < 32 || header > 400 {
		return nil
	}
	metadata := normalizeLVMText(p.metadataText(c.Offset&^(4*512-1), sector[header+40:]))
	begins := extentOffsets(metadata, c.UUID)
	var all []storage.Content
	for _, m := range volume.FindAllStringSubmatch(metadata, -1) {
		all = append(all, storage.Content{Kind: Volume, Label: m[1]})
		first := stripe.FindStringSubmatch(m[2])
		if first == nil {
			continue
		}
		at, here := begins[first[1]]
		extent, _ := strconv.ParseInt(first[2], 10, 64)
		if at += extent * begins[""]; !here || at <= 0 || at >= size {
			continue
		}
		all = append(all, dropUnknown(probeNested(io.NewSectionReader(r, at, size-at), size-at, depth-1))...)
	}
	return all
}

// extentOffsets finds the physical volume with the given ID and returns the byte offset at which its extents start, keyed by its name in
// the volume group. The entry for the key "" holds the extent size.
func extentOffsets(metadata, id string) map[string]int64 {
	begins := map[string]int64{}
	if m := extentSize.FindStringSubmatch(metadata); m != nil {
		n, _ := strconv.ParseInt(m[1], 10, 64)
		begins[""] = n << 9
	}
	for _, m := range physical.FindAllStringSubmatch(metadata, -1) {
		if strings.ReplaceAll(m[2], "-", "") == strings.ReplaceAll(id, "-", "") {
			n, _ := strconv.ParseInt(m[3], 10, 64)
			begins[m[1]] = n << 9
		}
	}
	return begins
}

// normalizeLVMText strips indentation, comments and blank lines from LVM's metadata text.
func normalizeLVMText(data []byte) string {
	var lines []string
	for line := range strings.Lines(string(data)) {
		line, _, _ = strings.Cut(line, "\t#")
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}
