package cluster

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// sharedLab is a cluster of three machines, with a guest that writes to a share of each protocol.
type sharedLab struct {
	*lab
	guest *guest
	nfs   *writer
	smb   []*writer // a write that is in progress during a failover can fail, so a new writer follows
}

func TestSharesMoveToAnotherMachine(t *testing.T) {
	l := &sharedLab{lab: newLab(t, 4)}
	first := l.m(1)
	l.grow(3)
	l.guest = l.m(4).bootGuest()
	first.setSharePassword("add", "ann", sharePassword)
	first.holdfast("share", "add", "photos", "--smb", "--write", "ann", "--size", "1GiB")
	l.m(2).holdfast("share", "address", shareAddress+"/24")
	l.guest.mountAsPrinted(l.m(3).holdfast("share", "add", "media", "--nfs", "--allow", labNetwork, "--size", "1GiB"))
	l.guest.mountAsPrinted(l.m(2).holdfast("share", "list", "photos"))
	l.nfs, l.smb = l.guest.write("/mnt/media"), []*writer{l.guest.write("/mnt/photos")}

	l.move("a power cut", (*machine).off, func(m *machine) { m.on(); m.up() })
	l.move("a cut cable", (*machine).cut, (*machine).mend)
	if tier.IsLong() {
		l.move("a dead supervisor", func(m *machine) { m.kill("supervisor") }, func(m *machine) { m.up() })
		l.move("a shutdown", func(m *machine) { m.holdfast("down") }, func(m *machine) { m.up() })
		first.holdfast("down", "--all")
		for _, start := range []*job{first.start("", "holdfast", "up"), l.m(2).start("", "holdfast", "up"), l.m(3).start("", "holdfast", "up")} {
			_, _, err := start.wait()
			l.must(err)
		}
		l.awaitWriters("a stop of all machines")
	}
	first.verify(first.mount("media", ""), l.nfs)
	for _, w := range l.smb {
		first.verify(first.mount("photos", ""), w)
	}
}

// holder returns the machine that has the address, or nil.
func (l *sharedLab) holder() (found *machine) {
	l.t.Helper()
	has := func(m *machine) bool {
		return m.boot != nil && strings.Contains(m.must("ip", "-o", "address"), shareAddress)
	}
	for _, m := range l.all() {
		if !has(m) {
			continue
		}
		if found != nil && has(found) { // it may have moved between the two commands
			l.t.Fatalf("both %s and %s have the address", found.name, m.name)
		}
		found = m
	}
	return found
}

// move makes the holder fail, and lets it return after the clients have continued.
func (l *sharedLab) move(what string, fail, repair func(*machine)) {
	l.t.Helper()
	l.m(1).awaitStandbys()
	list := l.m(1).awaitShares("available")
	old, started := l.holder(), time.Now()
	if old == nil || list.Machine != old.name || len(list.Standbys) != 2 {
		l.t.Fatalf("the list is %+v, and the holder %v", list, old)
	}
	clients := regexp.MustCompile(`[\d.]+:0/\d+`).FindAllString(old.must("rados", "-p", ".holdfast", "-N", "shares", "get", "state", "-"), -1)
	fail(old)
	var next *machine
	l.eventually(settleLimit, "the address moves", func() (bool, string) { next = l.holder(); return next != nil && next != old, what })
	l.t.Logf("%s: the address has moved from %s to %s after %s", what, old.name, next.name, time.Since(started).Round(time.Second))
	l.awaitWriters(what)
	fenced := next.ceph("osd", "blocklist", "ls")
	if len(clients) != 4 || slices.ContainsFunc(clients, func(c string) bool { return !strings.Contains(fenced, c) }) {
		l.t.Errorf("the old server had the clients %q, and the blocklist is:\n%s", clients, fenced)
	}
	repair(old)
	l.eventually(settleLimit, "the old servers have stopped", func() (bool, string) {
		left, _, _ := old.run("pgrep", "-l", "smbd|ganesha")
		return l.holder() == next && left == "", left
	})
	old.awaitSettled(3, 3, 1)
	l.awaitWriters("the return after " + what)
}

func (l *sharedLab) awaitWriters(what string) {
	l.t.Helper()
	l.continues(what+", NFS", l.nfs, nfsPause)
	w := l.smb[len(l.smb)-1]
	want := w.acknowledged() + 3
	l.eventually(settleLimit, "the SMB client continues or fails", func() (bool, string) {
		return w.acknowledged() >= want || w.err() != nil, what
	})
	if w.err() != nil {
		l.smb = append(l.smb, l.guest.write("/mnt/photos"))
		l.t.Logf("%s, SMB: a write failed, and writes worked again after %s", what, time.Since(w.last).Round(time.Second))
		return
	}
	l.continues(what+", SMB", w, writeLimit)
}
