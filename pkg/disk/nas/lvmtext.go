package nas

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"regexp"
	"strconv"
	"strings"
)

// section is a block of LVM's metadata text. LVM itself cannot be used to read the text: it needs running arrays, and rejects a whole
// volume group if one volume has a QNAP-specific type.
type section struct {
	name     string
	values   map[string][]string // a scalar is stored as a list with one element
	children []*section
}

const (
	maxMetadata = 4 << 20
	maxNesting  = 8
)

var lvmToken = regexp.MustCompile(`#[^\n]*|"(?:[^"\\]|\\.)*"|[{}\[\]=]|[^\s{}\[\]=,"#\x00]+`)

// parseSections parses LVM's metadata text. It returns nil if the text is malformed.
func parseSections(text string) *section {
	var tokens []string
	for _, token := range lvmToken.FindAllString(text, -1) {
		if token[0] != '#' {
			tokens = append(tokens, token)
		}
	}
	open := []*section{{values: map[string][]string{}}}
	for len(tokens) > 0 {
		current := open[len(open)-1]
		switch {
		case tokens[0] == "}" && len(open) > 1:
			open, tokens = open[:len(open)-1], tokens[1:]
		case len(tokens) > 1 && tokens[1] == "{" && len(open) < maxNesting:
			child := &section{name: printable(tokens[0]), values: map[string][]string{}}
			current.children, open, tokens = append(current.children, child), append(open, child), tokens[2:]
		case len(tokens) > 2 && tokens[1] == "=":
			key := tokens[0]
			current.values[key], tokens = cutValue(tokens[2:])
		default:
			return nil
		}
	}
	if len(open) != 1 {
		return nil
	}
	return open[0]
}

// cutValue takes a scalar or a list from the start of tokens.
func cutValue(tokens []string) (value, rest []string) {
	if tokens[0] != "[" {
		return []string{strings.Trim(tokens[0], `"`)}, tokens[1:]
	}
	for i, token := range tokens[1:] {
		if token == "]" {
			return value, tokens[i+2:]
		}
		value = append(value, strings.Trim(token, `"`))
	}
	return nil, nil
}

func (s *section) text(key string) string { return printable(strings.Join(s.values[key], " ")) }

// number returns a numeric value of the section, or 0 if the value is absent, negative or implausibly large.
func (s *section) number(key string) int64 { return parseNumber(s.text(key)) }

func parseNumber(text string) int64 {
	n, err := strconv.ParseUint(text, 10, 48)
	if err != nil {
		return 0
	}
	return int64(n)
}

// list returns the children of the named child.
func (s *section) list(name string) []*section {
	for _, child := range s.children {
		if child.name == name {
			return child.children
		}
	}
	return nil
}

// readPV returns the ID of the physical volume in r, or "" if there is none. It also returns the volume group, or nil if the metadata is
// absent or damaged. The format is in lib/format_text/layout.h of LVM2.
func readPV(r io.ReaderAt) (id string, group *section) {
	le, head := binary.LittleEndian, make([]byte, 4*sector)
	if _, err := r.ReadAt(head, 0); err != nil {
		return "", nil
	}
	for ; len(head) > 0; head = head[sector:] {
		header := le.Uint32(head[20:])
		if !bytes.HasPrefix(head, []byte("LABELONE")) || header > sector-40 {
			continue
		}
		id = string(head[header:][:32])
		ends := 0 // the list of data areas and the list of metadata areas each end with zeros
		for areas := head[header+40 : sector]; len(areas) >= 16 && ends < 2 && group == nil; areas = areas[16:] {
			if at := int64(le.Uint64(areas)); at == 0 {
				ends++
			} else if ends == 1 {
				group = readMetadataArea(r, at)
			}
		}
		return id, group
	}
	return "", nil
}

// readMetadataArea reads the current text from a ring buffer that starts with a header of one sector.
func readMetadataArea(r io.ReaderAt, at int64) *section {
	le, header := binary.LittleEndian, make([]byte, sector)
	if _, err := r.ReadAt(header, at); err != nil || string(header[4:20]) != " LVM2 x[5A%r0N*>" {
		return nil
	}
	ring, offset, size := le.Uint64(header[32:]), le.Uint64(header[40:]), le.Uint64(header[48:])
	if size > maxMetadata || offset >= ring {
		return nil
	}
	text, first := make([]byte, size), min(size, ring-offset)
	if _, err := r.ReadAt(text[:first], at+int64(offset)); err != nil {
		return nil
	}
	if _, err := r.ReadAt(text[first:], at+sector); err != nil || lvmChecksum(text) != le.Uint32(header[56:]) {
		return nil
	}
	if top := parseSections(string(text)); top != nil && len(top.children) > 0 {
		return top.children[0]
	}
	return nil
}

// lvmChecksum computes CRC-32 with LVM's initial value and without inversions.
func lvmChecksum(data []byte) uint32 {
	return ^crc32.Update(^uint32(0xf597a6cf), crc32.IEEETable, data)
}
