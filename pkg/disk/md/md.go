// Package md manages Linux software RAID: it reads arrays from sysfs (Documentation/admin-guide/md.rst) and changes them with mdadm. An
// array is identified by its UUID, and a member by its partition's current device. Invariant: no array is created over the members of
// another array; an inactive array is assembled instead. The package must not import the packages for the other layers of a stack.
package md

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Tool runs mdadm and reads sysfs.
type Tool struct {
	Run command.Runner
	// Sys is where sysfs is mounted: "/sys", except in tests.
	Sys string
	// Kernel is the kernel's release, as uname prints it. It is empty, except in tests.
	Kernel string
}

// Member is one of an array's devices.
type Member struct {
	Device string // kernel name, such as "sda1"
	Slot   int    // -1 for a spare
	Faulty bool
	InSync bool
	// Replacing is true if the device is the copy that will take over from the member in the same slot.
	Replacing bool
	// WantReplacement is true if the member is being copied to another device.
	WantReplacement bool
}

// Array describes a running md array, as the kernel reports it.
type Array struct {
	Device      string // kernel name, such as "md127"
	UUID        string // 8-4-4-4-12, lower case
	Level       string // raid1, raid5, raid6
	Disks       int
	Component   storage.Bytes
	Capacity    storage.Bytes // the size of the array's block device
	State       string        // the sysfs attribute array_state
	Action      string        // sync_action: idle, resync, recover, reshape, check, repair, frozen
	Done, Total storage.Bytes // progress of Action, per member; both 0 when idle
	Speed       storage.Bytes // speed of Action, in bytes per second
	Degraded    int
	Consistency string // the sysfs attribute consistency_policy
	Mismatches  int64  // sectors that the last check found unequal
	Members     []Member
	// WritesBlocked is true while AddBitmap removes a parity log. See ResumeWrites.
	WritesBlocked bool
}

// The values of Array.Consistency.
const (
	PolicyResync = "resync"
	PolicyBitmap = "bitmap"
	PolicyPPL    = "ppl"
)

// Running reports whether the array was started. One that udev could not start keeps its members, and may show its UUID.
func (a Array) Running() bool { return a.State != "inactive" }

// Busy reports whether the array is syncing, reshaping or scrubbing, or is about to.
func (a Array) Busy() bool { return a.Action != "idle" && a.Action != "frozen" && a.Action != "" }

// Scrubbing reports whether the array only runs a check, which can be stopped and restarted at any time.
func (a Array) Scrubbing() bool { return a.Action == "check" }

// Syncing reports whether the array resyncs, recovers or reshapes, or is about to.
func (a Array) Syncing() bool { return a.Busy() && !a.Scrubbing() }

// Path returns the path of the array's device.
func (a Array) Path() string { return "/dev/" + a.Device }

// Member finds a member by its kernel name.
func (a Array) Member(device string) (Member, bool) {
	i := slices.IndexFunc(a.Members, func(m Member) bool { return m.Device == device })
	if i < 0 {
		return Member{}, false
	}
	return a.Members[i], true
}

// Arrays lists the kernel's arrays, including inactive ones.
func (t Tool) Arrays() ([]Array, error) {
	dirs, err := filepath.Glob(filepath.Join(t.Sys, "block", "md*", "md"))
	if err != nil {
		return nil, fmt.Errorf("list md arrays: %w", err)
	}
	var list []Array
	for _, dir := range dirs {
		a, err := t.read(filepath.Base(filepath.Dir(dir)))
		if isBeingRemoved(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		list = append(list, a)
	}
	return list, nil
}

// Find returns the running array with the given UUID, or fault.NotFound if the kernel has none. It returns ErrOldKernel if the kernel does
// not show the UUIDs of its arrays.
func (t Tool) Find(uuid string) (Array, error) {
	list, err := t.Arrays()
	if err != nil {
		return Array{}, err
	}
	for _, a := range list {
		if a.UUID == uuid && a.Running() {
			t.ensureNode(a)
			return a, nil
		}
	}
	if err := t.checkUUIDsVisible(); err != nil {
		return Array{}, err
	}
	return Array{}, fault.New(fault.NotFound, "array %s is not running", uuid)
}

// attributes reads files of one directory and keeps the first error.
type attributes struct {
	dir string
	err error
}

// text reads an attribute; a missing one is "".
func (r *attributes) text(name string) string {
	data, err := os.ReadFile(filepath.Join(r.dir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && r.err == nil {
		r.err = fmt.Errorf("read state of md: %w", err)
	}
	return strings.TrimSpace(string(data))
}

// number reads a number; other text ("none", "") is 0.
func (r *attributes) number(name string) int64 {
	n, err := strconv.ParseInt(r.text(name), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

func (t Tool) read(device string) (Array, error) {
	r := &attributes{dir: filepath.Join(t.Sys, "block", device, "md")}
	block := &attributes{dir: filepath.Dir(r.dir)}
	a := Array{
		Device: device, UUID: r.text("uuid"), Level: r.text("level"), State: r.text("array_state"), Action: r.text("sync_action"),
		Consistency: r.text("consistency_policy"), Degraded: int(r.number("degraded")), Mismatches: r.number("mismatch_cnt"),
		Component: storage.Bytes(r.number("component_size")) * storage.KiB, Speed: storage.Bytes(r.number("sync_speed")) * storage.KiB,
		Capacity: storage.Bytes(block.number("size")) * 512, WritesBlocked: r.text("suspend_hi") == allSectors,
	}
	// During a reshape, raid_disks reads "4 (2)": the new number, then the old number.
	disks, _, _ := strings.Cut(r.text("raid_disks"), " ")
	a.Disks, _ = strconv.Atoi(disks)
	a.Done, a.Total = parseCompleted(r.text("sync_completed"))
	links, err := filepath.Glob(filepath.Join(r.dir, "dev-*"))
	if err != nil {
		return a, fmt.Errorf("list members of %s: %w", device, err)
	}
	for _, link := range links {
		a.Members = append(a.Members, readMember(link))
	}
	// The state "clear" means that the device has no members. If the array was stopped while its attributes were being read, its UUID is
	// gone by now.
	if stopped := a.UUID == "" || a.State == "clear" || r.text("uuid") != a.UUID; stopped && r.err == nil {
		return a, fs.ErrNotExist
	}
	return a, errors.Join(r.err, block.err)
}

// parseCompleted reads "1234 / 5678" in sectors; "none" and "delayed" are 0 and 0.
func parseCompleted(text string) (done, total storage.Bytes) {
	var d, n int64
	if _, err := fmt.Sscanf(text, "%d / %d", &d, &n); err != nil || d < 0 || n < d || n > 1<<53 {
		return 0, 0
	}
	return storage.Bytes(d) * 512, storage.Bytes(n) * 512
}

func readMember(dir string) Member {
	r := &attributes{dir: dir}
	flags := strings.Split(r.text("state"), ",")
	m := Member{
		Device: strings.TrimPrefix(filepath.Base(dir), "dev-"), Slot: -1, Faulty: slices.Contains(flags, "faulty"),
		InSync:    slices.Contains(flags, "in_sync"),
		Replacing: slices.Contains(flags, "replacement"), WantReplacement: slices.Contains(flags, "want_replacement"),
	}
	if n, err := strconv.Atoi(r.text("slot")); err == nil {
		m.Slot = n
	}
	return m
}

// FixedSector returns a running array's logical sector size in bytes if that size is fixed, or 0 if a new member may change it. The size is
// fixed on kernels that allow choosing it (Documentation/admin-guide/md.rst, logical_block_size). These kernels refuse to add a member with
// larger sectors to a running mirror.
func (t Tool) FixedSector(a Array) storage.Bytes {
	if _, err := os.Stat(filepath.Join(t.Sys, "block", a.Device, "md/logical_block_size")); err != nil {
		return 0
	}
	r := &attributes{dir: filepath.Join(t.Sys, "block", a.Device, "queue")}
	return storage.Bytes(r.number("logical_block_size"))
}

// set writes an attribute of an array.
func (t Tool) set(device, name, value string) error {
	path := filepath.Join(t.Sys, "block", device, "md", name)
	if err := os.WriteFile(path, []byte(value), 0o200); err != nil {
		return fmt.Errorf("set the md attribute %s of %s to %s: %w", name, device, value, err)
	}
	return nil
}

// Throttle limits how fast the array syncs or reshapes, in bytes per second. A rate of 0 removes the limit.
func (t Tool) Throttle(a Array, rate storage.Bytes) error {
	value := "system"
	if rate > 0 {
		value = strconv.FormatInt(max(1, int64(rate/storage.KiB)), 10)
		// The minimum speed takes precedence over the maximum, and defaults to 1000 KiB/s.
		if err := t.set(a.Device, "sync_speed_min", "1"); err != nil {
			return err
		}
	} else if err := t.set(a.Device, "sync_speed_min", "system"); err != nil {
		return err
	}
	return t.set(a.Device, "sync_speed_max", value)
}

// UseFullSize sets the size of the array's block device to the capacity of its members. It moves no data, and the kernel counts new members
// only after their reshape has finished (Documentation/admin-guide/md.rst, array_size).
func (t Tool) UseFullSize(a Array) error { return t.set(a.Device, "array_size", "default") }

// Scrub starts to compare all copies or parity ("check"). Array.Mismatches has the result afterwards.
func (t Tool) Scrub(a Array) error { return t.set(a.Device, "sync_action", "check") }

// Freeze interrupts a resync or recovery, and prevents new ones until Idle.
func (t Tool) Freeze(a Array) error { return t.set(a.Device, "sync_action", "frozen") }

// Idle undoes Freeze and stops a check. A pending recovery or resync starts automatically.
func (t Tool) Idle(a Array) error { return t.set(a.Device, "sync_action", "idle") }

func (t Tool) mdadm(ctx context.Context, args ...string) error {
	_, err := t.Run.Run(ctx, command.Cmd{Name: "mdadm", Args: args})
	return err
}
