package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

const (
	maxVolumes, maxSnapshots, maxBackups = 4, 4, 3
	// maxCopies keeps a chain of snapshots and rollbacks within the limit of encrypted volumes in docs/guides/backups.md.
	maxCopies = 10
)

// operations lists all kinds of steps.
func operations() []operation {
	return []operation{
		{"create", 10, createStep}, {"delete", 3, deleteStep}, {"expand", 3, expandStep}, {"clone", 2, cloneStep},
		{"mount", 8, mountStep}, {"unmount", 4, unmountStep}, {"take", 8, takeStep}, {"mount-twice", 2, mountTwiceStep},
		{"check", 3, checkStep}, {patternWrite, 1, writeStep}, {patternOverwrite, 1, writeStep}, {patternRename, 1, writeStep},
		{"snapshot", 8, snapshotStep}, {"clone-snapshot", 6, cloneSnapshotStep}, {"rollback", 8, rollbackStep},
		{"delete-snapshot", 3, deleteSnapshotStep},
		{"backup", 5, backupStep}, {"restore", 6, restoreStep}, {"delete-backup", 1, deleteBackupStep}, {"share", 3, shareStep},
		{"mirror", 3, mirrorStep},

		{"down", 2, downStep}, {"maintenance", 2, maintenanceStep}, {"leave", 1, leaveStep},
		{"add-osd", 1, addOSDStep}, {"remove-osd", 3, removeOSDStep}, {"replace-osd", replaceWeight(), replaceOSDStep},
		{"rotate-keys", 1, rotateKeysStep}, {"encrypt", 1, encryptStep},
		{"kill", 4, killStep}, {"freeze", 4, freezeStep}, {"power-cut", 4, powerCutStep}, {"cut-cable", 4, cutCableStep},
		{"change-address", 1, changeAddressStep}, {"fill-system-disk", 2, fillSystemDiskStep}, {"unplug-backup-disk", 2, unplugBackupDiskStep},
		{"recover", 16, recoverStep},

		{"bench", 0, benchStep}, {"damage", 0, damageStep},
	}
}

// isUsable reports whether a user would choose the machine for a command.
func (r *randomRun) isUsable(m *machine) bool { return r.fault == nil || r.fault.unusable != m }

func (r *randomRun) pickMachine(c *choices, conditions ...func(*machine) bool) *machine {
	return pick(c, r.machines, append(conditions, r.isUsable)...)
}

// has returns a function that reports whether a machine has mounted the volume, and may use it.
func (r *randomRun) has(v *volume) func(*machine) bool {
	return func(m *machine) bool { return slices.Contains(r.mountsOf(v), r.mountOn(m, v.name)) }
}

func (r *randomRun) lacks(v *volume) func(*machine) bool {
	return func(m *machine) bool { return !r.has(v)(m) }
}

func (r *randomRun) isMounted(v *volume) bool   { return len(r.mountsOf(v)) > 0 }
func (r *randomRun) isExclusive(v *volume) bool { return !v.isShared() && r.isMounted(v) }
func canBeCopied(v *volume) bool                { return v.copies < maxCopies }

func createStep(r *randomRun, c *choices) func() {
	name, m, kind, kill := ownFreeName(c, "v", maxVolumes, r.volumes), r.pickMachine(c), pick(c, volumeKinds()), c.killTime()
	return func() {
		args := append([]string{"volume", "create", name, "--size", fmt.Sprint(kind.mib, "MiB")}, kind.flags...)
		r.do(holdfastOn(m, args...).killedAfter(kill))
		created := contents{volumeKind: kind, object: r.newName(name)}
		r.record(model.Event{Kind: model.Create, Object: created.object, Shared: kind.isShared()})
		r.addVolume(name, created, m)
	}
}

func deleteStep(r *randomRun, c *choices) func() {
	v, m, kill := own(c, r.volumes), r.pickMachine(c), c.killTime()
	return func() { r.deleteVolume(v, m, kill) }
}

// expandStep leaves ext4 out, whose growth needs a capability that containers often lack.
func expandStep(r *randomRun, c *choices) func() {
	v := own(c, r.volumes, func(v *volume) bool { return !slices.Contains(v.flags, "ext4") })
	m, kill := r.pickMachine(c), c.killTime()
	return func() {
		v.mib += 16
		r.do(holdfastOn(m, "volume", "expand", v.name, fmt.Sprint(v.mib, "MiB")).killedAfter(kill))
		var list []csiclient.Volume
		r.must(json.Unmarshal([]byte(r.do(holdfastOn(m, "volume", "list", "-o", "json"))), &list))
		if !slices.ContainsFunc(list, func(listed csiclient.Volume) bool { return listed.Name == v.name && int(listed.Bytes>>20) == v.mib }) {
			r.t.Fatalf("%s does not have %d MiB: %+v", v, v.mib, list)
		}
	}
}

func cloneStep(r *randomRun, c *choices) func() {
	v, m, name, kill := pick(c, r.volumes, canBeCopied), r.pickMachine(c), ownFreeName(c, "v", maxVolumes, r.volumes), c.killTime()
	return func() {
		start := r.now()
		r.do(holdfastOn(m, "volume", "clone", v.name, name).killedAfter(kill))
		r.addVolume(name, r.recordCopy(v.contents, name, start), m)
	}
}

func mountStep(r *randomRun, c *choices) func() {
	v := own(c, r.volumes, func(v *volume) bool { return !r.isExclusive(v) })
	m, kill := r.pickMachine(c, r.lacks(v)), c.killTime()
	return func() { r.mount(v, m, kill, false) }
}

func unmountStep(r *randomRun, c *choices) func() {
	v := own(c, r.volumes, r.isMounted)
	m, kill := r.pickMachine(c, r.has(v)), c.killTime()
	return func() { r.unmount(r.mountOn(m, v.name), kill) }
}

// takeStep leaves the former holder's writer running.
func takeStep(r *randomRun, c *choices) func() {
	v := own(c, r.volumes, r.isExclusive)
	m, kill := r.pickMachine(c, r.lacks(v)), c.killTime()
	return func() { r.mount(v, m, kill, true) }
}

// mountTwiceStep tries to mount an RBD volume on a second machine. If that succeeds, both machines write. Otherwise it runs the
// refusal's command on the holder, and tries again.
func mountTwiceStep(r *randomRun, c *choices) func() {
	v := own(c, r.volumes, r.isExclusive)
	m := r.pickMachine(c, func(m *machine) bool { return r.mountOn(m, v.name) == nil })
	return func() {
		p, start := &mountPoint{contents: v.contents, volume: v.name, on: m}, r.now()
		_, err := r.attempt(mountCommand(p))
		if err == nil {
			r.addMount(p, start)
			r.sleep(repeatInterval)
			return
		}
		if r.fault == nil && c.partner == nil && !c.step.Concurrent { // otherwise the next step can fail for another reason
			if !r.follow(r.mountsOf(v)[0].on, err.Error(), func() bool { return true }) {
				r.t.Fatalf("the refusal has no next step: %v", err)
			}
			r.mount(v, m, 0, false)
		}
	}
}

func checkStep(r *randomRun, c *choices) func() {
	v := pick(c, r.volumes, r.isMounted)
	m := r.pickMachine(c, r.has(v))
	return func() { r.read(r.mountOn(m, v.name)) }
}

// writeStep adds a burst of writes to those of the mount's writer. The operation's name is their pattern.
func writeStep(r *randomRun, c *choices) func() {
	v := pick(c, r.volumes, r.isMounted)
	m := r.pickMachine(c, r.has(v))
	return func() { _, _ = r.attempt(r.load(r.mountOn(m, v.name), r.newName("w"), c.step.Operation, 20)) } // a fault may stop it
}

// benchStep is not drawn, because it would take the space and the CPU time that the other steps need.
func benchStep(r *randomRun, c *choices) func() {
	m, kill := r.pickMachine(c), c.killTime()
	return func() { r.do(holdfastOn(m, "bench", "--duration", "1s").killedAfter(kill)) }
}

// damageStep changes a file without the model's knowledge.
func damageStep(r *randomRun, c *choices) func() {
	v := pick(c, r.volumes, r.isMounted)
	m := r.pickMachine(c, r.has(v))
	return func() {
		m.must("sh", "-c", `printf x | dd of="$(ls -tr "$0"/file-* | head -1)" bs=1 seek=2000 conv=notrunc`, r.mountOn(m, v.name).path())
	}
}

func snapshotStep(r *randomRun, c *choices) func() {
	v, m, name, kill := pick(c, r.volumes, canBeCopied), r.pickMachine(c), ownFreeName(c, "s", maxSnapshots, r.snapshots), c.killTime()
	return func() {
		start := r.now()
		exists := r.lists(m, name, true, "volume", "snapshot") // the name of a finished snapshot is refused
		r.do(holdfastOn(m, "volume", "snapshot", "create", v.name, name).killedAfter(kill).unless(exists))
		r.snapshots = append(r.snapshots, &savedCopy{contents: r.recordCopy(v.contents, name, start), name: name, of: v})
		slices.SortFunc(r.snapshots, byName)
	}
}

func cloneSnapshotStep(r *randomRun, c *choices) func() {
	s, m, name, kill := pick(c, r.snapshots), r.pickMachine(c), ownFreeName(c, "v", maxVolumes, r.volumes), c.killTime()
	return func() { r.addVolume(name, r.cloneSnapshot(s, m, name, kill), m) }
}

func rollbackStep(r *randomRun, c *choices) func() {
	v := own(c, r.volumes)
	s, m, kill := pick(c, r.snapshots, func(s *savedCopy) bool { return s.of == v }), r.pickMachine(c), c.killTime()
	return func() {
		r.unmountAndCheck(v, m)
		start, mib := r.now(), v.mib
		r.do(holdfastOn(m, "volume", "rollback", v.name, "--to", s.name).confirmed().killedAfter(kill))
		v.contents = r.recordCopy(s.contents, v.name, start)
		v.mib = mib
		r.mount(v, m, 0, false)
	}
}

func deleteSnapshotStep(r *randomRun, c *choices) func() {
	s, m, kill := own(c, r.snapshots), r.pickMachine(c), c.killTime()
	return func() {
		r.checkCopy(s, m)
		isGone := r.lists(m, s.name, false, "volume", "snapshot")
		r.do(holdfastOn(m, "volume", "snapshot", "delete", s.name).confirmed().killedAfter(kill).unless(isGone))
		r.snapshots = slices.DeleteFunc(r.snapshots, func(other *savedCopy) bool { return other == s })
	}
}

// pickBackupMachine picks the machine that has the backup disk.
func (r *randomRun) pickBackupMachine(c *choices) *machine {
	return r.pickMachine(c, func(m *machine) bool { return m == r.m(1) })
}

func backupStep(r *randomRun, c *choices) func() {
	v, m, name := pick(c, r.volumes, canBeCopied), r.pickBackupMachine(c), ownFreeName(c, "b", maxBackups, r.backups)
	kill := c.killTimeIn(30 * time.Millisecond)
	return func() {
		var saved []savedBackup
		start := r.now()
		r.must(json.Unmarshal([]byte(r.do(holdfastOn(m, "backup", "run", v.name, "--to", "usb", "-o", "json").killedAfter(kill))), &saved))
		r.backups = append(r.backups, &savedCopy{contents: r.recordCopy(v.contents, name, start), name: name, of: v, id: saved[0].ID})
		slices.SortFunc(r.backups, byName)
	}
}

func restoreStep(r *randomRun, c *choices) func() {
	b, m, name, kill := pick(c, r.backups), r.pickBackupMachine(c), ownFreeName(c, "v", maxVolumes, r.volumes), c.killTime()
	return func() { r.addVolume(name, r.restore(b, m, name, kill), m) }
}

func deleteBackupStep(r *randomRun, c *choices) func() {
	b, m, kill := own(c, r.backups), r.pickBackupMachine(c), c.killTime()
	return func() {
		r.checkCopy(b, m)
		r.do(holdfastOn(m, "backup", "delete", b.id).confirmed().killedAfter(kill).unless(func() bool {
			list, err := r.attempt(holdfastOn(m, "backup", "list", "-o", "json"))
			return err == nil && !strings.Contains(list, b.id)
		}))
		r.backups = slices.DeleteFunc(r.backups, func(other *savedCopy) bool { return other == b })
	}
}
