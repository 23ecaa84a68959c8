package stack

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Description is a copy of a stack's definition, stored on the stack's own disks. It allows another machine to adopt the stack, and allows
// the original machine to recover the stack after losing its data directory.
type Description struct {
	// Serial increases with each change. If disks disagree, the highest serial wins.
	Serial uint64 `json:"serial"`
	// Machine is the name of the machine that wrote the description.
	Machine string `json:"machine"`
	// Stack is the result of the last finished plan. It is empty until the first plan has finished.
	Stack Stack `json:"stack"`
	// Plan is the plan in progress, or nil. Verified is the number of its finished steps.
	Plan     *plan.Plan `json:"plan,omitempty"`
	Verified int        `json:"verified,omitempty"`
}

// A disk has two slots for descriptions, after the partition table. They are written alternately, so one always survives a crash. The first
// partition starts at Edge.
const (
	DescriptionAt   = 64 * storage.KiB
	DescriptionRoom = 448 * storage.KiB
)

// DescriptionPlaces returns the offsets of the two slots.
func DescriptionPlaces() [2]storage.Bytes {
	return [2]storage.Bytes{DescriptionAt, DescriptionAt + DescriptionRoom}
}

// DescriptionMagic is the start of a description.
const DescriptionMagic = "holdfast-stack "

const (
	descriptionVersion = 1
	descriptionBlock   = 4 * storage.KiB  // writes are a multiple of this, the largest sector size
	maxDescriptionSize = 16 * storage.MiB // the limit applies to the uncompressed size
)

// Name returns the stack's name, even before its first plan has finished.
func (d Description) Name() string { return d.latest().Name }

// UUID returns the stack's UUID.
func (d Description) UUID() string { return d.latest().UUID }

// latest returns the stack as it will be after the plan in progress, or the current stack if there is no such plan.
func (d Description) latest() Stack {
	if d.Plan == nil {
		return d.Stack
	}
	s, err := Parse(d.Plan.State)
	if err != nil {
		return d.Stack
	}
	return s
}

// Same reports whether two descriptions are equal apart from their serials.
func (d Description) Same(other Description) bool {
	d.Serial, other.Serial = 0, 0
	x, err := json.Marshal(d)
	y, bad := json.Marshal(other)
	return err == nil && bad == nil && bytes.Equal(x, y)
}

// Encode returns the on-disk form: a text line with version, name, serial, length and checksum, then gzipped JSON, padded with zeros to a
// block. It returns fault.Range if that does not fit into a slot.
func (d Description) Encode() ([]byte, error) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if err := errors.Join(json.NewEncoder(w).Encode(d), w.Close()); err != nil {
		return nil, fmt.Errorf("encode the on-disk description of storage stack %s: %w", d.Name(), err)
	}
	head := fmt.Sprintf(DescriptionMagic+"%d %s %d %d", descriptionVersion, d.Name(), d.Serial, packed.Len())
	out := fmt.Appendf(nil, "%s %x\n", head, checksum(head, packed.Bytes()))
	out = append(out, packed.Bytes()...)
	if rest := len(out) % int(descriptionBlock); rest > 0 {
		out = append(out, make([]byte, int(descriptionBlock)-rest)...)
	}
	if len(out) > int(DescriptionRoom) {
		return nil, fault.New(fault.Range, "the on-disk description of storage stack %s needs %d bytes, but only %d are available",
			d.Name(), len(out), DescriptionRoom)
	}
	return out, nil
}

func checksum(head string, packed []byte) [sha256.Size]byte {
	return sha256.Sum256(slices.Concat([]byte(head), []byte{'\n'}, packed))
}

// ParseDescription parses the output of Encode, ignoring trailing data. It returns fault.NotFound if there is no description, fault.Invalid
// if it is torn or damaged, and fault.Unsupported for a later version.
func ParseDescription(data []byte) (Description, error) {
	if !bytes.HasPrefix(data, []byte(DescriptionMagic)) {
		return Description{}, fault.New(fault.NotFound, "no storage stack description found")
	}
	line, _, whole := bytes.Cut(data[:min(len(data), int(descriptionBlock))], []byte{'\n'})
	fields := strings.Split(string(line[len(DescriptionMagic):]), " ")
	version, err := strconv.Atoi(fields[0])
	if err == nil && version > descriptionVersion {
		return Description{}, fault.New(fault.Unsupported,
			"the storage stack description on the disk has format version %d, but this program supports "+
				"version %d: use the version of Holdfast that wrote it, or a later one", version, descriptionVersion)
	}
	if !whole || len(fields) != 5 || version != descriptionVersion {
		return Description{}, fault.New(fault.Invalid,
			"the storage stack description on the disk has an invalid header %q", line[:min(len(line), 100)])
	}
	serial, bad := strconv.ParseUint(fields[2], 10, 64)
	length, err := strconv.Atoi(fields[3])
	packed := data[len(line)+1:]
	if err := errors.Join(bad, err); err != nil || length < 0 || length > len(packed) {
		return Description{}, fault.New(fault.Invalid,
			"the storage stack description on the disk has an invalid header %q, followed by %d bytes: %w",
			line, len(packed), err)
	}
	packed = packed[:length]
	if head, sum, _ := strings.Cut(string(line), " "+fields[4]); sum != "" || fmt.Sprintf("%x", checksum(head, packed)) != fields[4] {
		return Description{}, fault.New(fault.Invalid, "the storage stack description on the disk has the wrong checksum")
	}
	d, err := unpack(packed)
	if err == nil && (d.Serial != serial || d.Name() != fields[1]) {
		err = fault.New(fault.Invalid, "the storage stack description is inconsistent")
	}
	return d, err
}

func unpack(packed []byte) (Description, error) {
	var d Description
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(r, int64(maxDescriptionSize))).Decode(&d)
	}
	if err == nil && d.Plan != nil {
		err = d.Plan.Check()
	}
	if err != nil {
		return Description{}, fault.New(fault.Invalid, "read the storage stack description: %w", err)
	}
	if d.Verified < 0 || d.Plan != nil && d.Verified > len(d.Plan.Steps) || checkName(d.Name()) != nil || d.UUID() == "" {
		return Description{}, fault.New(fault.Invalid, "the storage stack description is inconsistent")
	}
	return d, nil
}
