// Package lvm manages LVM2 volume groups and logical volumes on md arrays. State is read as JSON (lvmreport(7)). Invariant: LVM opens only
// md arrays, because opening a dying disk, or an RBD device of an unresponsive cluster, would block a call forever. The package must not
// import the packages for the other layers of a stack.
package lvm

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Tool runs lvm.
type Tool struct {
	Run command.Runner
	// NoUdev is for machines without udevd: LVM then creates its own device nodes.
	NoUdev bool

	devices []string // patterns for the devices LVM may open; nil means all arrays
}

// PV is a physical volume.
type PV struct {
	Device string
	Group  string // "" if the PV is not in a group
	Size   storage.Bytes
}

// LV is a logical volume.
type LV struct {
	Group, Name string
	Size        storage.Bytes
	Active      bool
	New         bool // just created; old signatures may not be wiped yet
}

// Path returns the path of the volume's device.
func (v LV) Path() string { return Path(v.Group, v.Name) }

// Path returns the device path of a volume.
func Path(group, name string) string { return "/dev/mapper/" + Mapped(group, name) }

// Mapped returns a volume's device-mapper name, in which each dash of a name is doubled.
func Mapped(group, name string) string {
	double := func(s string) string { return strings.ReplaceAll(s, "-", "--") }
	return double(group) + "-" + double(name)
}

// report is lvm's output with --reportformat json: one list per kind, and every value is a string.
type report struct {
	Report []struct {
		PV []map[string]string `json:"pv"`
		LV []map[string]string `json:"lv"`
	} `json:"report"`
}

func parseReport(data []byte) (report, error) {
	var r report
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fault.New(fault.Unsupported, "read lvm's report: %w", err)
	}
	return r, nil
}

func size(text string) (storage.Bytes, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, fault.New(fault.Unsupported, "the size %q in LVM's report is not a number of bytes", text)
	}
	return storage.Bytes(n), nil
}

// arrays holds the LVM filter patterns that match the names of md arrays.
var arrays = [...]string{"^/dev/md[0-9]+$", "^/dev/md_d[0-9]+$", "^/dev/md/"}

// On returns a tool that sees only the given devices, so that other volume groups with the same name do not interfere. If the list is
// empty, the tool sees no devices.
func (t Tool) On(devices []string) Tool {
	t.devices = make([]string, 0, len(devices))
	for _, d := range devices {
		t.devices = append(t.devices, "^"+regexp.QuoteMeta(d)+"$")
	}
	return t
}

// filter restricts LVM to md arrays (lvm.conf(5), devices/filter). The first pattern that matches one of a device's names applies.
func (t Tool) filter() string {
	open := t.devices
	if open == nil {
		open = arrays[:]
	}
	var list []string
	for _, pattern := range open {
		list = append(list, `"a|`+pattern+`|"`)
	}
	return "filter=[" + strings.Join(append(list, `"r|.*|"`), ",") + "]"
}

// lvm runs an LVM command with the following settings.
//
// No metadata backup is written to /etc, which may be read-only; every device stores the metadata anyway. The alignment comes from the plan
// and not from the array's geometry, because a reshape changes the geometry. A volume group may mix arrays with 512-byte and 4096-byte
// sectors, because file systems are created for the larger size (package filesystem). If a file system was created for smaller sectors,
// plans refuse disks with 4096-byte sectors.
func (t Tool) lvm(ctx context.Context, verb string, args ...string) ([]byte, error) {
	config := "backup{backup=0 archive=0} devices{md_chunk_alignment=0 data_alignment_offset_detection=0 use_devicesfile=0 " +
		"allow_mixed_block_sizes=1 " + t.filter() + "}"
	cmd := command.Cmd{Name: "lvm", Args: append([]string{verb, "--config", config}, args...), Env: []string{"LVM_SUPPRESS_FD_WARNINGS=1"}}
	if t.NoUdev {
		cmd.Env = append(cmd.Env, "DM_DISABLE_UDEV=1")
	}
	result, err := t.Run.Run(ctx, cmd)
	return result.Stdout, err
}

var units = []string{"--reportformat", "json", "--units", "b", "--nosuffix"}

// PVs lists all physical volumes. Size is the space that they contribute to their group.
func (t Tool) PVs(ctx context.Context) ([]PV, error) {
	out, err := t.lvm(ctx, "pvs", append(units, "-o", "pv_name,vg_name,pv_size")...)
	if err != nil {
		return nil, fmt.Errorf("list physical volumes: %w", err)
	}
	r, err := parseReport(out)
	if err != nil {
		return nil, err
	}
	var list []PV
	for _, part := range r.Report {
		for _, row := range part.PV {
			n, err := size(row["pv_size"])
			if err != nil {
				return nil, err
			}
			list = append(list, PV{Device: row["pv_name"], Group: row["vg_name"], Size: n})
		}
	}
	return list, nil
}

// LVs lists the volumes of a group; none if there is no such group.
func (t Tool) LVs(ctx context.Context, group string) ([]LV, error) {
	out, err := t.lvm(ctx, "lvs", append(units, "-o", "vg_name,lv_name,lv_size,lv_active,lv_tags", "-S", "vg_name="+group)...)
	if err != nil {
		return nil, fmt.Errorf("list volumes of %s: %w", group, err)
	}
	r, err := parseReport(out)
	if err != nil {
		return nil, err
	}
	var list []LV
	for _, part := range r.Report {
		for _, row := range part.LV {
			n, err := size(row["lv_size"])
			if err != nil {
				return nil, err
			}
			list = append(list, LV{
				Group: row["vg_name"], Name: row["lv_name"], Size: n, Active: row["lv_active"] == "active",
				New: slices.Contains(strings.Split(row["lv_tags"], ","), newTag),
			})
		}
	}
	return list, nil
}

// do runs an LVM subcommand that changes the LVM configuration.
func (t Tool) do(ctx context.Context, verb string, args ...string) error {
	if _, err := t.lvm(ctx, verb, args...); err != nil {
		return fmt.Errorf("%s %s: %w", verb, strings.Join(args, " "), err)
	}
	return nil
}

// CreatePV initializes a device as a physical volume whose data starts at the given offset.
func (t Tool) CreatePV(ctx context.Context, device string, head storage.Bytes) error {
	return t.do(ctx, "pvcreate", "--yes", "--zero", "y", "--dataalignment", bytes(head), "--dataalignmentoffset", "0", device)
}

// ResizePV resizes a physical volume to the size of its device.
func (t Tool) ResizePV(ctx context.Context, device string) error {
	return t.do(ctx, "pvresize", device)
}

// CreateGroup creates a volume group on one device.
func (t Tool) CreateGroup(ctx context.Context, group, device string, extent storage.Bytes) error {
	return t.do(ctx, "vgcreate", "--physicalextentsize", bytes(extent), group, device)
}

// ExtendGroup adds a device to a volume group.
func (t Tool) ExtendGroup(ctx context.Context, group, device string) error {
	return t.do(ctx, "vgextend", group, device)
}

// newTag marks a volume that may still have old signatures.
const newTag = "holdfast.new"

// CreateVolume creates a volume of an exact size and wipes old signatures. A crash can prevent the wipe, so LV.New is true for the volume
// until Cleared is called.
func (t Tool) CreateVolume(ctx context.Context, group, name string, size storage.Bytes) error {
	return t.do(ctx, "lvcreate", "--yes", "--wipesignatures", "y", "--addtag", newTag, "--size", bytes(size), "--name", name, group)
}

// Cleared records that a volume has no old signatures.
func (t Tool) Cleared(ctx context.Context, group, name string) error {
	return t.do(ctx, "lvchange", "--deltag", newTag, group+"/"+name)
}

// ExtendVolume grows a volume to exactly the given size.
func (t Tool) ExtendVolume(ctx context.Context, group, name string, size storage.Bytes) error {
	return t.do(ctx, "lvextend", "--size", bytes(size), group+"/"+name)
}

// RenameGroup renames a group. Its volumes may be active.
func (t Tool) RenameGroup(ctx context.Context, group, to string) error {
	return t.do(ctx, "vgrename", group, to)
}

// Activate activates a group's volumes.
func (t Tool) Activate(ctx context.Context, group string) error {
	return t.do(ctx, "vgchange", "--activate", "y", group)
}

// Deactivate deactivates a group's volumes.
func (t Tool) Deactivate(ctx context.Context, group string) error {
	return t.do(ctx, "vgchange", "--activate", "n", group)
}

func bytes(b storage.Bytes) string { return strconv.FormatInt(int64(b), 10) + "b" }
