package nas

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// Volume is a logical volume, or an array without LVM.
type Volume struct {
	Name       string        `json:"name"` // "vg1/volume_1", or the array's name
	Size       storage.Bytes `json:"size_bytes"`
	FileSystem string        `json:"file_system,omitempty"` // "" if unknown
	Label      string        `json:"label,omitempty"`
	Used       storage.Bytes `json:"used_bytes,omitempty"`
	Device     string        `json:"device,omitempty"`  // the volume's read-only device, set by Mount
	Mount      string        `json:"mount,omitempty"`   // the mount point, set by Mount
	Problem    string        `json:"problem,omitempty"` // why the volume cannot be mounted

	segments []segment // nil if the volume cannot be mapped
	thin     bool      // the volume is a thin volume or a thin pool
	qnap     bool      // the volume has a QNAP-specific segment type
}

// segment is a range of a volume. Sizes and offsets are in bytes.
type segment struct {
	size, stripeSize int64
	stripes          []stripe
}

type stripe struct {
	array  *Array
	offset int64
}

// opener returns the reader of an array: the array itself, or the kernel's device.
type opener func(*Array) io.ReaderAt

// findVolumes lists the volumes on the arrays.
func findVolumes(arrays []*Array, open opener) (volumes []*Volume) {
	pvs := map[string]*Array{}
	var groups []*section
	var undescribed []string
	for _, a := range arrays {
		if a.Problem != "" || a.System {
			continue
		}
		id, group := readPV(open(a))
		if id == "" {
			whole := segment{size: int64(a.Size), stripes: []stripe{{array: a}}}
			volumes = append(volumes, &Volume{Name: a.Name, Size: a.Size, segments: []segment{whole}})
			continue
		}
		pvs[id] = a
		if group == nil {
			undescribed = append(undescribed, id)
		} else if i := slices.IndexFunc(groups, func(g *section) bool { return g.text("id") == group.text("id") }); i < 0 {
			groups = append(groups, group)
		} else if group.number("seqno") > groups[i].number("seqno") {
			groups[i] = group
		}
	}
	for _, group := range groups {
		for _, pv := range group.list("physical_volumes") {
			undescribed = slices.DeleteFunc(undescribed, func(id string) bool { return id == pvID(pv) })
		}
		for _, lv := range group.list("logical_volumes") {
			if slices.Contains(lv.values["status"], "VISIBLE") {
				volumes = append(volumes, newVolume(group, lv, pvs))
			}
		}
	}
	for _, id := range undescribed {
		volumes = append(volumes, &Volume{Name: pvs[id].Name, Size: pvs[id].Size, Problem: "its LVM metadata is absent or unreadable"})
	}
	for _, v := range volumes {
		v.probe(open)
	}
	return volumes
}

func pvID(pv *section) string { return strings.ReplaceAll(pv.text("id"), "-", "") }

func newVolume(group, lv *section, pvs map[string]*Array) *Volume {
	v, extent := &Volume{Name: group.name + "/" + lv.name}, group.number("extent_size")*sector
	for _, s := range lv.children {
		part := segment{size: s.number("extent_count") * extent, stripeSize: s.number("stripe_size") * sector}
		for pair := range slices.Chunk(s.values["stripes"], 2) {
			list := group.list("physical_volumes")
			i := slices.IndexFunc(list, func(pv *section) bool { return pv.name == pair[0] })
			if i < 0 || len(pair) < 2 || pvs[pvID(list[i])] == nil {
				v.Problem = "part of the volume is on an array or disk that is missing or cannot be read: attach all disks of the NAS"
				continue
			}
			part.stripes = append(part.stripes, stripe{pvs[pvID(list[i])], list[i].number("pe_start")*sector + parseNumber(pair[1])*extent})
		}
		kind, _, _ := strings.Cut(s.text("type"), "+") // flags follow the type
		v.thin = v.thin || strings.HasPrefix(kind, "thin")
		switch {
		case slices.Contains([]string{"tier-thin-pool", "thick", "flashcache"}, kind):
			v.Problem, v.qnap = qnapPool, true
		case kind != "striped":
			v.Problem = fmt.Sprintf("it has the LVM type %s, but Holdfast can only mount linear and striped volumes: use LVM's own tools", kind)
		case v.Problem == "" && (!part.isValid() || s.number("start_extent")*extent != int64(v.Size)):
			v.Problem = "its LVM metadata is inconsistent"
		}
		v.segments, v.Size = append(v.segments, part), v.Size+storage.Bytes(part.size)
	}
	if v.Problem != "" {
		v.segments = nil
	}
	return v
}

const qnapPool = "it belongs to a QNAP storage pool, whose thin provisioning format both LVM and the standard kernel reject: " +
	"put the disks into a QNAP NAS to copy the data"

func (s segment) isValid() bool {
	return s.size > 0 && (len(s.stripes) == 1 || len(s.stripes) > 1 && s.stripeSize > 0)
}

// probe identifies the file system from the start of the volume.
func (v *Volume) probe(open opener) {
	if len(v.segments) == 0 {
		return
	}
	first, head := v.segments[0], make([]byte, signature.Head)
	for at := int64(0); at < int64(len(head)); {
		s, offset, n := first.stripes[0], at, int64(len(head))-at
		if count := int64(len(first.stripes)); count > 1 {
			chunk := at / first.stripeSize
			s, offset, n = first.stripes[chunk%count], chunk/count*first.stripeSize, min(n, first.stripeSize)
		}
		if _, err := open(s.array).ReadAt(head[at:][:n], s.offset+offset); err != nil {
			return
		}
		at += n
	}
	v.Problem = "it contains no known file system"
	found, _ := signature.Probe(strings.NewReader(string(head)), int64(len(head)))
	for _, c := range found {
		if c.Kind == signature.Data || v.FileSystem != "" && mountOptions(c.Kind) == nil {
			continue
		}
		v.FileSystem, v.Label, v.Used = c.Kind, printable(c.Label), c.Used
		switch {
		case mountOptions(c.Kind) != nil:
			v.Problem = ""
			return
		case c.Kind == "crypto_LUKS":
			v.Problem = "it is encrypted: open its read-only device with `cryptsetup open --readonly`"
		default:
			v.Problem = fmt.Sprintf("it contains %s, but Holdfast can only mount ext2, ext3, ext4, btrfs and xfs", c.Kind)
		}
	}
}

// mountOptions returns the options that keep a file system from replaying its journal, in the order in which to try them. It returns nil
// for other file systems.
func mountOptions(fileSystem string) []string {
	switch fileSystem {
	case "ext2":
		return []string{""}
	case "ext3", "ext4":
		return []string{"noload"}
	case "xfs":
		return []string{"norecovery,nouuid"}
	case "btrfs":
		return []string{"rescue=nologreplay", "nologreplay"} // the option's name since Linux 5.9, and its older name
	}
	return nil
}
