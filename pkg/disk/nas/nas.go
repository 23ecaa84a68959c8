// Package nas recognises the disks of a Synology, a QNAP or another NAS with mdadm, and mounts their volumes so that the owner can copy the
// data.
//
// Invariant: it opens disks only read-only, and passes only read-only loop devices to the kernel's other drivers.
//
// It must not import the services.
package nas

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// The kinds of sets.
const (
	Synology = "Synology"
	QNAP     = "QNAP"
	Plain    = "mdadm"
)

// Set groups the disks that belong to one NAS.
type Set struct {
	ID      string    `json:"id"` // the start of the UUID of its first array
	Kind    string    `json:"kind"`
	Host    string    `json:"host,omitempty"` // the NAS's host name, from its arrays
	Disks   []string  `json:"disks"`          // current kernel names
	Arrays  []*Array  `json:"arrays"`
	Volumes []*Volume `json:"volumes"`
	Mounts  []string  `json:"mounts,omitempty"`

	disks []storage.Disk
}

// String names the set, such as `Synology NAS "DiskStation" (3f2a9c01)`.
func (s *Set) String() string {
	if s.Host == "" {
		return fmt.Sprintf("%s NAS (%s)", s.Kind, s.ID)
	}
	return fmt.Sprintf("%s NAS %q (%s)", s.Kind, s.Host, s.ID)
}

// Machine is the machine that the disks are attached to.
type Machine struct {
	Root    string // as in disk.Config
	Scanner *disk.Scanner
	Run     command.Runner
}

// Find returns the sets on the given disks, and an error for each disk that it could not read. It omits Holdfast's own stacks, and plain
// arrays that this machine has mounted for itself.
func (m Machine) Find(ctx context.Context, disks []storage.Disk) (sets []*Set, unread []error) {
	var members []*member
	var readers []io.Closer
	defer func() {
		for _, r := range readers {
			_ = r.Close()
		}
	}()
	for _, d := range disks {
		if d.Size == 0 || d.ID.OfPart() || ctx.Err() != nil {
			continue
		}
		r, err := m.Scanner.Open(d)
		if err != nil {
			unread = append(unread, err)
			continue
		}
		readers = append(readers, r)
		found, err := readMembers(d, r)
		if err != nil {
			unread = append(unread, fmt.Errorf("read disk %s: %w", d.Name, err))
		}
		members = append(members, found...)
	}
	for _, s := range combine(members) {
		if m.findMounts(s) || s.Kind != Plain || len(s.Mounts) == 0 {
			sets = append(sets, s)
		}
	}
	return sets, unread
}

// readMembers looks for members in the partitions of a disk, and otherwise on the whole disk.
func readMembers(d storage.Disk, r io.ReaderAt) (members []*member, err error) {
	magic := make([]byte, len(stack.DescriptionMagic))
	for _, at := range []storage.Bytes{stack.DescriptionAt, stack.DescriptionAt + stack.DescriptionRoom} {
		if _, err := r.ReadAt(magic, int64(at)); err == nil && string(magic) == stack.DescriptionMagic {
			return nil, nil
		}
	}
	places := slices.SortedFunc(slices.Values(d.Partitions), func(a, b storage.Partition) int { return cmp.Compare(a.Start, b.Start) })
	for i, p := range append(places, storage.Partition{Size: d.Size}) {
		if i == len(places) && len(members) > 0 {
			break
		}
		m, failed := readMember(io.NewSectionReader(r, int64(p.Start), int64(p.Size)), int64(p.Size))
		err = cmp.Or(err, failed)
		if m != nil {
			m.disk, m.start, m.position = d, int64(p.Start), len(members)
			members = append(members, m)
		}
	}
	return members, err
}

// combine builds the sets. Arrays belong to one set if they share a disk or a volume group.
func combine(members []*member) (sets []*Set) {
	byUUID := map[string][]*member{}
	for _, m := range members {
		byUUID[m.uuid] = append(byUUID[m.uuid], m)
	}
	owners := map[string]*Set{} // keyed by disk name or volume group ID
	for _, uuid := range slices.Sorted(maps.Keys(byUUID)) {
		a := newArray(byUUID[uuid])
		s := &Set{Arrays: []*Array{a}}
		var keys []string
		if _, group := readPV(a); group != nil {
			keys = append(keys, "group "+group.text("id"))
		}
		for _, m := range a.all {
			keys = append(keys, m.disk.Name)
		}
		for _, key := range keys {
			if other := owners[key]; other != nil && other != s {
				s.Arrays = append(s.Arrays, other.Arrays...)
				sets = slices.DeleteFunc(sets, func(x *Set) bool { return x == other })
				for key, owner := range owners {
					if owner == other {
						owners[key] = s
					}
				}
			}
			owners[key] = s
		}
		sets = append(sets, s)
	}
	for _, s := range sets {
		s.describe()
	}
	return slices.DeleteFunc(sets, func(s *Set) bool { // omit Holdfast's own stacks, even if they have no on-disk description
		return slices.ContainsFunc(s.Volumes, func(v *Volume) bool { return strings.HasPrefix(v.Name, "hf-") })
	})
}

// describe derives the other fields from the arrays.
func (s *Set) describe() {
	slices.SortFunc(s.Arrays, func(a, b *Array) int {
		return cmp.Or(cmp.Compare(a.newest.position, b.newest.position), cmp.Compare(a.UUID, b.UUID))
	})
	s.ID = s.Arrays[0].UUID[:8]
	for _, a := range s.Arrays {
		if host, _, named := strings.Cut(a.newest.name, ":"); named && host != "any" {
			s.Host = cmp.Or(s.Host, host)
		}
		for _, m := range a.all {
			if !slices.Contains(s.Disks, m.disk.Name) {
				s.Disks, s.disks = append(s.Disks, m.disk.Name), append(s.disks, m.disk)
			}
		}
	}
	slices.Sort(s.Disks)
	open := func(a *Array) io.ReaderAt { return a }
	s.Kind = recognise(s.Arrays, findVolumes(s.Arrays, open))
	for _, a := range s.Arrays {
		if a.System = isSystem(s.Kind, a); a.System {
			a.Problem, a.Warning = "", ""
		}
	}
	s.readVolumes(open)
}

// readVolumes lists the volumes that may contain user data.
func (s *Set) readVolumes(open opener) {
	s.Volumes = []*Volume{}
	for _, v := range findVolumes(s.Arrays, open) {
		_, name, _ := strings.Cut(v.Name, "/")
		if v.FileSystem == "swap" || name == synologyReserved || s.Kind == QNAP && (name == "lv544" || name == "lv1312") {
			continue
		}
		if s.Kind == QNAP && v.thin {
			v.Problem = qnapPool
		}
		s.Volumes = append(s.Volumes, v)
	}
}

const synologyReserved = "syno_vg_reserved_area"

// synologyLabel matches the labels that DSM gives to file systems: "1.42.6-25556" for ext4, "2018.09.07-19:51:00 v23739" for btrfs.
var synologyLabel = regexp.MustCompile(`^1\.4\d\.\d+-\d{3,5}$|^\d{4}\.\d\d\.\d\d-\d\d:\d\d:\d\d v\d+$`)

// The sizes of arrays that the vendors put on every disk.
const (
	synologySwap = 2097088 * storage.KiB
	qnapSystem   = 530048 * storage.KiB
)

func recognise(arrays []*Array, volumes []*Volume) string {
	for _, v := range volumes {
		if v.qnap {
			return QNAP
		}
		if strings.HasSuffix(v.Name, "/"+synologyReserved) || synologyLabel.MatchString(v.Label) {
			return Synology
		}
	}
	for _, a := range arrays {
		switch m := a.newest; {
		case m.level != 1:
		case m.position == 0 && (a.Size == qnapSystem || m.version == "1.0" && m.number() == "9"):
			return QNAP
		case m.position == 1 && m.version == "0.90" && a.Size == synologySwap:
			return Synology
		}
	}
	return Plain
}

// isSystem reports whether an array contains the operating system or swap. Both vendors mirror these over all disks, in more slots than
// there are disks. The data is in the third array of a disk, and on a Synology also in the later ones.
func isSystem(kind string, a *Array) bool {
	m := a.newest
	switch {
	case m.level != 1:
		return false
	case kind == Synology:
		return m.position < 2 && m.version == "0.90"
	case kind == QNAP:
		return slices.Contains([]string{"9", "13", "256", "321", "322"}, m.number()) ||
			m.version == "0.90" && m.position != 2 && a.Size <= qnapSystem+storage.MiB // old firmware, whose arrays have no names
	}
	return false
}
