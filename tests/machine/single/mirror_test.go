package single

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// mirrorSite is a cluster with a mirror peer.
type mirrorSite struct{ *cluster }

var siteUp = []string{"up", "--osds", "1", "--osd-size", "8GiB"}

func newMirrorSite(t testing.TB) mirrorSite {
	t.Helper()
	s := mirrorSite{newCluster(t)}
	s.must(siteUp...)
	return s
}

// in returns the site for a subtest.
func (s mirrorSite) in(t *testing.T) mirrorSite {
	c := *s.cluster
	c.t = t
	return mirrorSite{&c}
}

func (s mirrorSite) decode(into any, args ...string) {
	s.t.Helper()
	var stderr strings.Builder
	cmd := s.command(s.holdfast, append(args, "-o", "json", "--data-dir", s.dir)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil || json.Unmarshal(out, into) != nil {
		s.t.Fatalf("holdfast %v: %v\n%s%s", args, err, out, &stderr)
	}
}

func (s mirrorSite) invite(flags ...string) string {
	s.t.Helper()
	var invitation struct{ Token string }
	address := port.Free(s.t)
	s.decode(&invitation, append([]string{"mirror", "invite", "home", "--listen", address}, flags...)...)
	return invitation.Token
}

func (s mirrorSite) connect(token string, args ...string) (string, error) {
	cmd := s.command(s.holdfast, slices.Concat([]string{"mirror", "connect"}, args, []string{"--data-dir", s.dir})...)
	cmd.Stdin = strings.NewReader(token + "\n")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s mirrorSite) mustConnect(token string, flags ...string) {
	s.t.Helper()
	if out, err := s.connect(token, append([]string{"office"}, flags...)...); err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
}

func (s mirrorSite) mirror(volume string) (found statusapi.Mirror) {
	s.t.Helper()
	var all struct{ Mirrors []statusapi.Mirror }
	s.decode(&all, "mirror", "status")
	if i := slices.IndexFunc(all.Mirrors, func(m statusapi.Mirror) bool { return m.Volume == volume }); i >= 0 {
		found = all.Mirrors[i]
	}
	return found
}

func (s mirrorSite) awaitMirror(volume, what string, ok func(statusapi.Mirror) bool) (m statusapi.Mirror) {
	s.t.Helper()
	s.awaitWithin(what, 2*time.Minute, func(*statusapi.Status) bool {
		m = s.mirror(volume)
		return ok(m)
	})
	return m
}

func isComplete(m statusapi.Mirror) bool { return !m.Complete.IsZero() && m.Percent == nil }

// image returns Ceph's name of a volume or snapshot.
func (s mirrorSite) image(kind, name string) string {
	s.t.Helper()
	found, err := volumeapi.NewClient(volumeapi.Socket(s.dir)).Lookup(s.t.Context(), volumeapi.Query{Kind: kind, Name: name})
	if err != nil || len(found) != 1 {
		s.t.Fatalf("%s %q: %+v, %v", kind, name, found, err)
	}
	if kind == "volume" {
		return found[0].Backend
	}
	return found[0].Context["image"] + "@" + found[0].Backend
}

func (s mirrorSite) checksum(kind, name string) string {
	s.t.Helper()
	sum := sha256.New()
	cmd := s.command("rbd", "--conf", filepath.Join(s.dir, "ceph.conf"), "export", "--no-progress", s.image(kind, name), "-")
	cmd.Stdout = sum
	if err := cmd.Run(); err != nil {
		s.t.Fatal(err)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// scribbleScript writes and discards extents of any alignment, and whole objects. It spares a LUKS header.
const scribbleScript = `
import random, sys, rados, rbd
conf, name, seed, count, most = sys.argv[1], sys.argv[2], *map(int, sys.argv[3:])
draw, unit = random.Random(seed), 4 << 20
with rados.Rados(conffile=conf) as cluster, cluster.open_ioctx("rbd") as pool, rbd.Image(pool, name) as image:
    for i in range(count):
        length = draw.randint(1, most)
        offset = draw.randint(unit, image.size() - length)
        if i % 8 == 7:
            image.discard(min(offset // unit * unit, image.size() - unit), unit)
        elif i % 4 == 3:
            image.discard(offset, length)
        else:
            image.write(bytes(length) if i % 5 == 4 else draw.randbytes(length), offset)
`

func (s mirrorSite) scribble(volume string, seed uint64, count int, most storage.Bytes) {
	s.t.Helper()
	out, err := s.command("/usr/bin/python3", "-c", scribbleScript, filepath.Join(s.dir, "ceph.conf"), s.image("volume", volume),
		fmt.Sprint(seed), fmt.Sprint(count), fmt.Sprint(int64(most))).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
}

// send runs a transfer, and compares the volume with the newest snapshot of its copy.
func (s mirrorSite) send(volume string, to mirrorSite) (m statusapi.Mirror) {
	s.t.Helper()
	s.decode(&m, "mirror", "run", volume)
	if s.checksum("volume", volume) != to.checksum("snapshot", to.mirror(volume).Snapshot) {
		s.t.Fatalf("the copy of %s differs", volume)
	}
	return m
}

// files mounts a volume, writes a file unless its name is empty, and returns the names of all files.
func (s mirrorSite) files(volume, write string) string {
	s.t.Helper()
	dir := s.t.TempDir()
	s.must("volume", "mount", volume, dir)
	defer s.must("volume", "umount", volume)
	if write != "" {
		if err := os.WriteFile(filepath.Join(dir, write), []byte(write), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	var names []string
	entries, _ := os.ReadDir(dir)
	for _, e := range slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !e.Type().IsRegular() }) {
		if text, _ := os.ReadFile(filepath.Join(dir, e.Name())); string(text) == e.Name() {
			names = append(names, e.Name())
		}
	}
	return strings.Join(names, " ")
}

func (s mirrorSite) wantFiles(volume, write, want string) {
	s.t.Helper()
	if got := s.files(volume, write); got != want {
		s.t.Fatalf("volume %s has the files %q, want %q", volume, got, want)
	}
}

type mirrorChapter struct {
	name string
	run  func(a, b mirrorSite)
}

// tellOfTwoSites runs the chapters until one fails. The first site connects to the second.
func tellOfTwoSites(t *testing.T, chapters ...mirrorChapter) {
	tier.System(t)
	a, b := newMirrorSite(t), newMirrorSite(t)
	a.mustConnect(b.invite("--space", "3GiB"))
	for _, c := range chapters {
		if !t.Run(c.name, func(t *testing.T) { c.run(a.in(t), b.in(t)) }) {
			return
		}
	}
}

// TestMirrorFailsOverAndBack follows the manual, with an encrypted volume.
func TestMirrorFailsOverAndBack(t *testing.T) {
	tellOfTwoSites(t, mirrorChapter{"the copy is protected, and needs the passphrase", startEncryptedMirror},
		mirrorChapter{"a drill does not disturb the mirror", drill}, mirrorChapter{"a planned promotion loses nothing", promoteAsPlanned},
		mirrorChapter{"the old primary keeps its unsent writes", promoteByForce},
		mirrorChapter{"a destroyed cluster gets its volume back", rebuildTheFirstSite})
}

func startEncryptedMirror(a, b mirrorSite) {
	a.must("volume", "create", "data", "--size", "256MiB", "--parameter", "encrypted=true")
	a.wantFiles("data", "one", "one")
	a.refused([]string{"does not exist"}, "volume", "protect", "data", "--mirror", "other")
	a.must("volume", "protect", "data", "--snapshots", "quarter-hourly=2,daily=1", "--mirror", "office")
	copied := b.awaitMirror("data", "the schedule has sent the volume", isComplete)
	for _, args := range []string{"mount data " + b.t.TempDir(), "expand data 1GiB", "snapshot create data x", "clone data x",
		"rollback data --dry-run --to " + copied.Snapshot} {
		b.refused([]string{"standby copy"}, append([]string{"volume"}, strings.Fields(args)...)...)
	}
	b.refused([]string{"standby copy"}, "image", "export", "data", filepath.Join(b.t.TempDir(), "data.raw"))
	b.refused([]string{"mirror unlock"}, "volume", "clone", "--from-snapshot", copied.Snapshot, "drill")
	b.refused([]string{"newest complete"}, "volume", "snapshot", "delete", copied.Snapshot, "--dry-run")
	b.refused([]string{"mirror unlock"}, "mirror", "promote", "data", "--yes")
	b.await("the status asks for the passphrase", func(st *statusapi.Status) bool { return check(st, "HF-MIRROR-LOCKED") })
	own, keys := filepath.Join(b.t.TempDir(), "own"), filepath.Join(b.t.TempDir(), "keys")
	b.must("keys", "export", own)
	b.refused([]string{"does not open"}, "mirror", "unlock", "data", "--keys", own)
	a.must("keys", "export", keys)
	b.must("mirror", "unlock", "data", "--keys", keys)
	a.send("data", b)
	if b.mirror("data").Locked || b.mirror("data").Period != "quarter-hourly" {
		b.t.Errorf("%+v", b.mirror("data"))
	}
}

func drill(a, b mirrorSite) {
	b.must("volume", "clone", "--from-snapshot", b.mirror("data").Snapshot, "drill")
	b.wantFiles("drill", "drill", "drill one")
	a.wantFiles("data", "two", "one two")
	a.send("data", b)
	b.wantFiles("drill", "", "drill one")
}

func promoteAsPlanned(a, b mirrorSite) {
	a.must("volume", "mount", "data", a.t.TempDir())
	b.refused([]string{"unmount it"}, "mirror", "promote", "data", "--yes")
	a.must("volume", "umount", "data")
	a.wantFiles("data", "unsent", "one two unsent")
	b.refused([]string{"--yes"}, "mirror", "promote", "data")
	b.must("mirror", "promote", "data", "--yes")
	a.refused([]string{"standby copy"}, "volume", "mount", "data", a.t.TempDir())
	handedOver := a.mirror("data").Snapshot
	b.wantFiles("data", "b", "b one two unsent")
	b.send("data", a)
	a.image("snapshot", handedOver) // a transfer in the same hour has not replaced it
	a.must("mirror", "promote", "data", "--yes")
	a.wantFiles("data", "", "b one two unsent")
}

func promoteByForce(a, b mirrorSite) {
	a.send("data", b)
	a.must("mirror", "set", "office", "--address", port.Free(a.t)) // cuts the link
	dir := a.t.TempDir()
	a.must("volume", "mount", "data", dir)
	b.refused([]string{"--force"}, "mirror", "promote", "data", "--yes")
	if preview := b.must("mirror", "promote", "data", "--force", "--dry-run"); !strings.Contains(preview, " ago)") {
		b.t.Errorf("the preview lacks the age: %s", preview)
	}
	b.must("mirror", "promote", "data", "--force", "--yes")
	forced := time.Now()
	b.wantFiles("data", "forced", "b forced one two unsent")
	if err := os.WriteFile(filepath.Join(dir, "late"), []byte("late"), 0o600); err != nil {
		a.t.Fatal(err)
	}
	a.must("mirror", "set", "office", "--address", b.listenAddress())
	for _, s := range []mirrorSite{a, b} {
		s.await("the status shows two primaries", func(st *statusapi.Status) bool { return check(st, "HF-MIRROR-DIVERGED") })
	}
	a.awaitWithin("the volume is unmounted", time.Minute, func(*statusapi.Status) bool {
		var v struct{ Nodes []string }
		a.decode(&v, "volume", "show", "data")
		return len(v.Nodes) == 0
	})
	a.refused([]string{"was replaced"}, "volume", "mount", "data", dir)
	a.must("mirror", "demote", "data", "--yes")
	old := a.awaitMirror("data", "the old primary is the copy", func(m statusapi.Mirror) bool { return m.Role == statusapi.MirrorCopy })
	if old.Snapshot == old.Unsent {
		a.t.Errorf("the discarded content counts as a copy: %+v", old)
	}
	back := b.awaitMirror("data", "the way back has run", func(m statusapi.Mirror) bool { return !m.Diverged && m.Complete.After(forced) })
	if back.LastSent > 16*storage.MiB {
		a.t.Errorf("the way back has sent %s", back.LastSent)
	}
	b.send("data", a)
	a.must("volume", "clone", "--from-snapshot", old.Unsent, "unsent")
	a.wantFiles("unsent", "", "b late one two unsent")
	a.must("mirror", "promote", "data", "--yes")
	a.wantFiles("data", "", "b forced one two unsent")
}

func rebuildTheFirstSite(a, b mirrorSite) {
	a.send("data", b)
	a.must("down", "--wipe", "--yes", "--force")
	b.must("mirror", "promote", "data", "--force", "--yes")
	b.wantFiles("data", "alone", "alone b forced one two unsent")
	a.must(siteUp...)
	b.refused([]string{"--replace"}, "mirror", "invite", "home")
	a.mustConnect(b.invite("--replace"))
	b.refused([]string{"--space"}, "mirror", "run", "data")
	a.must("mirror", "set", "office", "--space", "1GiB")
	b.send("data", a)
	keys := filepath.Join(b.t.TempDir(), "keys")
	b.must("keys", "export", keys)
	a.must("mirror", "unlock", "data", "--keys", keys)
	a.must("mirror", "promote", "data", "--yes")
	a.wantFiles("data", "", "alone b forced one two unsent")
}

func TestMirrorIsRepairedAndInterrupted(t *testing.T) {
	tellOfTwoSites(t, mirrorChapter{"writes that no difference lists are found", repairLateWrites},
		mirrorChapter{"a stopped mirror continues with the changes", pauseTheMirror},
		mirrorChapter{"a hand-over is cancelled, and a link breaks", cancelAHandOver})
}

// TestMirrorsEqualTheirSources compares whole volumes after each transfer.
func TestMirrorsEqualTheirSources(t *testing.T) {
	seed := tier.Seed(t, "HOLDFAST_MIRROR_SEED")
	tellOfTwoSites(t, mirrorChapter{"plain, cloned, grown and rolled back", func(a, b mirrorSite) { mirrorRandomChanges(a, b, seed) }},
		mirrorChapter{"a transfer resumes after kills", killBothSides}, mirrorChapter{"the space is limited", exceedTheSpace},
		mirrorChapter{"a revoked peer is refused", revokeThePeer})
}

func mirrorRandomChanges(a, b mirrorSite, seed uint64) {
	round := func(from, to mirrorSite, volume string) statusapi.Mirror {
		seed++
		from.scribble(volume, seed, 24, 300*storage.KiB)
		return from.send(volume, to)
	}
	a.must("volume", "create", "raw", "--size", "96MiB", "--block")
	a.scribble("raw", seed, 64, 4*storage.MiB)
	a.must("volume", "clone", "raw", "clone")
	for _, volume := range []string{"raw", "clone"} {
		a.must("volume", "protect", volume, "--mirror", "office")
		a.send(volume, b)
		round(a, b, volume)
		a.must("volume", "snapshot", "create", volume, volume+"-before")
		a.must("volume", "expand", volume, "128MiB")
		b.scribble(volume, seed, 4, storage.MiB) // another program writes to the copy
		if m := round(a, b, volume); m.LastSent > 24*300*storage.KiB {
			a.t.Errorf("%s were sent", m.LastSent)
		}
		_, token, _ := strings.Cut(a.must("volume", "rollback", volume, "--to", volume+"-before", "--dry-run"), "--token ")
		a.must("volume", "rollback", volume, "--to", volume+"-before", "--token", strings.Fields(token)[0])
		round(a, b, volume)
		round(a, b, volume)
		b.must("mirror", "promote", volume, "--yes")
		round(b, a, volume)
		a.must("mirror", "promote", volume, "--yes")
		round(a, b, volume)
	}
	a.must("volume", "delete", "clone", "--yes")
	b.awaitMirror("clone", "the copy outlives its source", func(m statusapi.Mirror) bool { return m.Note != "" && isComplete(m) })
	a.must("volume", "create", "clone", "--size", "8MiB", "--block")
	a.must("volume", "protect", "clone", "--mirror", "office")
	a.must("mirror", "run", "clone")
	b.refused([]string{"newer volume of that name is home-clone"}, "mirror", "promote", "clone", "--yes")
}

func killBothSides(a, b mirrorSite) {
	before := b.mirror("raw").Snapshot
	old := b.checksum("snapshot", before)
	begin := func(seed uint64) {
		a.must("mirror", "set", "office", "--bandwidth-limit", "2MiB/s")
		a.scribble("raw", seed, 128, 4*storage.MiB)
		run := a.command(a.holdfast, "mirror", "run", "raw", "--data-dir", a.dir)
		if err := run.Start(); err != nil {
			a.t.Fatal(err)
		}
		a.t.Cleanup(func() { _ = run.Wait() })
	}
	reached := 0
	awaitProgress := func() {
		reached = *b.awaitMirror("raw", "the transfer advances", func(m statusapi.Mirror) bool {
			if m.Percent != nil && *m.Percent < reached {
				a.t.Fatalf("the transfer went back from %d%% to %d%%", reached, *m.Percent)
			}
			return m.Percent != nil && *m.Percent > reached
		}).Percent
	}
	begin(1)
	for _, s := range []mirrorSite{a, b} {
		awaitProgress()
		s.kill(func(line string) bool { return strings.Contains(line, "holdfastd standalone") })
		s.must("up")
	}
	awaitProgress()
	if m := b.mirror("raw"); m.Snapshot != before || b.checksum("snapshot", before) != old {
		a.t.Fatalf("the last complete copy has changed: %+v", m)
	}
	a.must("mirror", "set", "office", "--bandwidth-limit", "none")
	a.send("raw", b)

	complete := a.checksum("volume", "raw")
	reached = 0
	begin(2)
	awaitProgress()
	b.must("mirror", "promote", "raw", "--force", "--yes")
	if b.checksum("volume", "raw") != complete {
		a.t.Fatal("the promoted volume has parts of an unfinished transfer")
	}
	a.awaitMirror("raw", "the old primary is the copy", func(m statusapi.Mirror) bool { return m.Role == statusapi.MirrorCopy })
	a.must("mirror", "set", "office", "--bandwidth-limit", "none")
	b.send("raw", a)
}

func exceedTheSpace(a, b mirrorSite) {
	b.must("volume", "create", "big", "--size", "8MiB", "--block") // the name is taken there
	own := b.checksum("volume", "big")
	var before struct {
		Peers []struct {
			Used int64 `json:"used_bytes"`
		}
	}
	b.decode(&before, "mirror", "status")
	b.must("mirror", "set", "home", "--space", fmt.Sprint(before.Peers[0].Used+int64(20*storage.MiB), "B"))
	a.must("volume", "create", "big", "--size", "96MiB", "--block")
	a.shell(`rbd --conf "$1" bench --io-type write --io-size 4M --io-total 64M "$2"`, a.image("volume", "big"))
	a.must("volume", "protect", "big", "--mirror", "office")
	a.refused([]string{"--space"}, "mirror", "run", "big")
	for _, s := range []mirrorSite{a, b} {
		s.await("the status shows the failure", func(st *statusapi.Status) bool { return check(st, "HF-MIRROR-FAILED") })
	}
	if m := b.mirror("home-big"); m.Used > 20*storage.MiB || !m.Complete.IsZero() {
		a.t.Errorf("%+v", m)
	}
	b.refused([]string{"no complete copy"}, "mirror", "promote", "home-big", "--force", "--yes")
	a.must("volume", "protect", "big", "--mirror", "none")
	b.awaitMirror("home-big", "a stopped mirror has no error", func(m statusapi.Mirror) bool { return m.Note != "" && m.Error == "" })
	a.must("volume", "protect", "big", "--mirror", "office")
	b.must("mirror", "set", "home", "--space", "3GiB")
	a.must("mirror", "run", "big")
	if a.checksum("volume", "big") != b.checksum("snapshot", b.mirror("home-big").Snapshot) || b.checksum("volume", "big") != own {
		a.t.Error("the copy differs, or the receiver's own volume has changed")
	}
}

func revokeThePeer(a, b mirrorSite) {
	token := b.invite("--replace")
	a.refused([]string{"office"}, "mirror", "run", "big")
	if out, err := b.connect(token, "self"); err == nil {
		a.t.Errorf("a cluster has connected to itself: %s", out)
	}
	a.mustConnect(token, "--replace")
	a.mustConnect(token) // the command can be repeated
	a.must("mirror", "run", "big")
	a.must("mirror", "remove", "office", "--yes")
	if out, err := a.connect(token, "office"); err == nil {
		a.t.Errorf("a token has worked twice: %s", out)
	}
	a.awaitMirror("big", "the mirror is gone", func(m statusapi.Mirror) bool { return m.Volume == "" })
	b.must("mirror", "remove", "home", "--yes")
	b.must("mirror", "promote", "home-big", "--force", "--yes")
	if a.checksum("volume", "big") != b.checksum("volume", "home-big") {
		a.t.Error("the copy differs")
	}
}
