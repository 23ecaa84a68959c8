package filecopy

import (
	"encoding/binary"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

// action is what a step does. A step names an entry of the current directory, which is at first the volume's root.
type action string

const (
	enter     action = "enter" // creates a directory if necessary, and makes it the current one
	leave     action = "leave" // gives the current directory its attributes
	remove    action = "remove"
	create    action = "create" // replaces an entry by an empty regular file of the given size, and opens it
	patch     action = "patch"  // opens a regular file, and gives it the size
	write     action = "write"
	closeFile action = "close"   // gives the open file its attributes
	special   action = "special" // replaces an entry by a symbolic link, pipe, socket or device
	link      action = "link"    // replaces an entry by a hard link to Target, a path from the root
	end       action = "end"
)

// step is a frame of a stream: the length of its JSON as a big-endian integer of 4 bytes, the JSON, and Length bytes of data. Names and
// values are bytes, because they need not be UTF-8.
type step struct {
	Do action `json:"do"`
	// Reached is the offset at which the sender can resume after this step.
	Reached uint64 `json:"reached,omitempty"`
	Name    []byte `json:"name,omitempty"`
	Target  []byte `json:"target,omitempty"`
	Size    uint64 `json:"size,omitempty"`

	Attributes attributes `json:"attributes,omitzero"`

	Offset uint64 `json:"offset,omitempty"`
	Length int    `json:"length,omitempty"`
	data   []byte

	// Seed chooses the samples of the Digest.
	Seed   uint64 `json:"seed,omitempty"`
	Digest []byte `json:"digest,omitempty"`
}

type attributes struct {
	Mode        uint32  `json:"mode"`
	UID         uint32  `json:"uid,omitempty"`
	GID         uint32  `json:"gid,omitempty"`
	Device      uint16  `json:"device,omitempty"`
	Seconds     uint32  `json:"s,omitempty"` // of the modification; CephFS has 32 bits for them
	Nanoseconds uint32  `json:"ns,omitempty"`
	Xattrs      []xattr `json:"xattrs,omitempty"` // sorted
}

type xattr struct {
	Name  []byte `json:"name"`
	Value []byte `json:"value,omitempty"`
}

// The limits of a stream.
const (
	maxStep     = 1 << 20
	maxData     = 4 << 20
	maxName     = 255
	maxTarget   = 4095
	maxPath     = 4096 // of a directory
	maxFileSize = 1 << 50
)

// isName accepts only the name of a directory entry. In CephFS, .snap leads to the snapshots.
func isName(name string) bool {
	return len(name) <= maxName && !strings.ContainsAny(name, "/\x00") && !slices.Contains([]string{"", ".", "..", ".snap"}, name)
}

func isACL(name string) bool {
	return name == "system.posix_acl_access" || name == "system.posix_acl_default"
}

// isCopied is false for Ceph's own attributes, which would let a sender choose a pool or a quota.
func isCopied(xattr string) bool {
	namespace, name, _ := strings.Cut(xattr, ".")
	return isACL(xattr) || slices.Contains([]string{"user", "trusted", "security"}, namespace) && name != "" && len(xattr) <= maxName &&
		!strings.Contains(name, "\x00")
}

// isValid checks a step without its context.
func (s step) isValid() bool {
	if slices.ContainsFunc(s.Attributes.Xattrs, func(x xattr) bool { return !isCopied(string(x.Name)) }) || s.Size > maxFileSize ||
		s.Length < 0 || s.Length > maxData || (s.Length > 0) != (s.Do == write) || s.Attributes.Mode > 0o177777 {
		return false
	}
	name, target := string(s.Name), string(s.Target)
	switch s.Do {
	case leave, write, closeFile, end:
		return true
	case enter, remove, create, patch:
		return isName(name)
	case link:
		return isName(name) && !slices.ContainsFunc(strings.Split(target, "/"), func(part string) bool { return !isName(part) })
	case special:
		switch s.Attributes.Mode & filetree.TypeMask {
		case filetree.Symlink:
			return isName(name) && target != "" && len(target) <= maxTarget && !strings.Contains(target, "\x00")
		case filetree.Pipe, filetree.Socket, filetree.BlockDevice, filetree.CharacterDevice:
			return isName(name)
		}
	}
	return false
}

func (s step) writeTo(out io.Writer) error {
	text, _ := json.Marshal(s) // it has only numbers and bytes
	if _, err := out.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...)); err != nil {
		return err
	}
	_, err := out.Write(s.data)
	return err
}

var errInvalid = fault.New(fault.Invalid, "the stream has an invalid step")

// decoder reads an untrusted stream, with fixed memory.
type decoder struct {
	in     io.Reader
	buffer []byte
}

// next returns a valid step, whose data is usable until the next call.
func (d *decoder) next() (s step, err error) {
	text, err := d.read(4)
	if err != nil {
		return s, err
	}
	length := binary.BigEndian.Uint32(text)
	if length > maxStep {
		return s, errInvalid
	}
	if text, err = d.read(int(length)); err != nil {
		return s, err
	}
	if json.Unmarshal(text, &s) != nil || !s.isValid() {
		return step{}, errInvalid
	}
	s.data, err = d.read(s.Length)
	return s, err
}

func (d *decoder) read(length int) ([]byte, error) {
	d.buffer = slices.Grow(d.buffer[:0], length)[:length]
	return d.buffer, content.ReadFull(d.in, d.buffer)
}
