package cluster

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

// volumeKind is a set of flags of `volume create`.
type volumeKind struct {
	name  string
	mib   int
	flags []string
}

func (k volumeKind) String() string { return k.name }
func (k volumeKind) isShared() bool { return k.name == "cephfs" }
func (k volumeKind) isRaw() bool    { return k.name == "raw" }

func volumeKinds() []volumeKind {
	cephfs := volumeKind{"cephfs", 64, []string{"--type", "cephfs"}}
	return []volumeKind{
		cephfs, cephfs, {"xfs", 320, []string{"--fs", "xfs"}}, {"ext4", 64, []string{"--fs", "ext4"}}, {"raw", 32, []string{"--block"}},
		{"encrypted", 64, []string{"--fs", "ext4", "--parameter", "encrypted=true"}},
	}
}

// contents describes a volume, or the volume that a snapshot or backup has saved.
type contents struct {
	volumeKind

	object string // the name in the history
	copies int    // the length of its chain of clones and rollbacks
}

type volume struct {
	contents

	name string
}

func (v *volume) String() string { return v.name }

// savedCopy is a snapshot or backup.
type savedCopy struct {
	contents

	name string
	of   *volume
	id   string // of a backup
}

func (s *savedCopy) String() string { return s.name }

// mountPoint is a mount that a command has created and no command has removed. A writer keeps writing to its path.
type mountPoint struct {
	contents

	volume  string
	on      *machine
	isTaken bool // another machine has the volume now, or had it

	writer     *job
	writerName string
	since      time.Duration
}

func (m *machine) String() string { return m.name }

// path is on the system disk, where the guard of a mount point survives a power cut. A raw volume needs a file, and an earlier volume of
// the same name may have left its directory.
func (p *mountPoint) path() string {
	if p.isRaw() {
		return filepath.Join(p.on.home, "volumes", p.volume+".raw")
	}
	return filepath.Join(p.on.home, "volumes", p.volume)
}

// mountOn returns the machine's mount of a volume with this name, or nil.
func (r *randomRun) mountOn(m *machine, name string) *mountPoint {
	if i := slices.IndexFunc(r.mounts, func(p *mountPoint) bool { return p.on == m && p.volume == name }); i >= 0 {
		return r.mounts[i]
	}
	return nil
}

// mountsOf returns the mounts that may use a volume.
func (r *randomRun) mountsOf(v *volume) []*mountPoint {
	return slices.DeleteFunc(slices.Clone(r.mounts), func(p *mountPoint) bool { return p.object != v.object || p.isTaken })
}

// recordCopy adds a copy that was started at some time to the history.
func (r *randomRun) recordCopy(source contents, name string, start time.Duration) contents {
	copied := contents{source.volumeKind, r.newName(name), source.copies + 1}
	r.record(model.Event{Kind: model.Copy, Start: start, Source: source.object, Object: copied.object})
	return copied
}

// addVolume registers a new volume, and mounts it.
func (r *randomRun) addVolume(name string, c contents, m *machine) {
	v := &volume{c, name}
	r.volumes = append(r.volumes, v)
	slices.SortFunc(r.volumes, byName) // not in the order in which concurrent steps have finished
	r.mount(v, m, 0, false)
}

func byName[T fmt.Stringer](a, b T) int {
	return slices.Compare([]byte(a.String()), []byte(b.String()))
}

func mountCommand(p *mountPoint) userCommand {
	c := holdfastOn(p.on, "volume", "mount", p.volume, p.path())
	if p.isRaw() {
		c.args = append(c.args, "--block")
	}
	return c
}

// mount mounts or takes a volume, checks its content, and starts a writer.
func (r *randomRun) mount(v *volume, m *machine, kill time.Duration, take bool) {
	if taken := r.mountOn(m, v.name); taken != nil {
		r.unmount(taken, 0)
	}
	p, start := &mountPoint{contents: v.contents, volume: v.name, on: m}, r.now()
	c := mountCommand(p).killedAfter(kill)
	if take {
		for _, former := range r.mountsOf(v) {
			former.isTaken = true
		}
		c.args = append(c.args, "--take")
		c = c.confirmed().unless(func() bool { _, err := r.attempt(mountCommand(p)); return err == nil })
	}
	r.do(c)
	r.addMount(p, start)
}

// addMount registers a mount that a command has created.
func (r *randomRun) addMount(p *mountPoint, start time.Duration) {
	r.record(model.Event{Kind: model.Mount, Start: start, Machine: p.on.name, Object: p.object})
	r.read(p)
	r.mounts = append(r.mounts, p)
	r.startWriter(p)
}

func (r *randomRun) unmount(p *mountPoint, kill time.Duration) {
	r.forget(p)
	r.do(holdfastOn(p.on, "volume", "umount", p.volume).killedAfter(kill).unless(func() bool {
		if s, ok := r.status(p.on); !ok || s.State != statusapi.StateUp {
			return false // `holdfast down` unmounts the volume too, but `up` mounts it again
		}
		_, _, err := r.exec(p.on, commandLimit, "", "sh", "-c", `! mountpoint -q "$0" && mkdir -p "$0/free" && rm -r "$0"`, p.path())
		return err == nil
	}))
}

// forget stops the writer of a mount that is about to be removed.
func (r *randomRun) forget(p *mountPoint) {
	r.mounts = slices.DeleteFunc(r.mounts, func(other *mountPoint) bool { return other == p })
	r.stopWriter(p)
}

func (r *randomRun) unmountEverywhere(v *volume) {
	for _, p := range r.mountsOf(v) {
		r.unmount(p, 0)
	}
}

// unmountAndCheck unmounts a volume, and checks its content in a new mount, which has nothing in a cache.
func (r *randomRun) unmountAndCheck(v *volume, m *machine) {
	r.unmountEverywhere(v)
	r.mount(v, m, 0, false)
	r.unmountEverywhere(v)
}

// cloneSnapshot returns the contents of the new volume.
func (r *randomRun) cloneSnapshot(s *savedCopy, m *machine, name string, kill time.Duration) contents {
	start := r.now()
	r.do(holdfastOn(m, "volume", "clone", "--from-snapshot", s.name, name).killedAfter(kill))
	return r.recordCopy(s.contents, name, start)
}

// restore returns the contents of the new volume.
func (r *randomRun) restore(b *savedCopy, m *machine, name string, kill time.Duration) contents {
	if taken := r.mountOn(m, name); taken != nil {
		r.unmount(taken, 0)
	}
	start := r.now()
	isComplete := func() bool { // `volume mount` refuses an incomplete restore
		_, err := r.attempt(mountCommand(&mountPoint{contents: b.contents, volume: name, on: m}))
		return err == nil
	}
	r.do(holdfastOn(m, "backup", "restore", b.of.name, "--id", b.id, "--as", name).killedAfter(kill).unless(isComplete))
	return r.recordCopy(b.contents, name, start)
}

// checkCopy checks the content of a snapshot or backup in a temporary volume.
func (r *randomRun) checkCopy(s *savedCopy, m *machine) {
	name, create := "from-"+s.name, r.cloneSnapshot
	if s.id != "" {
		create = r.restore
	}
	r.deleteVolume(&volume{create(s, m, name, 0), name}, m, 0)
}

func (r *randomRun) deleteVolume(v *volume, m *machine, kill time.Duration) {
	r.unmountAndCheck(v, m)
	r.do(holdfastOn(m, "volume", "delete", v.name).confirmed().killedAfter(kill).unless(r.lists(m, v.name, false, "volume")))
	r.volumes = slices.DeleteFunc(r.volumes, func(other *volume) bool { return other == v })
}

// load returns the command of a writer, which makes count writes of one pattern, or mixes them until it is killed if count is 0.
func (r *randomRun) load(p *mountPoint, name, pattern string, count int) userCommand {
	spec, err := json.Marshal(loadSpec{
		History: r.history, Started: r.started, Path: p.path(), IsRaw: p.isRaw(), Pattern: pattern, Count: count,
		Event: model.Event{Machine: p.on.name, Object: p.object, Writer: name},
	})
	r.must(err)
	return userCommand{on: p.on, args: []string{"env", roleVariable + "=load", r.self, string(spec)}}
}

func (r *randomRun) startWriter(p *mountPoint) {
	p.writerName, p.since = r.newName("w"), r.now()
	p.writer = p.on.start("", r.load(p, p.writerName, "", 0).args...)
}

func (r *randomRun) stopWriter(p *mountPoint) {
	if p.writer == nil {
		return
	}
	if p.writer.hasExited() && p.writer.stderr.String() != "" {
		r.t.Fatalf("the writer of %s on %s has exited: %s", p.volume, p.on.name, p.writer.stderr.String())
	}
	r.record(model.Event{Kind: model.Writing, Start: p.since, Machine: p.on.name, Object: p.object, Writer: p.writerName})
	writer := p.writer
	p.writer = nil
	writer.kill()
	r.await(writer.exited, commandLimit) // if it is still blocked, the unmount fails
}

// read records the content of a mount.
func (r *randomRun) read(p *mountPoint) {
	e := model.Event{Kind: model.Read, Start: r.now(), Machine: p.on.name, Object: p.object}
	isRaw := strconv.FormatBool(p.name == "raw")
	content := r.do(userCommand{on: p.on, args: []string{"env", roleVariable + "=reader", r.self, p.path(), isRaw}})
	r.must(json.Unmarshal([]byte(content), &e.Content))
	r.record(e)
}
