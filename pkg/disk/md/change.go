package md

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Creation describes a new array.
type Creation struct {
	Name, UUID string
	Level      string // raid1, raid5, raid6
	Component  storage.Bytes
	DataOffset storage.Bytes
	Chunk      storage.Bytes // for raid5 and raid6 only
	Bitmap     bool          // whether the array gets a write-intent bitmap
	// AssumeClean skips the initial sync. Use it only if all members read as zeros.
	AssumeClean bool
	Members     []string // the members' device paths
}

// node returns the device path under which to start an array. If another running array already uses the name, such as an array from a dead
// machine, the start of the UUID is appended to the path.
func (t Tool) node(name, uuid string) string {
	path := "/dev/md/" + name
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return path
	}
	running, err := t.Arrays()
	if err != nil || !slices.ContainsFunc(running, func(a Array) bool { return a.Path() == target && a.UUID != uuid }) {
		return path
	}
	return path + "-" + uuid[:min(8, len(uuid))]
}

// Create creates and starts an array.
func (t Tool) Create(ctx context.Context, c Creation) error {
	args := []string{
		"--create", t.node(c.Name, c.UUID), "--run", "--force", "--metadata=1.2", "--homehost=any", "--name=" + c.Name, "--uuid=" + c.UUID,
		"--level=" + c.Level, "--raid-devices=" + strconv.Itoa(len(c.Members)), "--size=" + kib(c.Component),
		"--data-offset=" + kib(c.DataOffset),
	}
	if c.Level != "raid1" {
		args = append(args, "--chunk="+kib(c.Chunk))
	}
	if c.Bitmap {
		args = append(args, "--bitmap=internal")
	} else {
		args = append(args, "--bitmap=none")
	}
	if c.AssumeClean {
		args = append(args, "--assume-clean")
	}
	if err := t.mdadm(ctx, append(args, c.Members...)...); err != nil {
		return fmt.Errorf("create array %s: %w", c.Name, err)
	}
	return nil
}

func kib(b storage.Bytes) string { return strconv.FormatInt(int64(b/storage.KiB), 10) }

// manage runs mdadm on a running array.
func (t Tool) manage(ctx context.Context, a Array, verb string, args ...string) error {
	if err := t.mdadm(ctx, args...); err != nil {
		return fmt.Errorf("%s array %s: %w", verb, a.Device, err)
	}
	return nil
}

// Add adds devices as spares. A degraded array starts to rebuild onto them.
func (t Tool) Add(ctx context.Context, a Array, devices ...string) error {
	return t.manage(ctx, a, "add to", append([]string{a.Path(), "--add"}, devices...)...)
}

// Fail marks a member as faulty.
func (t Tool) Fail(ctx context.Context, a Array, device string) error {
	return t.manage(ctx, a, "fail a member of", a.Path(), "--fail", device)
}

// Remove removes a faulty or spare device from the array.
func (t Tool) Remove(ctx context.Context, a Array, device string) error {
	return t.manage(ctx, a, "remove from", a.Path(), "--remove", device)
}

// RemoveDetached removes the members whose devices are gone.
func (t Tool) RemoveDetached(ctx context.Context, a Array) error {
	return t.manage(ctx, a, "remove detached members from", a.Path(), "--fail", "detached", "--remove", "detached")
}

// Replace copies a member to a spare while the member stays in use.
func (t Tool) Replace(ctx context.Context, a Array, old, with string) error {
	return t.manage(ctx, a, "replace a member of", a.Path(), "--replace", old, "--with", with)
}

// Resize sets the number of members of a mirror.
func (t Tool) Resize(ctx context.Context, a Array, disks int) error {
	return t.manage(ctx, a, "resize", "--grow", a.Path(), "--raid-devices="+strconv.Itoa(disks))
}

// Reshape changes the RAID level and the number of members in one pass.
func (t Tool) Reshape(ctx context.Context, a Array, level string, disks int) error {
	args := []string{"--grow", a.Path(), "--raid-devices=" + strconv.Itoa(disks)}
	if a.Level != level {
		args = append(args, "--level="+level)
	}
	return t.manage(ctx, a, "reshape", args...)
}

// Widen sets the component size of an array.
func (t Tool) Widen(ctx context.Context, a Array, component storage.Bytes) error {
	return t.manage(ctx, a, "widen", "--grow", a.Path(), "--size="+kib(component))
}

// AddBitmap gives an idle array a write-intent bitmap, unless it has one. It removes a partial parity log first. If it is interrupted in
// between, the array has neither, and is resynced in full after a crash.
func (t Tool) AddBitmap(ctx context.Context, a Array) error {
	if err := t.ResumeWrites(a); err != nil || a.Consistency == PolicyBitmap {
		return err
	}
	if a.Consistency == PolicyPPL {
		if err := t.removeLog(ctx, a); err != nil {
			return err
		}
		if _, err := t.Settle(ctx, a); err != nil {
			return err
		}
	}
	return t.manage(ctx, a, "add a bitmap to", "--grow", a.Path(), "--bitmap=internal")
}

// Settle returns an array's state once md has decided whether to sync it. After any change, the array looks busy for a moment.
func (t Tool) Settle(ctx context.Context, a Array) (now Array, err error) {
	deadline := time.Now().Add(2 * time.Second) // a sync that waits for another array on the same disks never shows progress
	err = wait.Until(ctx, 10*time.Millisecond, func() (bool, error) {
		now, err = t.Find(a.UUID)
		return !now.Busy() || now.Total > 0 || time.Now().After(deadline), err
	})
	return now, err
}

// Writable takes an array out of the auto-read-only state. In that state, md would not start syncing until the first write.
func (t Tool) Writable(ctx context.Context, a Array) error {
	return t.manage(ctx, a, "make writable", "--readwrite", a.Path())
}

// Stop stops an array.
func (t Tool) Stop(ctx context.Context, a Array) error {
	return t.manage(ctx, a, "stop", "--stop", a.Path())
}

// Forget wipes md's superblock from a device. A device without one does not change.
func (t Tool) Forget(ctx context.Context, device string) error {
	if err := t.mdadm(ctx, "--zero-superblock", "--force", device); err != nil {
		return fmt.Errorf("wipe the md superblock on %s: %w", device, err)
	}
	return nil
}

// Events returns the highest event count in the devices' superblocks, and ignores devices without one. The count grows with every change of
// the members, and every change between clean and dirty.
func (t Tool) Events(devices []string) (uint64, error) {
	var newest uint64
	for _, d := range devices {
		n, err := superblockEvents(d)
		if err != nil {
			return 0, err
		}
		newest = max(newest, n)
	}
	return newest, nil
}

// MemberOf returns the UUID of the array that a device's superblock names, "" if it has none.
func (t Tool) MemberOf(device string) (string, error) { return superblockUUID(device) }

// Knows reports whether a member's superblock lists any of the other given devices as active. This distinguishes two cases. A member that
// merely dropped out still lists the members that kept running, whereas a member that has run on its own lists none of them.
func (t Tool) Knows(device string, others []string) (bool, error) {
	buf, err := readSuperblock(device)
	if err != nil {
		return false, err
	}
	for _, other := range others {
		theirs, err := readSuperblock(other)
		if err != nil {
			return false, err
		}
		if n, ok := parseNumber(theirs); ok && hasSlot(buf, n) {
			return true, nil
		}
	}
	return false, nil
}
