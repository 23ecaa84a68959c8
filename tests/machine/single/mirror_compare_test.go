package single

import (
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
)

// writeLate writes as a client does that has not heard of the newest snapshot: the data enters that snapshot, and no difference lists it.
func (s mirrorSite) writeLate(volume, text string) {
	s.t.Helper()
	s.shell(`prefix=$(rbd --conf "$1" info "$2" | sed -n 's/.*block_name_prefix: //p')
		printf %s "$3" | rados --conf "$1" --pool rbd put --offset 70000 "$prefix.0000000000000003" -`, s.image("volume", volume), text)
}

func (s mirrorSite) createFilled(volume string, flags ...string) {
	s.must(append([]string{"volume", "create", volume, "--size", "64MiB", "--block"}, flags...)...)
	s.shell(`rbd --conf "$1" bench --io-type write --io-size 4M --io-total 64M "$2"`, s.image("volume", volume))
	s.must("volume", "protect", volume, "--mirror", "office")
}

func (s mirrorSite) wantSmallTransfer(volume string, to mirrorSite) {
	s.t.Helper()
	if m := s.send(volume, to); m.LastSent > 5*storage.MiB {
		s.t.Errorf("%s were sent", m.LastSent)
	}
}

func repairLateWrites(a, b mirrorSite) {
	a.createFilled("plain", "--parameter", "imageFeatures=layering")
	a.send("plain", b)
	a.writeLate("plain", "one")
	a.wantSmallTransfer("plain", b)
	a.writeLate("plain", "two")
	a.must("volume", "mount", "plain", a.t.TempDir()+"/device", "--block")
	a.must("volume", "umount", "plain")
	a.shell(`rbd --conf "$1" info "$2" | grep -q exclusive-lock`, a.image("volume", "plain"))
	a.wantSmallTransfer("plain", b) // its base is older than the lock
	compared := a.mirror("plain").Compared

	a.writeLate("plain", "six")
	a.must("mirror", "run", "plain")
	if m := a.mirror("plain"); !m.Compared.Equal(compared) ||
		a.checksum("volume", "plain") == b.checksum("snapshot", b.mirror("plain").Snapshot) {
		a.t.Fatalf("a volume with the lock was read in full, or the write was not hidden: %+v", m)
	}
	a.must("mirror", "run", "plain", "--compare")
	if a.checksum("volume", "plain") != b.checksum("snapshot", b.mirror("plain").Snapshot) {
		a.t.Error("the comparison has not repaired the copy")
	}
}

func pauseTheMirror(a, b mirrorSite) {
	base := a.mirror("plain").Snapshot
	a.must("volume", "protect", "plain", "--mirror", "none")
	if preview := a.must("volume", "snapshot", "delete", base, "--dry-run"); !strings.Contains(preview, "whole volume again") {
		a.t.Errorf("the preview lacks a warning: %s", preview)
	}
	a.must("volume", "protect", "plain", "--mirror", "office")
	a.wantSmallTransfer("plain", b)
}

func cancelAHandOver(a, b mirrorSite) {
	a.must("mirror", "set", "office", "--bandwidth-limit", "100KiB/s")
	a.scribble("plain", 1, 16, 4*storage.MiB)
	want := a.checksum("volume", "plain")
	promotion := b.command(b.holdfast, "mirror", "promote", "plain", "--yes", "--data-dir", b.dir)
	if err := promotion.Start(); err != nil {
		a.t.Fatal(err)
	}
	a.awaitMirror("plain", "the hand-over runs", func(m statusapi.Mirror) bool { return m.HandingOver && m.Percent != nil })
	a.must("mirror", "promote", "plain", "--yes")
	if err := promotion.Wait(); err == nil || b.mirror("plain").Role != statusapi.MirrorCopy || a.checksum("volume", "plain") != want {
		a.t.Fatalf("after the cancellation, the promotion returned %v, and the copy is %+v", err, b.mirror("plain"))
	}
	a.must("mirror", "set", "office", "--address", port.Free(a.t), "--bandwidth-limit", "none")
	b.awaitMirror("plain", "no progress is shown", func(m statusapi.Mirror) bool { return m.Stalled && m.Percent == nil })
	start := time.Now()
	b.must("mirror", "promote", "plain", "--force", "--yes")
	a.t.Logf("the forced promotion took %s", time.Since(start).Round(time.Second))
}
