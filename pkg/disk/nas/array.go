package nas

import (
	"cmp"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Array is an md array.
type Array struct {
	Name     string        `json:"name"` // the name in the superblock, or else the start of the UUID
	UUID     string        `json:"uuid"`
	Level    string        `json:"level"`
	Size     storage.Bytes `json:"size_bytes"`
	Slots    int           `json:"slots"`
	Present  int           `json:"present"`            // the number of slots that have an up-to-date member
	Outdated []string      `json:"outdated,omitempty"` // disks that left the array earlier, and are not used
	System   bool          `json:"system,omitempty"`   // the array contains the NAS's operating system or swap
	Warning  string        `json:"warning,omitempty"`
	Problem  string        `json:"problem,omitempty"` // why the array cannot be started

	newest  *member
	all     []*member
	members []*member // indexed by slot; nil for a missing member
}

const (
	levelLinear   = -1
	leftSymmetric = 2 // the default layout of RAID5 and RAID6
)

var errNeedsKernel = errors.New("this part of the array cannot be read until the kernel has assembled the array")

// newArray combines the members that have one UUID.
func newArray(all []*member) *Array {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b *member) int { return cmp.Compare(b.events, a.events) })
	m := all[0]
	a := &Array{
		Name: cmp.Or(m.name, m.uuid[:8]), UUID: m.uuid, Level: fmt.Sprintf("raid%d", m.level), Slots: m.slots,
		newest: m, all: all, members: make([]*member, m.slots),
	}
	if m.level == levelLinear {
		a.Level = "linear"
	}
	for _, other := range all {
		switch {
		case other.slot < 0 || other.slot >= a.Slots:
		case m.events-other.events > a.eventMargin():
			a.Outdated = append(a.Outdated, other.disk.Name)
		case a.members[other.slot] == nil:
			a.members[other.slot] = other
			a.Present++
		}
	}
	a.Size = storage.Bytes(a.size())
	switch {
	case m.reshaping:
		a.Problem = "its reshape was interrupted: first let the NAS or mdadm finish the reshape (this writes to the disks)"
	case !a.hasAllData():
		a.Problem = fmt.Sprintf("only %d of its %d disks are attached and up to date, which is too few: attach the others", a.Present, a.Slots)
	case a.isDirtyAndDegraded():
		a.Warning = "it was not stopped cleanly and is missing a disk, so files stored near the last writes may be damaged"
	}
	return a
}

// eventMargin returns the number of events by which a member's event count may lag. A power cut can interrupt the update of
// the superblocks, so md tolerates a lag of one. No lag is tolerated in a mirror, because a single member is enough to read
// it.
func (a *Array) eventMargin() uint64 {
	if a.newest.level == 1 {
		return 0
	}
	return 1
}

func (a *Array) parity() int {
	switch a.newest.level {
	case 4, 5:
		return 1
	case 6:
		return 2
	}
	return 0
}

func (a *Array) isDirtyAndDegraded() bool {
	return a.parity() > 0 && a.Present < a.Slots && a.newest.dirty
}

// copies returns the number of copies in a RAID10: its near copies times its far copies.
func (a *Array) copies() int { return max(1, (a.newest.layout&0xff)*(a.newest.layout>>8&0xff)) }

func (a *Array) hasAllData() bool {
	switch a.newest.level {
	case 1:
		return a.Present > 0
	case 10: // the copies of a chunk are in neighbouring slots
		for first := range a.Slots {
			lost := true
			for i := range min(a.copies(), a.Slots) {
				lost = lost && a.members[(first*a.copies()+i)%a.Slots] == nil
			}
			if lost {
				return false
			}
		}
		return true
	}
	return a.Present > 0 && a.Present >= a.Slots-a.parity()
}

func (a *Array) size() (total int64) {
	switch m := a.newest; m.level {
	case 1:
		return m.used
	case 10:
		return m.used * int64(a.Slots) / int64(a.copies())
	case 0, levelLinear:
		for _, m := range a.members {
			if m != nil {
				total += m.data.Size()
			}
		}
		return total
	default:
		return m.used * int64(max(0, a.Slots-a.parity()))
	}
}

// ReadAt reads the array without the kernel, so that listing its contents does not start the array. It knows the default layouts and
// reconstructs one missing disk. That suffices to name the contents; user data is never read through it.
func (a *Array) ReadAt(buf []byte, at int64) (n int, err error) {
	m := a.newest
	switch {
	case a.Problem != "" || at < 0:
		return 0, errNeedsKernel
	case m.level == 1:
		if err := readCopy(a.members, buf, at); err != nil {
			return 0, err
		}
		return len(buf), nil
	case m.level == levelLinear:
		return a.members[0].data.ReadAt(buf, at)
	case m.chunk < 4096:
		return 0, errNeedsKernel
	}
	for n < len(buf) {
		chunk, within := (at+int64(n))/m.chunk, (at+int64(n))%m.chunk
		part := buf[n:][:min(int64(len(buf)-n), m.chunk-within)]
		if err := a.readChunk(part, chunk, within); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// readChunk reads from one chunk of a striped array (md(4)).
func (a *Array) readChunk(buf []byte, chunk, within int64) error {
	m, slots, parity := a.newest, int64(a.Slots), int64(a.parity())
	switch copies := int64(a.copies()); {
	case m.level == 0:
		return readCopy(a.members[chunk%slots:][:1], buf, chunk/slots*m.chunk+within)
	case m.level == 10 && m.layout>>8 == 1 && slots%copies == 0:
		return readCopy(a.members[chunk*copies%slots:][:copies], buf, chunk*copies/slots*m.chunk+within)
	case m.level != 5 && m.level != 6 || m.layout != leftSymmetric || slots <= parity:
		return errNeedsKernel
	}
	stripe := chunk / (slots - parity)
	p, at := slots-1-stripe%slots, stripe*m.chunk+within
	slot := (p + parity + chunk%(slots-parity)) % slots
	if readCopy(a.members[slot:][:1], buf, at) == nil {
		return nil
	}
	clear(buf)
	other := make([]byte, len(buf))
	for i := range slots {
		if isQ := parity == 2 && i == (p+1)%slots; i == slot || isQ {
			continue
		}
		if err := readCopy(a.members[i:][:1], other, at); err != nil {
			return err
		}
		subtle.XORBytes(buf, buf, other)
	}
	return nil
}

// readCopy reads from the first member that is present and readable.
func readCopy(members []*member, buf []byte, at int64) error {
	err := io.ErrUnexpectedEOF
	for _, m := range members {
		if m == nil {
			continue
		}
		if _, err = m.data.ReadAt(buf, at); err == nil {
			break
		}
	}
	return err
}
